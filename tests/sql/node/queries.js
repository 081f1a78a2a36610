// node queries.js PORT TOPIC: uses each kind of request of npm's ksqldb-client, all on one connection.
const assert = require("assert");
const KsqldbClient = require("ksqldb-client");

async function main(port, name) {
    const client = new KsqldbClient({ host: "http://127.0.0.1", port, timeout: 120000 });
    await client.connect();
    const created = await client.executeStatement(
        `CREATE TABLE ${name} (k STRING PRIMARY KEY, n INT) WITH (kafka_topic='${name}', partitions=1, value_format='JSON');`);
    assert.equal(created.data.rows[0].commandStatus.status, "SUCCESS");
    assert(JSON.stringify(await client.listTables()).includes(name));

    for (const row of [{ k: "a", n: 1 }, { k: "b", n: 2 }, { k: "c", n: 3 }])
        assert.deepEqual((await client.insertInto(name, row)).data.rows, [{ status: "ok", seq: 0 }]);
    assert.equal((await client.insertInto(name, { k: "d", n: "four" })).error.error_code, 40000);
    assert.deepEqual((await client.query(`SELECT * FROM ${name} WHERE k = 'b';`)).data.rows, [{ K: "b", N: 2 }]);
    assert.equal((await client.query(`SELECT missing FROM ${name};`)).error.error_code, 40001);

    // The first three rows leave the server together. The fourth is inserted while the query runs.
    const seen = [], calls = [];
    const pushed = await client.streamQuery(`SELECT n FROM ${name} EMIT CHANGES;`, ({ rows, metadata }) => {
        seen.push(...(rows || []).map((row) => row.N));
        if (seen.length === 3) calls.push(client.insertInto(name, { k: "d", n: 4 }));
        if (seen.length === 4) calls.push(client.terminatePushQuery(metadata.queryId));
    }, { properties: { "auto.offset.reset": "earliest" } });
    assert.deepEqual([pushed.status, seen], [200, [1, 2, 3, 4]]);
    await Promise.all(calls); // the query may get the row before the insert's response is there, and disconnect() would cut that off
    await client.disconnect();
}

main(Number(process.argv[2]), process.argv[3]);
