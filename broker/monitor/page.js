// Reads /status.json (broker/monitor/status.h) every two seconds and draws it. The address chooses the page: #topic=NAME, #group=NAME,
// or else the overview. net/http/pages has the modules that `weir ui` uses too.
import {arrange, div, el, groupLink, heading, link, message, patch, section, tag, tile, tiles, topicLink} from './shared/dom.js';
import {capital, compare, duration, inBytes, inThousands, lagText, listed, many, rate, size, sum, visible, whole} from './shared/format.js';
import {backupSection, balancerSection, brokersSection, extended, graph, health, movesSection, problem, problemsOf, rateTile} from './shared/overview.js';
import {filteredList, plainTable} from './shared/table.js';

const EVERY_MS = 2000;
const $ = id => document.getElementById(id);

const sumOfKnown = v => v.some(x => x !== null) ? sum(v) : null;
const byName = (a, b) => compare(a.name, b.name);
const firstOf = (shown, all) => shown < all ? `${whole(shown)} of ${whole(all)} are shown` : whole(all);

// ---- what was seen since the page was opened ----

let latest = null;       // the last status, with what digest() has added
let series = new Map();  // name -> values, the newest last

// Adds the growth per second of these counters as `speed`. null: it isn't known yet, or the node has just started.
// Right after a link was followed, too little time has passed to measure it.
function addSpeeds(now, old, seconds, counters) {
  if (old && seconds < 1) now.speed = old.speed;
  else now.speed = Object.fromEntries(counters.map(k => [k, old && now[k] >= old[k] ? (now[k] - old[k]) / seconds : null]));
}

const TRAFFIC = ['in', 'out', 'records'];
const addUp = (parts, counters) => Object.fromEntries(counters.map(k => [k, sumOfKnown(parts.map(part => part.speed[k]))]));

const DELIVERIES = {accepted: 'Accepted', redelivered: 'Redelivered', rejected: 'Rejected', exhausted: 'At the delivery limit'};

// A share group's coordinator has its lag, and the leaders of its partitions count its records.
function joinShareGroups(nodes) {
  const found = new Map(nodes.flatMap(n => n.shareGroups).map(g => [g.name, g]));
  for (const d of nodes.flatMap(n => n.deliveries).filter(d => found.has(d.name)))
    for (const k in DELIVERIES) found.get(d.name)[k] = (found.get(d.name)[k] ?? 0) + d[k];
  return [...found.values()].sort((a, b) => b.lag - a.lag || byName(a, b));
}

const runsKafka = (s, id) => s.nodes.some(n => n.id === id && n.kafka);

// Turns counters into rates, joins the numbers that are spread over the nodes, and extends the graphs.
function digest(s) {
  const parts = new Map(), next = new Map(); // parts: topic -> its numbers on each node
  const remember = (name, value) => next.set(name, extended(series.get(name), value));

  s.up = s.nodes.filter(n => !n.error && !n.kafka); // the nodes that have numbers
  s.kafkaBrokers = s.brokers.filter(b => runsKafka(s, b.id)).map(b => b.id);
  for (const n of s.up) {
    const old = latest?.up.find(x => x.id === n.id), seconds = (n.now - old?.now) / 1000;
    addSpeeds(n, old, seconds, [...TRAFFIC, 'requests', 'cpu']);
    n.byTopic = new Map([...n.topics, ...(n.topic?.name ? [n.topic] : [])].map(t => [t.name, t]));
    for (const [name, t] of n.byTopic) {
      addSpeeds(t, old?.byTopic.get(name), seconds, TRAFFIC);
      parts.set(name, [...parts.get(name) ?? [], t]);
    }
  }
  s.speed = addUp(s.up, [...TRAFFIC, 'requests']);
  for (const k in s.speed) remember(k, s.speed[k]);
  for (const t of [...s.topics, ...s.topic ? [s.topic] : []]) {
    const all = parts.get(t.name) ?? [];
    t.speed = addUp(all, TRAFFIC);
    t.size = sumOfKnown(all.map(part => part.size)) ?? (s.kafkaBrokers.length ? null : 0);
    for (const k of TRAFFIC) remember(`${k} ${t.name}`, t.speed[k]);
  }
  s.groups = s.up.flatMap(n => n.groups).sort((a, b) => b.lag - a.lag || byName(a, b));
  s.group = s.up.find(n => n.group)?.group;
  s.shareGroups = joinShareGroups(s.up);
  for (const g of [...s.groups, ...s.shareGroups]) remember(`lag ${g.name}`, g.lag);
  if (s.group?.state) remember(`lag ${s.wanted.get('group')}`, s.group.lag);
  series = next;
  latest = s;
}

