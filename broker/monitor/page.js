// Reads /status.json (broker/monitor/status.h) every two seconds and draws it. Names come from the cluster and are never taken as
// HTML: everything is built of text nodes.
'use strict';

const EVERY_MS = 2000, TOPICS_SHOWN = 100;
const POINTS = 150, POINTS_WIDE = 20; // a graph shows the last 150 values; fewer than 20 don't fill its whole width
const $ = id => document.getElementById(id);

// ---- elements ----

function el(tag, props, ...children) {
  const e = Object.assign(document.createElement(tag), props);
  e.append(...children.filter(c => c !== null && c !== undefined && c !== false));
  return e;
}

function graph(values) {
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

// ---- what was seen since the page was opened ----

const history = new Map(); // name -> values, the newest last
let before = null;         // the last status
const seen = new Map();    // problem -> when it was first seen

function remember(name, value) {
  const v = history.get(name) ?? [];
  if (value !== null || v.length) v.push(value);
  if (v.length > POINTS) v.shift();
  history.set(name, v);
  return value;
}

// The growth of a node's counter per second; null: it isn't known yet, or the node has just started.
function speed(node, name, get) {
  const old = before?.nodes?.find(n => n.id === node.id && !n.error);
  const from = old && get(old), to = get(node), s = old && (node.now - old.now) / 1000;
  if (from === undefined || from === null || to === undefined || to < from || !(s > 0)) return null;
  return (to - from) / s;
}

const sum = v => v.some(x => x !== null) ? v.reduce((a, b) => a + (b ?? 0), 0) : null;

// ---- health ----

const percentUsed = d => d.size ? 100 - Math.floor(100 * d.free / d.size) : 0;

// The name of the finding for a disk; undefined: it has enough space.
const diskFinding = (s, d) => ['DISK_FULL', 'DISK_ALMOST_FULL'].find(name => percentUsed(d) >= s.findings[name].limit);

// Expands a template of findings.def, and makes it begin with a capital letter.
function sentence(template, {n = 1, names = '', detail = ''}) {
  const values = {n: whole(n), names, detail};
  const out = template.replace(/\{([^}]*)\}/g, (_, key) => key.includes('|') ? key.split('|')[n === 1 ? 0 : 1] : values[key]);
  return out[0].toUpperCase() + out.slice(1);
}

// Severities, limits and texts come from the node (findings.def).
function problems(s) {
  const out = [], up = s.nodes.filter(n => !n.error);
  const down = s.brokers.filter(b => b.fenced && !b.leaving);
  const add = (name, id, values, since) => {
    const f = s.findings[name];
    const advice = `${sentence(f.advice, values)}.`.split('`').map((part, i) => i % 2 ? el('code', {}, part) : part);
    out.push({bad: f.severity === 'CRITICAL', key: `${name} ${id}`, title: sentence(f.text, values), advice, since});
  };

  if (s.quorum.leader < 0)
    add('NO_CONTROLLER', '', {});
  for (const b of down)
    add('BROKER_DOWN', b.id, {names: b.host ? `${b.id} on ${b.host}` : b.id}, b.since);
  if (s.offline)
    add('PARTITIONS_OFFLINE', '', {n: s.offline, names: names(s, t => t.offline)}, s.offlineSince);
  const refusing = up.filter(n => n.underMinIsr);
  if (refusing.length)
    add('UNDER_MIN_ISR', '', {n: sum(refusing.map(n => n.underMinIsr)), names: `led by ${list(refusing.map(n => `node ${n.id}`))}`});
  if (s.behind && !s.offline)
    add('UNDER_REPLICATED', '', {n: s.behind, names: names(s, t => t.behind)}, s.behindSince);
  for (const n of s.nodes) {
    if (n.error && !down.some(b => b.id === n.id))
      add('NODE_SILENT', n.id, {names: n.id, detail: n.error});
    for (const d of n.dirs ?? []) {
      const disk = `${d.path} of node ${n.id}`, full = diskFinding(s, d);
      if (d.offline)
        add('DISK_FAILED', disk, {names: disk});
      else if (d.hanging || d.full)
        add(d.hanging ? 'DIRECTORY_HANGS' : 'DIRECTORY_FULL', disk, {names: disk});
      else if (full)
        add(full, disk, {names: `${disk}, ${percentUsed(d)} %`});
    }
    for (const {topic, partition, offsets} of n.lost ?? []) {
      const range = `offsets ${offsets} of ${topic}-${partition}`;
      add('RECORDS_LOST', range, {names: range, detail: `--topic ${topic} --partition ${partition} --skip ${offsets}`});
    }
    if (n.inRepair)
      add('REPLICAS_IN_REPAIR', n.id, {n: n.inRepair, names: `on broker ${n.id}`});
    if (n.unreachable?.length)
      add('LEADER_UNREACHABLE', n.id, {names: `broker ${n.id} from ${list(n.unreachable.map(id => `broker ${id}`))}`});
    if (n.late?.length)
      add('THREAD_LATE', n.id, {names: n.id, detail: n.late.join(', ')});
  }
  return out;
}

