// Reads /status.json (broker/monitor/status.h) every two seconds and draws it. The address chooses the page: #topic=NAME, #group=NAME,
// or else the overview. Names come from the cluster and are never taken as HTML: everything is built of text nodes.
'use strict';

const EVERY_MS = 2000, TOPICS_SHOWN = 100, MOVES_SHOWN = 20;
const POINTS = 150, POINTS_WIDE = 20; // a graph shows the last 150 values; fewer than 20 don't fill its whole width
const $ = id => document.getElementById(id);

// ---- elements ----

const present = children => children.flat().filter(c => c !== null && c !== undefined && c !== false);

function el(tag, props, ...children) {
  const e = Object.assign(document.createElement(tag), props);
  e.append(...present(children));
  return e;
}

// Changes only what differs, so that a selection, the focus and a click survive each update.
function patch(parent, children) {
  children.forEach((wanted, i) => {
    const old = parent.childNodes[i];
    if (!old) return parent.append(wanted);
    if (old.nodeName !== wanted.nodeName) return old.replaceWith(wanted);
    if (old.nodeType === Node.TEXT_NODE) return old.data === wanted.data || (old.data = wanted.data);
    for (const name of old.getAttributeNames())
      if (name !== 'open' && !wanted.hasAttribute(name)) old.removeAttribute(name);
    for (const {name, value} of wanted.attributes)
      if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    patch(old, [...wanted.childNodes]);
  });
  while (parent.childNodes.length > children.length) parent.lastChild.remove();
}

const show = (id, ...children) => patch($(id), present(children));
const link = (parameters, ...children) => el('a', {href: `#${new URLSearchParams(parameters)}`}, ...children);
const topicLink = name => link({topic: name}, name);
const groupLink = name => link({group: name}, name || '(no name)');
const tag = (kind, words) => el('span', {className: `tag ${kind}`}, words);
const section = (title, note, ...children) => el('section', {}, el('h2', {}, title, el('span', {}, note)), ...children);

// A column is [heading, class, function from a row to its cell]. The class `wide` hides it on a phone.
function table(columns, rows, empty) {
  return el('div', {className: 'scroll'}, el('table', {},
    el('tr', {}, columns.map(([heading, className]) => el('th', {className}, heading))),
    rows.map(row => el('tr', {}, columns.map(([, className, cell]) => el('td', {className}, cell(row))))),
    !rows.length && el('tr', {}, el('td', {className: 'none', colSpan: columns.length}, empty))));
}

function graph(values = []) {
  const svg = document.createElementNS('http://www.w3.org/2000/svg', 'svg');
  const v = values.map(x => x ?? 0), top = Math.max(...v, 1e-9) * 1.15, wide = Math.max(POINTS_WIDE, v.length);
  const at = v.map((y, i) => `${(100 * (i + wide - v.length) / (wide - 1)).toFixed(2)},${(30 - 29 * y / top).toFixed(2)}`);

  svg.setAttribute('class', 'graph');
  svg.setAttribute('viewBox', '0 0 100 30');
  svg.setAttribute('preserveAspectRatio', 'none');
  svg.setAttribute('aria-hidden', 'true');
  if (v.length > 1) {
    const left = at[0].split(',')[0];
    for (const [name, d] of [['area', `M${left},30L${at.join('L')}L100,30Z`], ['curve', `M${at.join('L')}`]]) {
      const path = document.createElementNS('http://www.w3.org/2000/svg', 'path');
      path.setAttribute('class', name);
      path.setAttribute('d', d);
      svg.append(path);
    }
  }
  return svg;
}

// ---- numbers as people read them ----

function scaled(x, steps, base) {
  let i = 0;
  while (x >= base && i < steps.length - 1) {
    x /= base;
    i++;
  }
  return [x >= 100 || x === Math.round(x) ? Math.round(x).toString() : x >= 10 ? x.toFixed(1) : x.toFixed(x < 1 ? 2 : 1), steps[i]];
}
const bytes = x => scaled(x, ['B', 'KB', 'MB', 'GB', 'TB', 'PB'], 1000);
const count = x => scaled(x, ['', 'k', 'M', 'G'], 1000);
const text = ([n, unit]) => unit ? `${n} ${unit}` : n;
const rate = (x, kind) => x === null ? '–' : x === 0 ? '0' : `${text(kind(x))}/s`;
const whole = x => x.toLocaleString('en-US');
const many = (n, one, more = `${one}s`) => `${whole(n)} ${n === 1 ? one : more}`;
const list = v => v.length < 2 ? v.join('') : `${v.slice(0, -1).join(', ')} and ${v.at(-1)}`;

