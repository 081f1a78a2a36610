// The first view: what is wrong, the traffic, the brokers and the moves, as on the status page. Below these stand the first rows of the
// lagging groups, the load and the events. Each part has its own commands, so a part that fails leaves the others working.
import {call} from './api.js';
import {latestEvents} from './events.js';
import {laggingGroups} from './groups.js';
import {livePart, missingNodes} from './live.js';
import {LOAD_COLUMNS, NO_LOAD, withoutThePage} from './load.js';
import {div, el, link, patch, section} from './shared/dom.js';
import {inBytes, inThousands, rate, size, sum, whole} from './shared/format.js';
import {backupSection, balancerSection, brokersSection, extended, health, movesSection, problemsOf, rateTile} from './shared/overview.js';
import {plainTable} from './shared/table.js';

const ROWS_SHOWN = 5, EVENTS_SHOWN = 8;
const TRAFFIC = [['Written', 'bytesInPerSecond', inBytes], ['Read by consumers', 'bytesOutPerSecond', inBytes],
  ['Requests', 'requestsPerSecond', inThousands], ['Errors', 'errorsPerSecond', inThousands]];

// `load` is what `weir top` has said of this broker, if anything. A node without replicas is only a controller.
const nodeFigures = (n, load) => n.replicas === undefined ? [] : [
  ['Leads', `${whole(n.led)} of ${whole(n.replicas)}`], ['Written', rate(load?.bytesInPerSecond)], ['Read', rate(load?.bytesOutPerSecond)],
  ['Requests', rate(load?.requestsPerSecond, inThousands)], ['On disk', size(n.size)], ['Version', n.version || '–']];

export function clusterView(parameters, signal) {
  const cluster = div(''), clients = div(''), graphs = {};
  let s = null, totals = []; // the last status, and the last load of each broker

  // A status has no brokers if the user may not describe the cluster.
  function draw() {
    const traffic = TRAFFIC.map(([title, key, scale]) => rateTile(title, graphs[key]?.at(-1) ?? null, scale, graphs[key]));
    patch(cluster, el('section', {}, health(s)), s.brokers && [el('section', {className: 'tiles'}, traffic),
      brokersSection(s, n => nodeFigures(n, totals.find(b => b.node === n.id))), backupSection(s), balancerSection(s), movesSection(s)]);
  }

  async function updateCluster() {
    s = await call('status', {}, signal);
    const problems = problemsOf(s).length;
    document.title = `${problems ? `(${problems}) ` : ''}Overview · weir`;
    draw();
  }

  function showTotals(brokerTotals) {
    totals = brokerTotals;
    for (const [, key] of TRAFFIC) graphs[key] = extended(graphs[key], totals.length ? sum(totals.map(b => b[key])) : null);
    if (s) draw();
  }

  async function updateLoad() {
    const load = await call('top-clients', {limit: 2 * ROWS_SHOWN}, signal).catch(error => {
      showTotals([]);
      throw error;
    });
    showTotals(load.brokerTotals);
    const [rows, note] = withoutThePage(load.clients);
    patch(clients, plainTable(LOAD_COLUMNS.clients, rows.slice(0, ROWS_SHOWN), NO_LOAD), note);
    return missingNodes(load.missingNodes, 'The traffic above and this table lack that load.');
  }

  return [
    livePart(cluster, updateCluster, signal),
    section('Groups that lag', link({groups: ''}, 'all groups'), laggingGroups(ROWS_SHOWN, signal)),
    section('Busiest clients', link({load: ''}, 'the whole load'), livePart(clients, updateLoad, signal)),
    section('Latest events', link({events: ''}, 'all events'), latestEvents(EVENTS_SHOWN, signal)),
  ];
}
