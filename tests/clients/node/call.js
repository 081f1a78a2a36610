'use strict';
/* What the lists of calls on Node have in common. */

/* A result in JSON's terms: lists sorted, errors by name. */
function plain(x) {
    if (x instanceof Error)
        return x.apiId || x.type || (x.errors || []).map(plain).concat(x.name);
    if (Array.isArray(x))
        return x.map(plain).sort((v, w) => (JSON.stringify(v) < JSON.stringify(w) ? -1 : 1));
    if (x instanceof Map)
        return plain(Object.fromEntries(x));
    if (x && typeof x === 'object')
        return Object.fromEntries(Object.entries(x).map(([k, v]) => [k, plain(v)]));
    return typeof x === 'bigint' ? Number(x) : x;
}

/* Makes the call and prints its result; if `until` is given, makes it until the result has that text: Kafka shows a change a
 * moment after it was answered. */
async function call(name, run, until = '') {
    for (const end = Date.now() + 60000; ;) {
        const result = JSON.stringify(plain(await run().catch((e) => e))) || 'done';
        if (result.includes(until) || Date.now() > end)
            return console.log(`${name}\t${result}`);
        await new Promise((done) => setTimeout(done, 50));
    }
}

module.exports = call;