function span(ms) {
  const s = Math.max(0, Math.round(ms / 1000));
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  if (s < 172800) return `${Math.floor(s / 3600)} h ${Math.floor(s % 3600 / 60)} min`;
  return `${Math.floor(s / 86400)} days`;
}

const capital = words => words[0].toUpperCase() + words.slice(1);
const sum = v => v.some(x => x !== null) ? v.reduce((a, b) => a + (b ?? 0), 0) : null;
const byName = (a, b) => a.name < b.name ? -1 : 1;
const firstOf = (shown, all) => shown < all ? `${whole(shown)} of ${whole(all)} are shown` : whole(all);

// ---- what was seen since the page was opened ----

let latest = null;       // the last status, with what digest() has added
let series = new Map();  // name -> values, the newest last
let seen = new Map();    // finding -> when it was first seen

// Adds the growth per second of these counters as `speed`. null: it isn't known yet, or the node has just started.
// Right after a link was followed, too little time has passed to measure it.
function addSpeeds(now, old, seconds, counters) {
  if (old && seconds < 1) now.speed = old.speed;
  else now.speed = Object.fromEntries(counters.map(k => [k, old && now[k] >= old[k] ? (now[k] - old[k]) / seconds : null]));
}

const TRAFFIC = ['in', 'out', 'records'];
const addUp = (parts, counters) => Object.fromEntries(counters.map(k => [k, sum(parts.map(part => part.speed[k]))]));

const DELIVERIES = {accepted: 'Accepted', redelivered: 'Redelivered', rejected: 'Rejected', exhausted: 'At the delivery limit'};

// A share group's coordinator has its lag, and the leaders of its partitions count its records.
function joinShareGroups(nodes) {
  const groups = new Map(nodes.flatMap(n => n.shareGroups).map(g => [g.name, g]));
  for (const d of nodes.flatMap(n => n.deliveries).filter(d => groups.has(d.name)))
    for (const k in DELIVERIES) groups.get(d.name)[k] = (groups.get(d.name)[k] ?? 0) + d[k];
  return [...groups.values()].sort((a, b) => b.lag - a.lag || byName(a, b));
}

const runsKafka = (s, id) => s.nodes.some(n => n.id === id && n.kafka);

// Turns counters into rates, joins the numbers that are spread over the nodes, and extends the graphs.
function digest(s) {
  const parts = new Map(), next = new Map(); // parts: topic -> its numbers on each node
  const remember = (name, value) => {
    const v = series.get(name) ?? [];
    next.set(name, value !== null || v.length ? [...v, value].slice(-POINTS) : v);
  };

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
  for (const t of present([s.topics, s.topic])) {
    const all = parts.get(t.name) ?? [];
    t.speed = addUp(all, TRAFFIC);
    t.size = sum(all.map(part => part.size)) ?? (s.kafkaBrokers.length ? null : 0);
    for (const k of TRAFFIC) remember(`${k} ${t.name}`, t.speed[k]);
  }
  s.groups = s.up.flatMap(n => n.groups).sort((a, b) => b.lag - a.lag || byName(a, b));
  s.group = s.up.find(n => n.group)?.group;
  s.shareGroups = joinShareGroups(s.up);
  for (const g of [...s.groups, ...s.shareGroups]) remember(`lag ${g.name}`, g.lag);
  if (s.group?.state) remember(`lag ${s.wanted.get('group')}`, s.group.lag);
  series = next;
  seen = new Map(s.findings.map(f => [f.id, f.since || (seen.get(f.id) ?? s.now)]));
  latest = s;
}

// ---- health ----

const KINDS = {CRITICAL: 'bad', WARNING: 'warn', OK: 'note'};