// ---- what the pages share ----

function kafkaNotice({kafkaBrokers: ids}) {
  return ids.length > 0 && problem('note', ids.length === 1 ? `Broker ${ids[0]} runs Kafka` : `Brokers ${listed(ids)} run Kafka`, '',
    el('p', {}, "Traffic, sizes, groups and clients on this page are only those of weir's brokers. ",
      'The state of nodes, disks and partitions is that of the whole cluster.'));
}

const trafficTiles = (speed, suffix) => [['Records written', 'records', inThousands], ['Written', 'in', inBytes], ['Read by consumers', 'out', inBytes]]
  .map(([title, k, scale]) => rateTile(title, speed[k], scale, series.get(`${k}${suffix}`)));

const TROUBLES = {offline: ['bad', 'offline'], refusing: ['bad', 'refuses writes'], behind: ['warn', 'under-replicated']};
const troubleOf = t => Object.keys(TROUBLES).find(k => t[k] > 0);
const troubleTag = trouble => tag(...TROUBLES[trouble] ?? ['good', 'in sync']);

function topicTag(t) {
  const trouble = troubleOf(t);
  if (trouble === 'offline' && t.offline < t.partitions) return tag('bad', `${whole(t.offline)} offline`);
  return troubleTag(trouble);
}

function groupTag(s, name, state) {
  const finding = s.findings.find(f => f.groups.includes(name));
  if (finding) return tag('warn', finding.id === 'DEAD_LETTERS_STUCK' ? 'dead letters wait' : 'falls behind');
  return tag({Stable: 'good', Empty: 'plain'}[state] ?? 'warn', state || 'unknown');
}

const pageHeading = (kind, name, ...rest) => heading([link({}, 'Overview'), ` / ${kind}`], name, rest);
const noGroups = (s, end) => `No group ${s.kafkaBrokers.length ? 'that weir coordinates ' : ''}has committed offsets ${end}.`;

// ---- the overview ----

const nodeFigures = n => [['Leads', `${whole(n.led)} of ${whole(n.replicas)}`], ['Written', rate(n.speed.in)], ['Read', rate(n.speed.out)],
  ['Processor', n.speed.cpu === null ? '–' : `${(100 * n.speed.cpu).toFixed(n.speed.cpu < .1 ? 1 : 0)} %`],
  ['Memory', size(n.memory)], ['Up for', n.started ? duration(n.now - n.started) : '–']];

const troubleRank = t => [...Object.keys(TROUBLES), undefined].indexOf(troubleOf(t));
const topics = filteredList({title: 'Topics', noun: 'topic', isHeading: false, columns: [
  ['Name', '', t => topicLink(t.name), t => t.name],
  ['Partitions', 'wide', t => whole(t.partitions), t => t.partitions],
  ['Replicas', 'wide', t => t.replicas, t => t.replicas],
  ['Records', 'wide', t => rate(t.speed.records, inThousands), t => t.speed.records],
  ['Written', '', t => rate(t.speed.in), t => t.speed.in],
  ['', 'wide drawn', t => graph(series.get(`in ${t.name}`))],
  ['Read', 'wide', t => rate(t.speed.out), t => t.speed.out],
  ['Size', 'wide', t => size(t.size), t => t.size],
  ['State', '', topicTag],
]});