function names(s, has) {
  const v = s.topics.filter(has).map(t => t.name);
  return v.length > 4 ? `${v.slice(0, 3).join(', ')} and ${v.length - 3} more` : list(v);
}

function drawHealth(s, found) {
  const keys = new Set(found.map(p => p.key));
  for (const k of seen.keys()) if (!keys.has(k)) seen.delete(k);
  if (!found.length) {
    $('health').replaceChildren(el('div', {className: 'well'}, el('span', {className: 'mark'}),
      el('div', {}, el('b', {}, 'Everything works'), ' ',
        el('span', {}, `${many(s.brokers.length, 'broker')}, ${many(s.topicCount, 'topic')}, ${many(s.partitionCount, 'partition')}`))));
    return;
  }
  $('health').replaceChildren(...found.sort((a, b) => b.bad - a.bad).map(p => {
    if (!seen.has(p.key)) seen.set(p.key, s.now);
    const since = p.since || seen.get(p.key);
    return el('div', {className: p.bad ? 'problem bad' : 'problem'}, el('span', {className: 'mark'}, '!'), el('b', {}, p.title),
      el('time', {title: new Date(since).toLocaleString()}, `for ${span(s.now - since)}`), el('p', {}, ...[p.advice].flat()));
  }));
}

// ---- the sections below ----

function drawTraffic(up) {
  const tile = (title, name, get, kind) => {
    const x = remember(name, sum(up.map(n => speed(n, name, get))));
    const [n, unit] = x === null ? ['–', ''] : kind(x);
    return el('div', {}, el('small', {}, title), el('strong', {}, n, el('i', {}, `${unit}/s`)), graph(history.get(name)));
  };
  $('traffic').replaceChildren(
    tile('Records written', 'records', n => n.records, count), tile('Written', 'in', n => n.in, bytes),
    tile('Read by consumers', 'out', n => n.out, bytes), tile('Requests', 'requests', n => n.requests, count));
}

function drawDisk(s, d) {
  return el('div', {className: 'disk'},
    el('div', {}, el('span', {title: d.path}, d.path), el('span', {}, d.offline ? 'failed' : d.hanging ? 'hangs' : `${text(bytes(d.free))} free`)),
    el('progress', {className: diskFinding(s, d) ? 'warn' : '', max: 100, value: percentUsed(d)}));
}