// The topics and groups that a finding names become links. Topics follow its last "(", groups its first two words.
function sentence(f) {
  const out = [];
  let rest = capital(f.what), from = f.topics.length ? rest.lastIndexOf('(topic') + '(topics'.length : rest.indexOf(' group') + ' groups'.length;
  for (const name of [...f.topics, ...f.groups].slice(0, 5)) {
    const at = rest.indexOf(name, from);
    if (at < 0) break;
    out.push(rest.slice(0, at), f.topics.length ? topicLink(name) : groupLink(name));
    rest = rest.slice(at + name.length);
    from = 1;
  }
  return [...out, rest];
}

function notice(kind, title, time, ...details) {
  return el('div', {className: `problem ${kind}`}, el('span', {className: 'mark'}, kind === 'note' ? 'i' : '!'), el('b', {}, title),
    el('time', {}, time), ...details);
}

function findingNotice(s, f) {
  const advice = `${capital(f.next)}.`.split('`').map((part, i) => i % 2 ? el('code', {}, part) : part);
  return notice(KINDS[f.level], sentence(f), f.level === 'OK' ? '' : `for ${span(s.now - seen.get(f.id))}`,
    f.effects.length > 0 && el('ul', {}, f.effects.map(e => el('li', {className: KINDS[e.level]}, sentence(e)))), el('p', {}, advice));
}

function kafkaNotice(s) {
  const ids = s.kafkaBrokers;
  return notice('note', ids.length === 1 ? `Broker ${ids[0]} runs Kafka` : `Brokers ${list(ids)} run Kafka`, '',
    el('p', {}, "Traffic, sizes, groups and clients on this page are only those of weir's brokers. ",
      'The state of nodes, disks and partitions is that of the whole cluster.'));
}

// The page of a topic or a group shows only the problems; the overview also says that there are none.
function drawHealth(s, isOverview) {
  const problems = s.findings.filter(f => f.level !== 'OK');
  show('health',
    isOverview && !problems.length && el('div', {className: 'well'}, el('span', {className: 'mark'}),
      el('div', {}, el('b', {}, 'Everything works'), ' ',
        el('span', {}, `${many(s.brokers.length, 'broker')}, ${many(s.topicCount, 'topic')}, ${many(s.partitionCount, 'partition')}`))),
    (isOverview ? s.findings : problems).map(f => findingNotice(s, f)), s.kafkaBrokers.length > 0 && kafkaNotice(s));
  return problems.length;
}

// ---- what the pages share ----

function tile(title, [n, unit], values) {
  return el('div', {}, el('small', {}, title), el('strong', {}, n, el('i', {}, unit)), graph(values));
}

function rateTile(title, x, kind, name) {
  const [n, unit] = x === null ? ['–', ''] : kind(x);
  return tile(title, [n, `${unit}/s`], series.get(name));
}

const trafficTiles = (speed, suffix) => [rateTile('Records written', speed.records, count, `records${suffix}`),
  rateTile('Written', speed.in, bytes, `in${suffix}`), rateTile('Read by consumers', speed.out, bytes, `out${suffix}`)];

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

const heading = (kind, name, ...rest) => el('div', {className: 'heading'},
  el('nav', {}, el('a', {href: '#'}, 'Overview'), ` / ${kind}`), el('h2', {}, el('b', {}, name), ...rest));
const noGroups = (s, end) => `No group ${s.kafkaBrokers.length ? 'that weir coordinates ' : ''}has committed offsets ${end}.`;
const message = words => el('p', {className: 'card message'}, words);

// ---- the overview ----

function disk(d) {
  const state = d.offline ? 'failed' : d.hanging ? 'hangs' : d.full ? 'full' : '';
  return el('div', {className: 'disk'},
    el('div', {}, el('span', {title: d.path}, d.path), el('span', {}, state || `${text(bytes(d.free))} free`)),
    el('progress', {className: state || d.short ? 'warn' : '', max: 100, value: d.size > 0 ? Math.round(100 - 100 * d.free / d.size) : 0}));
}

