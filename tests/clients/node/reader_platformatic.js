'use strict';
/* A member of a consumer group on @platformatic/kafka, for test_zones.py: BOOTSTRAP GROUP TOPIC. It prints `read VALUE` for each record. */
const [bootstrap, groupId, topic] = process.argv.slice(2);

async function main() {
    const { Consumer } = await import('@platformatic/kafka');
    const consumer = new Consumer({ clientId: 'reader', groupId, bootstrapBrokers: bootstrap.split(',') });

    for await (const message of await consumer.consume({ topics: [topic], mode: 'earliest' }))
        console.log('read', String(message.value));
}

main();