function drawBrokers(s) {
  const brokers = s.brokers.concat(s.quorum.voters.filter(v => !s.brokers.some(b => b.id === v.id)).map(v => ({id: v.id, only: true})));
  $('brokers-note').textContent = s.quorum.leader < 0 ? '' : `node ${s.quorum.leader} is the active controller of ${many(s.quorum.voters.length, 'voter')}`;
  $('brokers').replaceChildren(...brokers.sort((a, b) => a.id - b.id).map(b => {
    const n = s.nodes.find(x => x.id === b.id), voter = s.quorum.voters.find(v => v.id === b.id);
    const cpu = n && !n.error ? speed(n, 'cpu', x => x.cpu) : null;
    const row = (name, value) => el('div', {}, el('dt', {}, name), el('dd', {}, value));
    const state = b.fenced ? ['bad', 'down'] : b.leaving ? ['warn', 'shutting down'] : !n || n.error ? ['warn', 'no response']
      : s.quorum.leader === b.id ? ['', 'active controller'] : ['good', 'up'];
    return el('div', {className: 'card broker'},
      el('h3', {}, `${b.only ? 'Controller' : 'Broker'} ${b.id}`, el('span', {title: b.host ?? ''}, b.host ? `${b.host}:${b.port}` : '', b.rack ? `, rack ${b.rack}` : ''),
        el('em', {className: `tag ${state[0]}`}, state[1])),
      n && !n.error ? el('dl', {},
        row('Leads', `${whole(n.led)} of ${whole(n.replicas)}`), row('Written', rate(speed(n, 'in', x => x.in), bytes)),
        row('Read', rate(speed(n, 'out', x => x.out), bytes)),
        row('Processor', cpu === null ? '–' : `${(100 * cpu).toFixed(cpu < .1 ? 1 : 0)} %`), row('Memory', text(bytes(n.memory))),
        row('Up for', n.started ? span(n.now - n.started) : '–'))
        : el('p', {className: 'why'}, b.fenced ? 'Other brokers lead its partitions.' : n?.error ?? ''),
      !b.fenced && voter?.lag > 100 && el('p', {className: 'why'}, `Its metadata is ${whole(voter.lag)} records behind.`),
      ...(n?.dirs ?? []).map(d => drawDisk(s, d)));
  }));
}

function drawMoves(s) {
  $('moves').hidden = !s.moveCount;
  if (!s.moveCount) return;
  const ids = v => v.length ? list(v.map(String)) : '–';
  $('moves').replaceChildren(el('h2', {}, 'Moves ', el('span', {}, `${many(s.moveCount, 'partition')} on the way to other brokers`)),
    el('div', {className: 'scroll'}, el('table', {}, el('tr', {}, ...['Partition', 'From broker', 'To broker'].map(h => el('th', {}, h))),
      ...s.moves.map(m => el('tr', {}, el('td', {}, `${m.topic}-${m.partition}`), el('td', {}, ids(m.from)), el('td', {}, ids(m.to)))))));
}

// A topic's numbers are spread over the nodes that lead its partitions.
function topicNumbers(up) {
  const all = new Map();
  for (const n of up) {
    const old = new Map((before?.nodes?.find(x => x.id === n.id && !x.error)?.topics ?? []).map(t => [t.name, t]));
    const s = (n.now - (before?.nodes?.find(x => x.id === n.id)?.now ?? n.now)) / 1000;
    for (const t of n.topics) {
      const sums = all.get(t.name) ?? {size: 0, in: 0, out: 0, records: 0}, o = old.get(t.name) ?? t;
      sums.size += t.size;
      for (const k of ['in', 'out', 'records']) sums[k] += s > 0 && t[k] >= o[k] ? (t[k] - o[k]) / s : 0;
      all.set(t.name, sums);
    }
  }
  return all;
}

let topics = []; // with their numbers, in the order in which they are shown
function joinTopics(s, up) {
  const numbers = topicNumbers(up);
  topics = s.topics.map(t => ({...t, ...(numbers.get(t.name) ?? {size: 0, in: 0, out: 0, records: 0})}))
    .sort((a, b) => (b.offline > 0) - (a.offline > 0) || (b.behind > 0) - (a.behind > 0) ||
      a.name.startsWith('__') - b.name.startsWith('__') || b.size - a.size || (a.name < b.name ? -1 : 1));
  for (const t of topics) remember(`topic ${t.name}`, t.in);
}

