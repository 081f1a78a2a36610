'use strict';
/* What kafkajs offers for what weir has, groups apart: calls_kafkajs.js BOOTSTRAP PREFIX. */
const { Kafka, ConfigResourceTypes, logLevel } = require('kafkajs');
const call = require('./call');

const RECORDS = 600;

async function main(bootstrap, prefix) {
    const [a, b, late] = ['a', 'b', 'late'].map((n) => `${prefix}-${n}`);
    const kafka = new Kafka({ clientId: 'interop', brokers: [bootstrap], logLevel: logLevel.NOTHING });
    const admin = kafka.admin();
    const now = Date.now();
    const { TOPIC, BROKER } = ConfigResourceTypes;
    const own = async () => (await admin.listTopics()).filter((t) => t.startsWith(prefix));

    /* Sends without waiting; tells how many batches were answered. */
    async function produce(topic, count, options, acks = -1) {
        const producer = kafka.producer(options);
        await producer.connect();
        const sent = [];
        for (let i = 0; i < count; i += 10)
            sent.push(producer.send({ topic, acks, messages: Array.from({ length: Math.min(10, count) }, (_, j) => ({
                value: Buffer.alloc(4000), partition: topic === a ? i / 10 % 3 : 0, timestamp: String(now + i + j) })) }));
        const answers = (await Promise.all(sent)).flat();
        await producer.disconnect();
        return [answers.length, answers.map((r) => r.errorCode).filter((e) => e)];
    }

    /* Many requests of several kinds before the first answer. */
    async function atOnce() {
        const asked = Array.from({ length: 50 }, () => [admin.describeCluster(), admin.fetchTopicOffsets(a),
            admin.fetchTopicMetadata({ topics: [a] }), configs(TOPIC, a)]).flat();
        return (await Promise.all(asked)).length;
    }

    /* The settings that were changed. */
    async function configs(type, name) {
        const { resources } = await admin.describeConfigs({ includeSynonyms: type === TOPIC, resources: [{ type, name }] });
        return resources[0].configEntries.filter((e) => [1, 2, 3].includes(e.configSource));
    }

    const alter = (type, name, setting, value) => admin.alterConfigs({ validateOnly: false,
        resources: [{ type, name, configEntries: [{ name: setting, value }] }] });

    await admin.connect();
    await call('create', () => admin.createTopics({ topics: [{ topic: a, numPartitions: 3,
        configEntries: [{ name: 'retention.ms', value: '-1' }] }, { topic: b }] }));
    await call('create again', () => admin.createTopics({ topics: [{ topic: a }] }));
    await call('create, only tried', () => admin.createTopics({ validateOnly: true, waitForLeaders: false,
        topics: [{ topic: `${prefix}-c` }] }));
    await call('list', own, b);
    await call('describe', () => admin.fetchTopicMetadata({ topics: [a, b] }));
    await call('describe cluster', () => admin.describeCluster());
    await call('produce', () => produce(a, RECORDS, { idempotent: true, maxInFlightRequests: 5 }));
    await call('produce without acks', () => produce(b, 100, {}, 0));
    await call('produce before the topic', () => produce(late, 1, { allowAutoTopicCreation: true }));
    await call('many at once', atOnce);
    await call('ends', () => admin.fetchTopicOffsets(a));
    await call('at a time', () => admin.fetchTopicOffsetsByTimestamp(a, now + 100));
    await call('alter', () => alter(TOPIC, a, 'max.message.bytes', '12345'));
    await call('configs', () => configs(TOPIC, a), '12345');
    await call('alter wrongly', () => alter(TOPIC, a, 'max.message.bytes', 'x'));
    await call('alter broker', () => alter(BROKER, '1', 'message.max.bytes', '1048599'));
    await call("broker's configs", () => configs(BROKER, '1'), '1048599');
    await call('alter broker back', () => admin.alterConfigs({ resources: [{ type: BROKER, name: '1', configEntries: [] }] }));
    await call('more partitions', () => admin.createPartitions({ topicPartitions: [{ topic: b, count: 4 }] }));
    await call('fewer partitions', () => admin.createPartitions({ topicPartitions: [{ topic: b, count: 2 }] }));
    await call('reassign', () => admin.alterPartitionReassignments({ topics: [{ topic: a,
        partitionAssignment: [{ partition: 0, replicas: [1] }] }] }));
    await call('reassignments', () => admin.listPartitionReassignments({ topics: [{ topic: a, partitions: [0] }] }));
    await call('delete records', () => admin.deleteTopicRecords({ topic: a, partitions: [{ partition: 0, offset: '50' }] }));
    await call('ends then', () => admin.fetchTopicOffsets(a));
    await call('delete', () => admin.deleteTopics({ topics: [a, b, late] }));
    await call('list then', own, '[]');
    await admin.disconnect();
}

main(...process.argv.slice(2));
