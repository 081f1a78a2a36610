'use strict';
/* What @platformatic/kafka offers for what weir has: calls_platformatic.js BOOTSTRAP PREFIX. */
const call = require('./call');

const RECORDS = 600;

async function main(bootstrap, prefix) {
    const kafka = await import('@platformatic/kafka');
    const { TOPIC, BROKER } = kafka.ConfigResourceTypes;
    const { SET, APPEND, DELETE } = kafka.IncrementalAlterConfigOperationTypes;
    const [a, b, late] = ['a', 'b', 'late'].map((n) => `${prefix}-${n}`);
    const base = { clientId: 'interop', bootstrapBrokers: [bootstrap], metadataMaxAge: 0 };
    const admin = new kafka.Admin(base);
    const now = Date.now();
    const own = async () => (await admin.listTopics()).filter((t) => t.startsWith(prefix));
    const ends = (timestamp) => admin.listOffsets({ topics: [{ name: a,
        partitions: [0, 1, 2].map((partitionIndex) => ({ partitionIndex, timestamp: BigInt(timestamp) })) }] });

    async function metadata(topics) {
        const found = await admin.metadata({ topics, forceUpdate: true });
        return { ...found, lastUpdate: 0, topics: [...found.topics].map(([name, t]) => [name, t.partitions]) };
    }

    /* Sends without waiting; tells how many batches were answered. */
    async function produce(topic, count, options) {
        const producer = new kafka.Producer({ ...base, autocreateTopics: true });
        const sent = [];
        for (let i = 0; i < count; i += 10)
            sent.push(producer.send({ ...options, messages: Array.from({ length: Math.min(10, count) }, (_, j) => ({ topic,
                value: Buffer.alloc(4000), partition: topic === a ? i / 10 % 3 : 0, timestamp: BigInt(now + i + j) })) }));
        const answers = await Promise.all(sent);
        await producer.close();
        return answers.length;
    }

    /* A consumer asks for a topic that isn't there yet, with large answers under way, and gets its first record. */
    async function startEarly() {
        const consumer = new kafka.Consumer({ ...base, groupId: prefix, autocreateTopics: true, maxWaitTime: 500, minBytes: 1 });
        const fetch = async (topic, partition, fetchOffset) => {
            const topicId = (await consumer.metadata({ topics: [topic] })).topics.get(topic).id;
            const answer = await consumer.fetch({ node: 1, topics: [{ topicId, partitions: [{ partition, fetchOffset,
                currentLeaderEpoch: -1, lastFetchedEpoch: -1, partitionMaxBytes: 1 << 20 }] }] });
            return (answer.responses[0]?.partitions[0].records ?? []).reduce((n, batch) => n + batch.records.length, 0);
        };
        const [, ...counts] = await Promise.all([consumer.metadata({ topics: [late], autocreateTopics: true }),
            fetch(a, 0, 0n), fetch(a, 1, 0n), fetch(a, 2, 0n)]);
        await produce(late, 1, {});
        const first = await fetch(late, 0, 0n);
        await consumer.close(true);
        return [counts, first];
    }

    /* Many requests of several kinds before the first answer. */
    async function atOnce() {
        const asked = Array.from({ length: 50 }, () => [admin.listTopics(), ends(-1), configs(TOPIC, a), metadata([a])]).flat();
        return (await Promise.all(asked)).length;
    }

    /* The settings that were changed. */
    async function configs(resourceType, resourceName) {
        const [found] = await admin.describeConfigs({ includeSynonyms: resourceType === TOPIC,
            resources: [{ resourceType, resourceName }] });
        return found.configs.filter((e) => [1, 2, 3].includes(e.configSource));
    }

    async function directories() {
        const [found] = await admin.describeLogDirs({ topics: [{ name: a, partitions: [0, 1, 2] }] });
        return found.results.map((d) => d.topics.map((t) => [t.name, t.partitions.length]));
    }

    const alter = (resourceType, resourceName, ...rows) => admin.incrementalAlterConfigs({ resources: [{ resourceType,
        resourceName, configs: rows.map(([configOperation, name, value]) => ({ configOperation, name, value })) }] });

    await call('create', async () => (await admin.createTopics({ topics: [a], partitions: 3, replicas: 1,
        configs: [{ name: 'retention.ms', value: '-1' }] })).map((t) => [t.name, t.partitions, t.replicas]));
    await call('create assigned', () => admin.createTopics({ topics: [b], partitions: -1, replicas: -1,
        assignments: [{ partition: 0, brokers: [1] }] }));
    await call('create again', () => admin.createTopics({ topics: [a] }));
    await call('list', own, b);
    await call('metadata', () => metadata([a, b]));
    await call('produce', () => produce(a, RECORDS, {}));
    await call('produce without acks', () => produce(b, 100, { acks: 0 }));
    await call('many at once', atOnce);
    await call('earliest', () => ends(-2));
    await call('latest', () => ends(-1));
    await call('at a time', () => ends(now + 100));
    await call('directories', directories);
    await call('start before the topic', startEarly);
    await call('alter', () => alter(TOPIC, a, [SET, 'max.message.bytes', '12345'], [APPEND, 'cleanup.policy', 'compact']));
    await call('configs', () => configs(TOPIC, a), '12345');
    await call('alter all', () => admin.alterConfigs({ resources: [{ resourceType: TOPIC, resourceName: a,
        configs: [{ name: 'retention.ms', value: '7777777' }] }] }));
    await call('configs then', () => configs(TOPIC, a), '7777777');
    await call('alter broker', () => alter(BROKER, '1', [SET, 'message.max.bytes', '1048599']));
    await call("broker's configs", () => configs(BROKER, '1'), '1048599');
    await call('alter broker back', () => alter(BROKER, '1', [DELETE, 'message.max.bytes']));
    await call('more partitions', () => admin.createPartitions({ topics: [{ name: b, count: 4 }] }));
    await call('fewer partitions', () => admin.createPartitions({ topics: [{ name: b, count: 2 }] }));
    await call('delete records', () => admin.deleteRecords({ topics: [{ name: a, partitions: [{ partition: 0, offset: 50n }] }] }));
    await call('delete', () => admin.deleteTopics({ topics: [a, b, late] }));
    await call('list then', own, '[]');
    await admin.close();
}

main(...process.argv.slice(2)).then(() => process.exit(0));