// The node lists only some topics of a large cluster, so the search also offers the page of the name that was typed.
function showTopics(s) {
  const none = typed => !typed ? 'There are no topics yet.' : s.topics.length === s.topicCount ? 'No topic has this name.'
    : [`None of the first ${s.topics.length} topics has this name. Open `, topicLink(typed), '.'];
  topics.show(s.topics.toSorted((a, b) => troubleRank(a) - troubleRank(b) || a.name.startsWith('__') - b.name.startsWith('__') ||
    b.size - a.size || byName(a, b)), none, s.topicCount);
}

// Each client reports to one broker of its choice, so the lists of the brokers are added up.
function clientsSection(s) {
  const rows = new Map(), isCut = s.up.some(n => n.clientCount > n.clients?.length);
  for (const c of s.up.flatMap(n => n.clients ?? [])) {
    const key = `${c.software} ${c.version} ${c.name}`, old = rows.get(key) ?? {instances: 0, pushing: 0, idle: c.idle};
    rows.set(key, {...c, instances: old.instances + c.instances, pushing: old.pushing + c.pushing, idle: Math.min(old.idle, c.idle)});
  }
  return rows.size > 0 && section('Clients', isCut ? `only ${whole(rows.size)} are shown` : whole(rows.size), plainTable([
    ['Name', '', c => c.name || '(no name)'], ['Software', 'quiet name', c => c.software], ['Version', 'name', c => c.version],
    ['Instances', 'wide', c => whole(c.instances)], ['With metrics', 'wide', c => whole(c.pushing)],
    ['Last report', 'wide', c => `${duration(c.idle)} ago`]], [...rows.values()].sort(byName)));
}

const groupList = (title, noun, moreColumns) => filteredList({title, noun, isHeading: false, columns: [
  ['Name', '', g => groupLink(g.name), g => g.name],
  ['Reads', 'wide quiet name', g => g.topics.slice(0, 3).join(', ') + (g.topics.length > 3 ? ' …' : '')],
  ['Lag', '', g => lagText(g), g => g.lag],
  ['', 'wide drawn', g => graph(series.get(`lag ${g.name}`))],
  ...moreColumns,
  ['State', '', g => groupTag(latest, g.name, g.state)],
]});
const groups = groupList('Consumer groups', 'group', []);
const shareGroups = groupList('Share groups', 'share group',
  ['redelivered', 'rejected'].map(k => [DELIVERIES[k], 'wide', g => whole(g[k] ?? 0), g => g[k] ?? 0]));

const clients = div('');

// The lists have controls, so they keep their elements. The other parts of the page are patched.
function lists(s) {
  showTopics(s);
  groups.show(s.groups, noGroups(s, 'yet'));
  shareGroups.show(s.shareGroups);
  patch(clients, clientsSection(s));
  return [topics.element, groups.element, s.shareGroups.length > 0 && shareGroups.element, clients].filter(Boolean);
}

function overview(s) {
  return [el('section', {className: 'tiles'}, trafficTiles(s.speed, ''), rateTile('Requests', s.speed.requests, inThousands, series.get('requests'))),
    brokersSection(s, nodeFigures), backupSection(s), balancerSection(s), movesSection(s)];
}

// ---- a topic ----

