'use strict';
/* The client that steady.py specifies, with `kafkajs` or `platformatic` as its first argument. It doesn't read, because these libraries
 * consume only in groups. They don't collect records into batches either, so each partition waits for its last record.
 * They keep using a connection on which a request has timed out, so an error is followed by a new producer, as the manual advises. */
const { setTimeout: sleep } = require('timers/promises');

const LIBRARIES = {
    async kafkajs(brokers, settings) {
        const { Kafka, logLevel } = require('kafkajs');
        const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { retries: settings['retry.retries'] ?? 5 }, ...settings }).producer();
        await producer.connect();
        return (topic, partition, value) => producer.send({ topic, messages: [{ partition, value }] });
    },
    async platformatic(bootstrapBrokers, settings) {
        const { Producer } = await import('@platformatic/kafka');
        const producer = new Producer({ clientId: 'steady', bootstrapBrokers, ...settings });
        return (topic, partition, value) => producer.send({ messages: [{ topic, partition, value: Buffer.from(value) }] });
    },
};

async function writeSteadily(newProducer, topic, partition) {
    for (let number = 0, send = null; ; number++) {
        try {
            send ??= await newProducer();
            await send(topic, partition, String(number));
            console.log('written', partition, number);
        } catch (e) {
            console.log('error writing', e.message);
            send = null;
        }
        await sleep(10);
    }
}

function main(library, bootstrap, topic, partitions, ...words) {
    const settings = Object.fromEntries(words.map((word) => word.split('=')).map(([name, value]) => [name, Number(value)]));
    for (let partition = 0; partition < Number(partitions); partition++)
        writeSteadily(() => LIBRARIES[library](bootstrap.split(','), settings), topic, partition);
}

main(...process.argv.slice(2));
