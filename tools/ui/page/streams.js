// The persistent queries, streams and tables of the catalog, which are read again every few seconds.
import {queryResults, runSql, server} from './api.js';
import {actionForm, failure, openDialog, pending, warning} from './controls.js';
import {statementView, typedName} from './editor.js';
import {sqlName, sqlText} from './encoding.js';
import {keepRefreshing} from './live.js';
import {button, div, el, fill, link, section, tag, tiles, topicLink} from './shared/dom.js';
import {compare, whole} from './shared/format.js';
import {Table, table} from './shared/table.js';

const LISTS = 'SHOW QUERIES EXTENDED; SHOW STREAMS EXTENDED; SHOW TABLES EXTENDED';
const STATE_COLORS = {RUNNING: 'good', WAITING: 'warn', ERROR: 'bad'};


// A table that replaces only the cells that have changed, so that the focus and a click survive while its figures move.
class SteadyTable {
  #key;
  #columns;
  #table;
  #entries = new Map(); // a row's key -> {row, cells}

  constructor(key, columns) {
    this.#key = key;
    this.#columns = columns;
    this.#table = new Table(columns.map(([title, className], i) => [title, className, entry => entry.cells[i]]), `catalog ${key}-list`);
    this.element = this.#table.element;
  }

  show(rows, empty) {
    this.#entries = new Map(rows.map(row => [row[this.#key], this.#update(row)]).sort(([a], [b]) => compare(a, b)));
    this.#table.show([...this.#entries.values()], empty);
  }

  #update(row) {
    const entry = this.#entries.get(row[this.#key]) ?? {row, cells: this.#columns.map(() => div(''))};
    Object.assign(entry.row, row);
    this.#columns.forEach(([, , draw], i) => {
      const cell = div('', draw(entry.row));
      if (!cell.isEqualNode(entry.cells[i])) fill(entry.cells[i], [...cell.childNodes]);
    });
    return entry;
  }
}

// ---- queries ----

// The counts of rows that are missing from a query's results, or are there only in part.
const PROBLEMS = {
  skipped: "Records that didn't fit, and results that couldn't be written",
  failed: 'Expressions and aggregates that failed, and gave NULL or dropped their row',
  late: 'Rows that came after the grace period of their window',
  incomplete: 'Records with fields that the results lack',
};
const problemsOf = q => Object.keys(PROBLEMS).filter(kind => q[kind] > 0);
const problemTag = (q, kind) => el('span', {title: PROBLEMS[kind]}, tag('warn', `${whole(q[kind])} ${kind}`), ' ');

function openQuery(q) {
  const counts = {Read: q.read, Written: q.written, Skipped: q.skipped, Late: q.late, 'Failed expressions': q.failed, Incomplete: q.incomplete};
  const log = `SELECT * FROM KSQL_PROCESSING_LOG WHERE query_id = ${sqlText(q.query)} LIMIT 100`;
  openDialog(q.query, q.error && warning(`Last error: ${q.error}`),
    tiles(Object.entries(counts).map(([name, count]) => [name, whole(count)])), statementView(q.statement),
    problemsOf(q).length > 0 && div('actions', link({sql: log}, 'Query the processing log')));
}

function queryControls(q, refresh) {
  const run = verb => runSql(`${verb} ${sqlName(q.query)}`, {}).then(refresh), verb = q.state === 'PAUSED' ? 'Resume' : 'Pause';
  function askToTerminate() {
    const dialog = openDialog(`Terminate ${q.query}`, actionForm('Terminate', () => run('TERMINATE').then(() => dialog.close()),
      warning(`The query can't be resumed, and its state is deleted. ${q.sink} keeps the rows that it has.`)));
  }
  return div('controls', button(verb, () => run(verb).catch(error => openDialog(`${verb} ${q.query}`, failure(error))), 'small'),
    button('Terminate', askToTerminate, 'small'));
}

const queryTable = refresh => new SteadyTable('query', [
  ['Query', '', q => [
    button(q.query, () => openQuery(q), 'opens'), el('small', {}, `${q.sources} → ${q.sink}`),
    problemsOf(q).length > 0 && el('small', {className: 'counts'}, problemsOf(q).map(kind => problemTag(q, kind))),
    q.error && el('small', {className: 'error'}, `Last error: ${q.error}`),
  ]],
  ['State', 'left', q => tag(STATE_COLORS[q.state] ?? 'plain', q.state?.toLowerCase() ?? 'unknown')],
  ['Server', 'wide left', q => q.server ?? '–'],
  ['Lag', 'lag', q => whole(q.lag)],
  ['Written', 'wide', q => whole(q.written)],
  ...server.readOnly ? [] : [['', '', q => queryControls(q, refresh)]],
]);

// ---- streams and tables ----

function openSource(name, statement, signal) {
  const columns = queryResults(`DESCRIBE ${sqlName(name)}`, signal).then(([{rows}]) =>
    table([['Column', 'wraps', c => c.column], ['Type', 'wraps left', c => c.type], ['Part', 'quiet', c => c.part]], rows));
  openDialog(name, pending(columns), statementView(statement),
    div('actions', link({sql: `SELECT * FROM ${typedName(name)} LIMIT 100`}, 'Query with SQL')));
}

const sourceTable = (kind, signal) => new SteadyTable(kind, [
  ['Name', '', s => [
    button(s[kind], () => openSource(s[kind], s.statement, signal), 'opens'), ' ', s.window && tag('plain wide', s.window.toLowerCase()),
  ]],
  ['Topic', 'left', s => topicLink(s.topic)],
  ['Key and value', 'wide left quiet', s => `${s.key_format}, ${s.value_format}`],
  ['Written by', 'wide left quiet', s => s.written_by || '–'],
]);

export async function streamsView(parameters, signal) {
  const problems = div('problems'), queries = queryTable(refresh);
  const streams = sourceTable('stream', signal), tables = sourceTable('table', signal);
  let lastRead = 0;

  async function read() {
    const number = ++lastRead, notices = new Set();
    const results = await queryResults(LISTS, signal, text => notices.add(text));
    if (number !== lastRead) return;
    const warnings = div('problems', [...notices].filter(text => !text.startsWith('nothing is declared')).map(warning));
    if (!warnings.isEqualNode(problems)) fill(problems, [...warnings.children]);
    queries.show(results[0].rows, ['There are none. ', el('code', {}, 'CREATE STREAM … AS SELECT'), ' makes one, and ',
      el('code', {}, 'weir sql server'), ' runs it.']);
    streams.show(results[1].rows, 'No stream is declared. A topic can be queried without a declaration.');
    tables.show(results[2].rows, 'No table is declared.');
  }

  function refresh() {
    return read().catch(error => fill(problems, failure(error)));
  }

  await read();
  keepRefreshing(refresh, signal);
  return [problems, section('Persistent queries', '', queries.element),
    section('Streams', '', streams.element), section('Tables', '', tables.element)];
}
