// Who causes the load, as `weir top` tells it. The parameter `tab` chooses clients, users, topics or partitions, and `sort` their order.
// The brokers sort, and not the page: among 10,000 clients, the one with the most errors needn't be one of the busiest.
import {call} from './api.js';
import {changeAddress, field, notice, select, tabLink, tabs, userLink} from './controls.js';
import {livePart, missingNodes} from './live.js';
import {button, div, el, fill, heading, patch, span, tag, topicLink, withCode} from './shared/dom.js';
import {capital, inThousands, many, rate, size, sum, whole} from './shared/format.js';
import {filteredList} from './shared/table.js';

export const LOAD_ROWS_MAX = 1000, NO_LOAD = 'There was no load in the last seconds.';
const OWN_CLIENT_ID = 'weir-ui';
const ORDERS = [['load', 'Load'], ['in', 'Bytes in'], ['out', 'Bytes out'], ['requests', 'Requests'], ['errors', 'Errors'], ['throttled', 'Throttled']];

// A broker that has no room for more names counts them together, without a name.
const orOthers = (name, show) => name === null ? span('soft', '(others)') : show(name);
const withNote = (content, note) => [div('', content), note && el('small', {}, note)];

const USER = ['User', 'wide name left', r => orOthers(r.user, userLink)];
const THROTTLED = ['Throttled', 'wide', r => r.throttledBy ? tag('warn', `${r.throttledPercent} % by ${r.throttledBy}`) : '–'];
const RATES = [
  ['In', '', r => rate(r.bytesInPerSecond)],
  ['Out', '', r => rate(r.bytesOutPerSecond)],
  ['Requests', 'wide', r => rate(r.requestsPerSecond, inThousands)],
  ['Errors', 'noted', r => withNote(rate(r.errorsPerSecond, inThousands), r.lastError)],
];
export const LOAD_COLUMNS = {
  clients: [['Client', 'noted', r => withNote(orOthers(r.clientId, id => id || '(no name)'), [r.address, r.software].filter(Boolean).join(', '))],
    USER, ...RATES, THROTTLED],
  users: [['User', '', USER[2]], ...RATES, THROTTLED],
  topics: [['Topic', '', r => orOthers(r.topic, topicLink)], ...RATES],
  partitions: [['Topic', '', r => orOthers(r.topic, topicLink)], ['Partition', '', r => r.partition ?? '–'], ...RATES],
};

// Returns [the other clients, a note about the page's own load]. On a quiet cluster the page would be its own busiest client.
// Any client can take the page's id, so that load is shown all the same.
export function withoutThePage(clients) {
  const own = clients.filter(r => r.clientId === OWN_CLIENT_ID), total = key => sum(own.map(r => r[key]));
  const load = `${many(Math.ceil(total('requestsPerSecond')), 'request')} and ${size(total('bytesInPerSecond') + total('bytesOutPerSecond'))}`;
  return [clients.filter(r => !own.includes(r)),
    own.length > 0 && div('more', span('', withCode(`Not listed: \`weir ui\` itself, with ${load} a second.`)))];
}

// Returns a function that finds a row's bytes in and out. They are 0 for a row that the list lacks, unless the list is cut.
export function trafficFinder(rows, keyOf) {
  const found = new Map(rows.map(row => [keyOf(row), row])), otherwise = rows.length < LOAD_ROWS_MAX ? 0 : null;
  return key => ({in: found.get(key)?.bytesInPerSecond ?? otherwise, out: found.get(key)?.bytesOutPerSecond ?? otherwise});
}

export function loadView(parameters, signal) {
  const tab = Object.hasOwn(LOAD_COLUMNS, parameters.get('tab')) ? parameters.get('tab') : 'clients';
  const order = select(ORDERS, parameters.get('sort')), sort = order.value;
  const pause = button('Pause', () => fill(pause, (isPaused = !isPaused) ? 'Resume' : 'Pause'));
  const list = filteredList({title: `Busiest ${tab}`, noun: tab.slice(0, -1), key: 'load', columns: LOAD_COLUMNS[tab], isHeading: false,
    words: r => [r.clientId, r.user, r.address, r.software, r.topic, r.lastError].join(' ')});
  const ownLoad = div('');
  let isPaused = false, messages;

  async function update() {
    if (isPaused) return messages;
    const load = await call(`top-${tab}`, {sort, limit: LOAD_ROWS_MAX}, signal);
    const [rows, note] = withoutThePage(load[tab]);
    if (!isPaused) {
      list.show(rows, NO_LOAD);
      patch(ownLoad, note);
    }
    return messages = [missingNodes(load.missingNodes, 'The table lacks that load.'),
      load[tab].length === LOAD_ROWS_MAX && notice(`Only the first ${whole(LOAD_ROWS_MAX)} ${tab} in this order are listed.`)];
  }

  order.onchange = () => changeAddress({sort: order.value});
  return [
    heading(null, 'Load', span('', 'of the last 5 to 10 s, without replication'), div('options last', field('Sort by', order), pause)),
    tabs('Load', Object.keys(LOAD_COLUMNS).map(name => tabLink({load: '', tab: name, sort}, capital(name), name === tab))),
    livePart(div('', list.element, ownLoad), update, signal),
  ];
}
