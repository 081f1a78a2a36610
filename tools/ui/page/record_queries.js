// The SQL that reads records. A list holds only the first bytes of each key and value, so large records cost it nothing.
//
// A selection is {topic, partition, offset, time, search}. Its numbers are integers or null; its texts enter SQL only in quotes.
// A summary is {partition, offset, timestamp, key, keySize, value, valueSize}, with the bytes in hex; the size of NULL is null.
import {queryRows, runSql} from './api.js';
import {fromHex, sqlBytes, sqlName, sqlText, toBytes} from './format.js';

export const MATCHES_MAX = 500;
const PAGE_SIZE = 50, SUMMARY_BYTES = 160;
const READ_AHEAD = 2000; // records, shared by the partitions
const PARTITIONS_PER_REQUEST = 16; // the browser runs several requests at once

const summarize = column => `hex(substr(CAST(${column} AS BLOB), 1, ${SUMMARY_BYTES})), length(CAST(${column} AS BLOB))`;
const toSummary = ([partition, offset, timestamp, key, keySize, value, valueSize]) =>
  ({partition, offset, timestamp, key, keySize, value, valueSize});

// LIKE ignores the case, but stops at a zero byte. instr() finds the exact text in binary records, too.
function contains(text) {
  const pattern = sqlText(`%${text.replace(/[%_\\]/g, '\\$&')}%`), bytes = sqlBytes(toBytes(text));
  const test = column => `${column} LIKE ${pattern} ESCAPE '\\' OR instr(CAST(${column} AS BLOB), ${bytes})`;
  return `(${['key', 'value', 'headers'].map(test).join(' OR ')})`;
}

function selectSummaries({topic, partition, offset, time, search}, extraCondition) {
  const conditions = [
    partition !== null && `partition = ${partition}`,
    offset !== null && `offset >= ${offset}`,
    time !== null && `timestamp >= ${time}`,
    search && contains(search),
    extraCondition,
  ].filter(Boolean);
  return `SELECT partition, offset, timestamp, ${summarize('key')}, ${summarize('value')} FROM ${sqlName(topic)}` +
    (conditions.length ? ` WHERE ${conditions.join(' AND ')}` : '');
}

// `output` is that of runSql(), and its rows are summaries.
const runForSummaries = (sql, output, signal) => runSql(sql, {...output, row: values => output.row(toSummary(values))}, signal);

export const searchRecords = (selection, output, signal) =>
  runForSummaries(`${selectSummaries(selection)} LIMIT ${MATCHES_MAX}`, output, signal);

export const followRecords = (selection, output, signal) =>
  runForSummaries(`SET 'auto.offset.reset' = 'latest'; ${selectSummaries(selection)} EMIT CHANGES`, output, signal);

// Returns {key, value, headers}: bytes or null, and JSON.
export async function readRecord(topic, {partition, offset, keySize, valueSize}, signal) {
  const sql = `SELECT hex(key), hex(value), hex(headers) FROM ${sqlName(topic)} WHERE partition = ${partition} AND offset = ${offset}`;
  const [row] = await queryRows(sql, signal);
  if (!row) throw new Error('The record has been deleted since the list was read.');
  const [key, value, headers] = row.map(fromHex);
  return {key: keySize === null ? null : key, value: valueSize === null ? null : value, headers: new TextDecoder().decode(headers)};
}

// Reads a selection page by page. Offsets of different partitions can't be compared, so each partition has a cursor of its own, and a page
// merges them by time.
//
// Always: 1. Each record is on exactly one page, and those of a partition are in the order of their offsets.
//         2. A record joins a page only while each cursor either has a record buffered or is at its end.
export class Pager {
  #selection;
  #backward;
  #cursors; // partition -> {partition, last: the last offset that was read, buffer, atEnd}

  constructor(selection, partitions, backward) {
    this.#selection = selection;
    this.#backward = backward;
    this.#cursors = new Map(partitions.map(partition => [partition, {partition, last: null, buffer: [], atEnd: false}]));
  }

  get emptyCursors() {
    return [...this.#cursors.values()].filter(cursor => !cursor.buffer.length && !cursor.atEnd);
  }

  get hasMore() {
    return [...this.#cursors.values()].some(cursor => cursor.buffer.length || !cursor.atEnd);
  }

  // After an error, the pager can't be used again.
  async nextPage(signal) {
    const page = [], cursors = [...this.#cursors.values()], sign = this.#backward ? -1 : 1;
    while (page.length < PAGE_SIZE) {
      await this.#refill(this.emptyCursors, signal);
      const buffers = cursors.map(cursor => cursor.buffer).filter(buffer => buffer.length);
      if (!buffers.length) break;
      page.push(buffers.reduce((a, b) => sign * a[0].timestamp <= sign * b[0].timestamp ? a : b).shift());
    }
    return page;
  }

  async #refill(cursors, signal) {
    const limit = Math.min(PAGE_SIZE, Math.ceil(READ_AHEAD / cursors.length)) + 1, requests = [];
    for (let i = 0; i < cursors.length; i += PARTITIONS_PER_REQUEST)
      requests.push(this.#read(cursors.slice(i, i + PARTITIONS_PER_REQUEST), limit, signal));
    await Promise.all(requests);
  }

  async #read(cursors, limit, signal) {
    const [beyond, order] = this.#backward ? ['<', 'DESC'] : ['>', 'ASC'];
    const statements = cursors.map(({partition, last}) =>
      selectSummaries({...this.#selection, partition}, last !== null && `offset ${beyond} ${last}`) +
      ` ORDER BY offset ${order} LIMIT ${limit}`);
    await runForSummaries(statements.join(';\n'), {row: record => this.#cursors.get(record.partition).buffer.push(record)}, signal);
    for (const cursor of cursors) {
      cursor.atEnd = cursor.buffer.length < limit;
      cursor.last = cursor.buffer.at(-1)?.offset;
    }
  }
}