function brokerCard(s, b) {
  const n = s.nodes.find(x => x.id === b.id), voter = s.quorum.voters.find(v => v.id === b.id), responds = n && !n.error;
  const row = (name, value) => el('div', {}, el('dt', {}, name), el('dd', {}, value));
  const state = b.down ? ['bad', 'down'] : b.leaving ? ['warn', 'shutting down'] : !responds ? ['warn', 'no response']
    : s.quorum.leader === b.id ? ['', 'active controller'] : ['good', 'up'];
  return el('div', {className: 'card broker'},
    el('h3', {}, `${b.only ? 'Controller' : 'Broker'} ${b.id}`,
      s.nodes.some(x => x.kafka) && tag('plain', n?.kafka ? 'Kafka' : 'weir'),
      el('span', {className: 'address', title: b.host ?? ''}, b.host ? `${b.host}:${b.port}` : '', b.rack ? `, rack ${b.rack}` : ''), tag(...state)),
    responds && n.kafka ? el('p', {className: 'why'}, "Its numbers are in Kafka's own metrics.") : responds ? el('dl', {},
      row('Leads', `${whole(n.led)} of ${whole(n.replicas)}`), row('Written', rate(n.speed.in, bytes)), row('Read', rate(n.speed.out, bytes)),
      row('Processor', n.speed.cpu === null ? '–' : `${(100 * n.speed.cpu).toFixed(n.speed.cpu < .1 ? 1 : 0)} %`),
      row('Memory', text(bytes(n.memory))), row('Up for', n.started ? span(n.now - n.started) : '–'))
      : el('p', {className: 'why'}, n ? `${capital(n.error)}.` : ''),
    !b.down && voter?.lag > 100 && el('p', {className: 'why'}, `Its metadata is ${whole(voter.lag)} records behind.`),
    (n?.dirs ?? []).map(disk));
}

function brokersSection(s) {
  const controllers = s.nodes.filter(n => !s.brokers.some(b => b.id === n.id) && (!n.error || s.quorum.voters.some(v => v.id === n.id)))
    .map(n => ({id: n.id, only: true}));
  const voters = s.quorum.voters.length ? ` of ${many(s.quorum.voters.length, 'voter')}` : '';
  return section('Brokers', s.quorum.leader < 0 ? '' : `node ${s.quorum.leader} is the active controller${voters}`,
    el('div', {className: 'cards'}, [...s.brokers, ...controllers].sort((a, b) => a.id - b.id).map(b => brokerCard(s, b))));
}

const partitionLink = m => link({topic: m.topic}, `${m.topic}-${m.partition}`);

function balancerSection({balancer: b}) {
  const size = m => m.from < 0 || m.bytes < 0 ? '–' : `${m.proposed || m.copied < 0 ? '' : `${text(bytes(m.copied))} of `}${text(bytes(m.bytes))}`;
  return el('div', {}, b && section('Balancer', `${b.mode}: ${b.summary}`, b.moves.length > 0 && table([
    ['Partition', '', partitionLink], ['Brokers', '', m => m.from < 0 ? `${m.to} leads` : `${m.from} → ${m.to}`],
    ['Why', 'quiet wraps', m => m.reason], ['Size', 'wide', size],
    ['Began', '', m => m.proposed ? tag('plain', 'proposed') : `${span(m.age)} ago`]], b.moves.slice(0, MOVES_SHOWN))));
}

// The moves that an operator has begun.
function movesSection(s) {
  const ids = v => v.length ? list(v.map(String)) : '–', own = s.balancer?.moves.filter(m => !m.proposed) ?? [];
  const rows = (s.moves ?? []).filter(m => !own.some(o => o.topic === m.topic && o.partition === m.partition));
  const n = s.moveCount - own.length;
  return el('div', {}, n > 0 && section('Moves', `${many(n, 'partition')} on the way to other brokers`, table([
    ['Partition', '', partitionLink], ['From broker', '', m => ids(m.from)], ['To broker', '', m => ids(m.to)]], rows)));
}

// The node lists only some topics of a large cluster, so the search also offers the page of the name that was typed.
function topicsSection(s) {
  const typed = $('filter')?.value.trim() ?? '', rank = t => [...Object.keys(TROUBLES), undefined].indexOf(troubleOf(t));
  const rows = s.topics.filter(t => t.name.toLowerCase().includes(typed.toLowerCase()))
    .sort((a, b) => rank(a) - rank(b) || a.name.startsWith('__') - b.name.startsWith('__') || b.size - a.size || byName(a, b))
    .slice(0, TOPICS_SHOWN);
  const none = !typed ? 'There are no topics yet.' : s.topics.length === s.topicCount ? 'No topic has this name.'
    : [`None of the first ${s.topics.length} topics has this name. Open `, topicLink(typed), '.'];
  return el('section', {},
    el('h2', {}, 'Topics', el('span', {}, firstOf(rows.length, s.topicCount)),
      el('input', {id: 'filter', type: 'search', placeholder: 'Find a topic', ariaLabel: 'Find a topic', autocomplete: 'off'})),
    table([['Name', '', t => topicLink(t.name)], ['Partitions', 'wide', t => whole(t.partitions)], ['Replicas', 'wide', t => t.replicas],
      ['Records', 'wide', t => rate(t.speed.records, count)], ['Written', '', t => rate(t.speed.in, bytes)],
      ['', 'wide drawn', t => graph(series.get(`in ${t.name}`))], ['Read', 'wide', t => rate(t.speed.out, bytes)],
      ['Size', 'wide', t => t.size === null ? '–' : text(bytes(t.size))], ['State', '', topicTag]], rows, none));
}