function partitionsSection(s, t) {
  const led = new Map(s.up.flatMap(n => (n.topic?.led ?? []).map(p => [`${n.id} ${p.partition}`, p])));
  const ofLeader = cell => p => led.has(`${p.leader} ${p.partition}`) ? cell(led.get(`${p.leader} ${p.partition}`)) : '–';
  const isUp = id => s.brokers.some(b => b.id === id && !b.down);
  const replica = (p, id) => {
    const [kind, title] = p.isr.includes(id) && isUp(id) ? ['plain', 'in sync'] : isUp(id) ? ['warn', 'not in sync']
      : ['bad', p.eligible.includes(id) ? 'down; it has all records' : 'down'];
    return el('span', {className: `replica ${kind}`, title}, id);
  };
  const page = (from, words) => link({topic: t.name, from}, words);
  return section('Partitions', t.rows.length < t.partitions && t.rows.length ? `${whole(t.from)} to ${whole(t.rows.at(-1).partition)} of ${whole(t.partitions)}` : '',
    plainTable([['Partition', '', p => p.partition], ['Leader', '', p => p.leader < 0 ? 'none' : p.leader],
      ['Replicas', '', p => p.replicas.map(id => replica(p, id))], ['ISR', 'wide', p => p.isr.join(', ') || 'empty'],
      ['First offset', 'wide', ofLeader(p => whole(p.start))], ['End offset', 'wide', ofLeader(p => whole(p.end))],
      ['Size', 'wide', ofLeader(p => size(p.size))], ['State', '', p => troubleTag(p.problem)]], t.rows, 'The topic has no such partitions.'),
    el('nav', {className: 'pages'}, t.from > 0 && page(Math.max(0, t.from - t.step), '← Previous'),
      t.from + t.step < t.partitions && page(t.from + t.step, 'Next →')));
}

function settingsSection(t) {
  const own = t.settings.filter(x => x.own), others = t.settings.filter(x => !x.own);
  const columns = [['Name', 'wraps', x => x.name], ['Value', 'wraps', x => x.value ?? '–']];
  return section('Settings', 'set on this topic', plainTable(columns, own, 'None: it has the settings of the brokers.'),
    el('details', {}, el('summary', {}, `${many(others.length, 'setting')} from the brokers`), plainTable(columns, others)));
}

function topicPage(s, name) {
  const t = s.topic, readers = s.up.flatMap(n => n.topic?.groups ?? []).sort((a, b) => b.lag - a.lag || byName(a, b));
  if (!t) return [pageHeading('Topic', name), message('There is no such topic.')];
  return [pageHeading('Topic', name, topicTag(t), el('span', {}, `${many(t.partitions, 'partition')} with ${many(t.replicas, 'replica')}`)),
    el('section', {className: 'tiles'}, trafficTiles(t.speed, ` ${name}`),
      tile(s.kafkaBrokers.length ? "Size on weir's brokers" : 'Size of all replicas', inBytes(t.size ?? 0))),
    partitionsSection(s, t),
    el('div', {className: 'columns'},
      section('Groups', '', plainTable([['Name', '', g => groupLink(g.name)], ['Lag', '', g => lagText(g)],
        ['State', '', g => groupTag(s, g.name, g.state)]], readers, noGroups(s, 'for this topic'))),
      settingsSection(t))];
}

// ---- a group ----

function whyNoGroup(s) {
  if (s.group) return `${capital(s.group.error)}.`;
  if (runsKafka(s, s.coordinator)) return `Its coordinator, broker ${s.coordinator}, runs Kafka. The command weir consumer-groups --describe shows it.`;
  if (s.coordinator >= 0) return `Its coordinator, broker ${s.coordinator}, doesn't report it: ${s.nodes.find(n => n.id === s.coordinator)?.error ?? 'it has just taken over'}.`;
  return s.topics.some(t => t.name === '__consumer_offsets') ? 'Its partition of __consumer_offsets has no leader.' : 'There is no such group.';
}

function deliveriesSection(s, name) {
  const parts = s.up.flatMap(n => n.deliveries).filter(d => d.name === name);
  return section('Records', 'counted by the present leaders of the partitions',
    tiles(Object.entries(DELIVERIES).map(([k, title]) => [title, whole(sum(parts.map(d => d[k])))])));
}