function drawTopics() {
  const wanted = $('filter').value.trim().toLowerCase(), rows = topics.filter(t => t.name.toLowerCase().includes(wanted));
  $('topics-note').textContent = `${whole(before?.topicCount ?? topics.length)}${rows.length > TOPICS_SHOWN ? `, the first ${TOPICS_SHOWN} are shown` : ''}`;
  const head = [['Name'], ['Partitions', 'wide'], ['Replicas', 'wide'], ['Records', 'wide'], ['Written'], ['', 'wide drawn'], ['Read', 'wide'], ['Size'], ['State', 'wide']];
  $('topics').replaceChildren(el('tr', {}, ...head.map(([h, c]) => el('th', {className: c ?? ''}, h))),
    ...rows.slice(0, TOPICS_SHOWN).map(t => el('tr', {}, el('td', {title: t.name}, t.name), el('td', {className: 'wide'}, whole(t.partitions)),
      el('td', {className: 'wide'}, t.replicas), el('td', {className: 'wide'}, rate(t.records, count)), el('td', {}, rate(t.in, bytes)),
      el('td', {className: 'wide drawn'}, graph(history.get(`topic ${t.name}`))), el('td', {className: 'wide'}, rate(t.out, bytes)),
      el('td', {}, text(bytes(t.size))),
      el('td', {className: 'wide'}, el('span', {className: `tag ${t.offline ? 'bad' : t.behind ? 'warn' : 'good'}`},
        t.offline ? `${t.offline} offline` : t.behind ? `${t.behind} lack${t.behind === 1 ? 's' : ''} copies` : 'in sync')))),
    ...(rows.length ? [] : [el('tr', {}, el('td', {className: 'none', colSpan: head.length}, wanted ? 'No topic has this name.' : 'There are no topics yet.'))]));
}

function drawGroups(up) {
  const rows = up.flatMap(n => n.groups ?? []).sort((a, b) => b.lag - a.lag || (a.name < b.name ? -1 : 1));
  for (const g of rows) remember(`group ${g.name}`, g.lag);
  $('groups-note').textContent = rows.length ? whole(rows.length) : '';
  $('groups').replaceChildren(el('tr', {}, el('th', {}, 'Name'), el('th', {className: 'wide'}, 'Reads'), el('th', {className: 'wide'}, 'State'),
      el('th', {}, 'Records behind'), el('th', {className: 'drawn'}, '')),
    ...rows.map(g => el('tr', {}, el('td', {title: g.name}, g.name), el('td', {className: 'wide quiet'}, list(g.topics.slice(0, 3)) + (g.topics.length > 3 ? ' …' : '')),
      el('td', {className: 'wide'}, el('span', {className: `tag ${g.state === 'Stable' ? 'good' : 'warn'}`}, g.state || 'unknown')),
      el('td', {}, whole(g.lag)), el('td', {className: 'drawn'}, graph(history.get(`group ${g.name}`))))),
    ...(rows.length ? [] : [el('tr', {}, el('td', {className: 'none', colSpan: 5}, 'No group has committed offsets yet.'))]));
}

// ---- the loop ----

function draw(s) {
  const up = (s.nodes ?? []).filter(n => !n.error);
  $('cluster').textContent = `cluster ${s.cluster}, seen from node ${s.node}`;
  document.title = 'weir';
  if (!s.brokers) {
    $('health').replaceChildren(el('div', {className: 'problem'}, el('span', {className: 'mark'}, '…'), el('b', {}, 'This node is starting'),
      el('time', {}), el('p', {}, 'It loads the metadata, or waits for other controllers.')));
    return;
  }
  const found = problems(s);
  if (found.length) document.title = `(${found.length}) weir`;
  drawHealth(s, found);
  drawTraffic(up);
  drawBrokers(s);
  drawMoves(s);
  joinTopics(s, up);
  before = s;
  drawTopics();
  drawGroups(up);
}

let lost = 0;
async function update() {
  try {
    const response = await fetch('/status.json', {signal: AbortSignal.timeout(10000)});
    if (!response.ok) throw new Error(response.statusText);
    draw(await response.json());
    lost = 0;
    $('pulse').className = '';
    $('pulse').textContent = 'live';
  } catch (e) {
    lost ||= Date.now();
    $('pulse').className = 'lost';
    $('pulse').textContent = `no response for ${span(Date.now() - lost)}`;
  }
  setTimeout(update, document.hidden ? 5 * EVERY_MS : EVERY_MS);
}

$('filter').addEventListener('input', drawTopics);
update();