// Each client reports to one broker of its choice, so the lists of the brokers are added up.
function clientsSection(s) {
  const rows = new Map(), isCut = s.up.some(n => n.clientCount > n.clients?.length);
  for (const c of s.up.flatMap(n => n.clients ?? [])) {
    const key = `${c.software} ${c.version} ${c.name}`, old = rows.get(key) ?? {instances: 0, pushing: 0, idle: c.idle};
    rows.set(key, {...c, instances: old.instances + c.instances, pushing: old.pushing + c.pushing, idle: Math.min(old.idle, c.idle)});
  }
  return el('div', {}, rows.size > 0 && section('Clients', isCut ? `only ${whole(rows.size)} are shown` : whole(rows.size), table([
    ['Name', '', c => c.name || '(no name)'], ['Software', 'quiet name', c => c.software], ['Version', 'name', c => c.version],
    ['Instances', 'wide', c => whole(c.instances)], ['With metrics', 'wide', c => whole(c.pushing)],
    ['Last report', 'wide', c => `${span(c.idle)} ago`]], [...rows.values()].sort(byName))));
}

function groupsSection(s, title, groups, moreColumns, empty) {
  return section(title, groups.length ? whole(groups.length) : '', table([['Name', '', g => groupLink(g.name)],
    ['Reads', 'wide quiet name', g => g.topics.slice(0, 3).join(', ') + (g.topics.length > 3 ? ' …' : '')], ['Lag', '', g => whole(g.lag)],
    ['', 'wide drawn', g => graph(series.get(`lag ${g.name}`))], ...moreColumns, ['State', '', g => groupTag(s, g.name, g.state)]], groups, empty));
}

const shareGroupsSection = s => el('div', {}, s.shareGroups.length > 0 && groupsSection(s, 'Share groups', s.shareGroups,
  ['redelivered', 'rejected'].map(k => [DELIVERIES[k], 'wide', g => whole(g[k] ?? 0)])));

function overview(s) {
  return [el('section', {className: 'tiles'}, trafficTiles(s.speed, ''), rateTile('Requests', s.speed.requests, count, 'requests')),
    brokersSection(s), balancerSection(s), movesSection(s), topicsSection(s),
    groupsSection(s, 'Consumer groups', s.groups, [], noGroups(s, 'yet')), shareGroupsSection(s), clientsSection(s)];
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
    table([['Partition', '', p => p.partition], ['Leader', '', p => p.leader < 0 ? 'none' : p.leader],
      ['Replicas', '', p => p.replicas.map(id => replica(p, id))], ['ISR', 'wide', p => p.isr.join(', ') || 'empty'],
      ['First offset', 'wide', ofLeader(p => whole(p.start))], ['End offset', 'wide', ofLeader(p => whole(p.end))],
      ['Size', 'wide', ofLeader(p => text(bytes(p.size)))], ['State', '', p => troubleTag(p.problem)]], t.rows, 'The topic has no such partitions.'),
    el('nav', {className: 'pages'}, t.from > 0 && page(Math.max(0, t.from - t.step), '← Previous'),
      t.from + t.step < t.partitions && page(t.from + t.step, 'Next →')));
}

function settingsSection(t) {
  const own = t.settings.filter(x => x.own), others = t.settings.filter(x => !x.own);
  const columns = [['Name', 'wraps', x => x.name], ['Value', 'wraps', x => x.value ?? '–']];
  return section('Settings', 'set on this topic', table(columns, own, 'None: it has the settings of the brokers.'),
    el('details', {}, el('summary', {}, `${many(others.length, 'setting')} from the brokers`), table(columns, others)));
}