function groupPage(s, name) {
  const g = s.group, known = (p, x) => p.end < 0 ? '–' : whole(x), isShare = g?.protocol === 'share';
  const offsets = isShare ? [['Members', 'wide', p => whole(p.readers)], ['Start offset', 'wide', p => p.committed < 0 ? '–' : whole(p.committed)]]
    : [['Client', 'wide quiet name', p => el('span', {title: p.member ?? ''}, p.client ?? '–')],
      ['Committed offset', 'wide', p => whole(p.committed)], ['End offset', 'wide', p => known(p, p.end)]];
  if (!g?.state) return [pageHeading('Group', name), message(whyNoGroup(s))];
  return [pageHeading({share: 'Share group', streams: 'Streams group'}[g.protocol] ?? 'Consumer group', name, groupTag(s, name, g.state),
      el('span', {}, `${g.protocol} protocol, ${g.assignor ? `assignor ${g.assignor}, ` : ''}coordinated by broker ${s.coordinator}`)),
    el('section', {className: 'tiles three'}, tile('Lag', [lagText(g), g.lag === 1 ? 'record' : 'records'], graph(series.get(`lag ${name}`))),
      tile('Members', whole(g.memberCount)), tile('Partitions', whole(g.partitionCount))),
    isShare && deliveriesSection(s, name),
    section('Members', firstOf(g.members.length, g.memberCount), plainTable([['Client', '', m => m.client], ['Host', 'wide quiet', m => m.host.replace(/^\//, '')],
      ['Member id', 'wide quiet name', m => m.instance ?? m.id], ['Partitions', '', m => whole(m.partitions)], ['Lag', '', m => whole(m.lag)]],
    g.members, 'The group has no members.')),
    section('Partitions', `${firstOf(g.partitions.length, g.partitionCount)}, the largest lag first`, plainTable([['Topic', '', p => topicLink(p.topic)],
      ['Partition', '', p => p.partition], ...offsets, ['Lag', '', p => known(p, p.lag)]],
    g.partitions, isShare ? 'The group has no partitions yet.' : 'The group has committed no offsets.'))];
}

// ---- the loop ----

function draw(s) {
  const topic = s.wanted.get('topic'), group = s.wanted.get('group'), name = topic ?? group, problems = problemsOf(s).length;
  document.title = `${problems ? `(${problems}) ` : ''}${name === null ? '' : `${visible(name)} – `}weir`;
  patch($('health'), health(s, name !== null), kafkaNotice(s));
  patch($('page'), topic !== null ? topicPage(s, topic) : group !== null ? groupPage(s, group) : overview(s));
  arrange($('lists'), name === null ? lists(s) : []);
}

async function fetchStatus(wanted) {
  const response = await fetch(`/status.json?${wanted}`, {signal: AbortSignal.timeout(10000)});
  if (!response.ok) throw new Error(response.statusText);
  return {...await response.json(), wanted};
}

let timer, round = 0, lostSince = 0;

async function update() {
  const mine = ++round;
  clearTimeout(timer);
  const s = await fetchStatus(new URLSearchParams(location.hash.slice(1))).catch(() => null);
  if (mine !== round) return; // a link was followed meanwhile
  timer = setTimeout(update, document.hidden ? 5 * EVERY_MS : EVERY_MS);
  lostSince = s ? 0 : lostSince || Date.now();
  document.body.className = s?.brokers ? '' : 'stale';
  $('pulse').textContent = s ? 'live' : 'no response';
  if (s) $('cluster').textContent = `cluster ${s.cluster}, seen from node ${s.node}`;
  if (!s) {
    patch($('health'), problem('bad', "This node doesn't respond", `for ${duration(Date.now() - lostSince)}`,
      el('p', {}, 'The numbers below are old. Open the page of another node to see the cluster.')));
  } else if (!s.brokers) {
    patch($('health'), problem('warn', 'This node is starting', '', el('p', {}, 'It loads the metadata, or waits for other controllers.')));
  } else {
    digest(s);
    draw(s);
  }
}

addEventListener('hashchange', () => update().then(() => scrollTo(0, 0)));
update();
