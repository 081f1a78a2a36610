'use strict';
/* A member of a consumer group on kafkajs, for test_groups.py: BOOTSTRAP GROUP TOPIC */
const { Kafka, logLevel } = require('kafkajs');

const [bootstrap, groupId, topic] = process.argv.slice(2);
let owned = [];

const say = (what, partitions) => console.log([what, ...partitions].join(' '));

async function main() {
    const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.ERROR });
    // When its coordinator dies, kafkajs joins as a new member. The group waits for the old one until its session has timed out.
    const consumer = kafka.consumer({ groupId, sessionTimeout: 10000, heartbeatInterval: 500, maxWaitTimeInMs: 200 });

    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
        say('revoked', owned);
        owned = payload.memberAssignment[topic] || [];
        say('assigned', owned);
    });
    process.once('SIGTERM', async () => {
        await consumer.disconnect();
        process.exit(0);
    });
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run({ eachMessage: async ({ message }) => say('read', [message.value]) });
}

main();