function topicPage(s, name) {
  const t = s.topic, groups = s.up.flatMap(n => n.topic?.groups ?? []).sort((a, b) => b.lag - a.lag || byName(a, b));
  if (!t) return [heading('Topic', name), message('There is no such topic.')];
  return [heading('Topic', name, topicTag(t), el('span', {}, `${many(t.partitions, 'partition')} with ${many(t.replicas, 'replica')}`)),
    el('section', {className: 'tiles'}, trafficTiles(t.speed, ` ${name}`),
      tile(s.kafkaBrokers.length ? "Size on weir's brokers" : 'Size of all replicas', bytes(t.size ?? 0))),
    partitionsSection(s, t),
    el('div', {className: 'columns'},
      section('Groups', '', table([['Name', '', g => groupLink(g.name)], ['Lag', '', g => whole(g.lag)],
        ['State', '', g => groupTag(s, g.name, g.state)]], groups, noGroups(s, 'for this topic'))),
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
    el('div', {className: 'tiles'}, Object.entries(DELIVERIES).map(([k, title]) => tile(title, [whole(sum(parts.map(d => d[k])) ?? 0), '']))));
}

function groupPage(s, name) {
  const g = s.group, known = (p, x) => p.end < 0 ? '–' : whole(x), isShare = g?.protocol === 'share';
  const offsets = isShare ? [['Members', 'wide', p => whole(p.readers)], ['Start offset', 'wide', p => p.committed < 0 ? '–' : whole(p.committed)]]
    : [['Client', 'wide quiet name', p => el('span', {title: p.member ?? ''}, p.client ?? '–')],
      ['Committed offset', 'wide', p => whole(p.committed)], ['End offset', 'wide', p => known(p, p.end)]];
  if (!g?.state) return [heading('Group', name), message(whyNoGroup(s))];
  return [heading({share: 'Share group', streams: 'Streams group'}[g.protocol] ?? 'Consumer group', name, groupTag(s, name, g.state),
      el('span', {}, present([`${g.protocol} protocol`, g.assignor ? `assignor ${g.assignor}` : null, `coordinated by broker ${s.coordinator}`]).join(', '))),
    el('section', {className: 'tiles three'}, tile('Lag', [whole(g.lag), g.lag === 1 ? 'record' : 'records'], series.get(`lag ${name}`)),
      tile('Members', [whole(g.memberCount), '']), tile('Partitions', [whole(g.partitionCount), ''])),
    isShare && deliveriesSection(s, name),
    section('Members', firstOf(g.members.length, g.memberCount), table([['Client', '', m => m.client], ['Host', 'wide quiet', m => m.host.replace(/^\//, '')],
      ['Member id', 'wide quiet name', m => m.instance ?? m.id], ['Partitions', '', m => whole(m.partitions)], ['Lag', '', m => whole(m.lag)]],
    g.members, 'The group has no members.')),
    section('Partitions', `${firstOf(g.partitions.length, g.partitionCount)}, the largest lag first`, table([['Topic', '', p => topicLink(p.topic)],
      ['Partition', '', p => p.partition], ...offsets, ['Lag', '', p => known(p, p.lag)]],
    g.partitions, isShare ? 'The group has no partitions yet.' : 'The group has committed no offsets.'))];
}

// ---- the loop ----

function draw(s) {
  const topic = s.wanted.get('topic'), group = s.wanted.get('group'), problems = drawHealth(s, topic === null && group === null);
  document.title = `${problems ? `(${problems}) ` : ''}${present([topic ?? group, 'weir']).join(' – ')}`;
  show('page', topic !== null ? topicPage(s, topic) : group !== null ? groupPage(s, group) : overview(s));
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
    show('health', notice('bad', "This node doesn't respond", `for ${span(Date.now() - lostSince)}`,
      el('p', {}, 'The numbers below are old. Open the page of another node to see the cluster.')));
  } else if (!s.brokers) {
    show('health', notice('warn', 'This node is starting', '', el('p', {}, 'It loads the metadata, or waits for other controllers.')));
  } else {
    digest(s);
    draw(s);
  }
}

addEventListener('input', () => draw(latest));
addEventListener('hashchange', () => update().then(() => scrollTo(0, 0)));
update();
