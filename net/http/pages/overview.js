// The overview of a cluster, on the status page and in `weir ui`: its findings, traffic, brokers, disks and moves. `s` is a status as
// broker/monitor/status.h describes it. The elements have no event handlers, so patch() can update them.
import {div, el, groupLink, link, section, span, tag, tile, topicLink, withCode} from './dom.js';
import {capital, compare, duration, listed, many, size, whole} from './format.js';
import {plainTable} from './table.js';

const MOVES_SHOWN = 20, VOTER_LAG_SHOWN = 100, SEEN_MIN_MS = 10000;
const POINTS = 150, POINTS_WIDE = 20; // a graph shows the last 150 values; fewer than 20 don't fill its whole width
const TOP_MIN = 10; // so that one error in five seconds doesn't look like a storm

// ---- graphs ----

// Returns the values of a graph with one more. A graph begins with its first known value.
export const extended = (values = [], value) => value !== null || values.length ? [...values, value].slice(-POINTS) : values;

export function graph(values = []) {
  const svg = document.createElementNS('http://www.w3.org/2000/svg', 'svg');
  const v = values.map(x => x ?? 0), top = Math.max(...v, TOP_MIN) * 1.15, wide = Math.max(POINTS_WIDE, v.length);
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

export function rateTile(title, x, scale, values) {
  const [number, unit] = x === null ? ['–', ''] : scale(x);
  return tile(title, [number, `${unit}/s`], graph(values));
}

// ---- health ----

const KINDS = {CRITICAL: 'bad', UNKNOWN: 'bad', WARNING: 'warn', OK: 'note'};
let firstSeen = new Map(); // the id of a finding -> when this page first showed it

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
  return [...out, withCode(rest)];
}

export const problem = (kind, title, time, ...details) =>
  div(`problem ${kind}`, span('mark', kind === 'note' ? 'i' : '!'), el('b', {}, title), el('time', {}, time), details);

function findingAge(s, f) {
  if (f.since) return `for ${duration(s.now - f.since)}`;
  const seenMs = s.now - firstSeen.get(f.id);
  return seenMs >= SEEN_MIN_MS && `for at least ${duration(seenMs)}`;
}

function findingNotice(s, f) {
  return problem(KINDS[f.level], sentence(f), f.level !== 'OK' && findingAge(s, f),
    f.effects.length > 0 && el('ul', {}, f.effects.map(e => el('li', {className: KINDS[e.level]}, sentence(e)))),
    el('p', {}, withCode(`${capital(f.next)}.`)));
}

export const problemsOf = s => s.findings.filter(f => f.level !== 'OK');

// With `onlyProblems`, it leaves out the notes, and doesn't say that everything works.
export function health(s, onlyProblems = false) {
  firstSeen = new Map(s.findings.map(f => [f.id, firstSeen.get(f.id) ?? s.now]));
  if (onlyProblems) return problemsOf(s).map(f => findingNotice(s, f));
  return [!problemsOf(s).length && div('well', span('mark'), div('', el('b', {}, 'Everything works'), ' ',
    span('', `${many(s.brokers.length, 'broker')}, ${many(s.topicCount, 'topic')}, ${many(s.partitionCount, 'partition')}`))),
  s.findings.map(f => findingNotice(s, f))];
}

// ---- brokers ----

function disk(d) {
  const state = d.offline ? 'failed' : d.hanging ? 'hangs' : d.full ? 'full' : '';
  return el('div', {className: 'disk'},
    el('div', {}, el('span', {title: d.path}, d.path), el('span', {}, state || `${size(d.free)} free`)),
    el('progress', {className: state || d.short ? 'warn' : '', max: 100, value: d.size > 0 ? Math.round(100 - 100 * d.free / d.size) : 0}));
}

function brokerCard(s, b, figuresOf) {
  const n = s.nodes.find(x => x.id === b.id), voter = s.quorum.voters.find(v => v.id === b.id), responds = n && !n.error;
  const why = words => el('p', {className: 'why'}, words);
  const state = b.down ? ['bad', 'down'] : b.leaving ? ['warn', 'shutting down'] : !responds ? ['warn', n?.state ?? 'no response']
    : s.quorum.leader === b.id ? ['', 'active controller'] : ['good', 'up'];
  return div('card broker',
    el('h3', {}, `${b.isController ? 'Controller' : 'Broker'} ${b.id}`,
      s.nodes.some(x => x.kafka) && tag('plain', n?.kafka ? 'Kafka' : 'weir'),
      el('span', {className: 'address', title: b.host ?? ''}, b.host ? `${b.host}:${b.port}` : '', b.rack ? `, rack ${b.rack}` : ''), tag(...state)),
    !responds ? why(n && `${capital(n.error)}.`) : n.kafka ? why("Its numbers are in Kafka's own metrics.")
      : el('dl', {}, figuresOf(n).map(([name, figure]) => div('', el('dt', {}, name), el('dd', {}, figure)))),
    !b.down && voter?.lag > VOTER_LAG_SHOWN && why(`Its metadata is ${whole(voter.lag)} records behind.`),
    n?.dirs?.map(disk));
}

// figuresOf(node) returns the [name, figure] pairs of a node that has responded.
export function brokersSection(s, figuresOf) {
  const voters = s.quorum.voters.map(v => v.id);
  const controllers = s.nodes.filter(n => !s.brokers.some(b => b.id === n.id) && (!n.error || voters.includes(n.id)))
    .map(n => ({id: n.id, isController: true}));
  const leader = s.quorum.leader < 0 ? 'the quorum has no leader' : `node ${s.quorum.leader} is the active controller`;
  return section('Brokers', [leader, voters.length > 1 && `; the voters are ${listed(voters.toSorted(compare))}`],
    div('cards', [...s.brokers, ...controllers].sort((a, b) => a.id - b.id).map(b => brokerCard(s, b, figuresOf))));
}

// ---- the backup ----

export function backupSection({backup: b}) {
  const age = () => b.age < 0 ? 'no restore point is known to be complete' : `the last complete restore point is ${duration(b.age)} old`;
  return div('', b && section('Backup', `${age()}; a point is due every ${duration(b.interval)}`));
}

// ---- moves ----

const partitionLink = m => link({topic: m.topic}, `${m.topic}-${m.partition}`);

export function balancerSection({balancer: b}) {
  const progress = m => m.from < 0 || m.bytes < 0 ? '–' : `${m.proposed || m.copied < 0 ? '' : `${size(m.copied)} of `}${size(m.bytes)}`;
  return div('', b && section('Balancer', withCode(`${b.mode}: ${b.summary}`), b.moves.length > 0 && plainTable([
    ['Partition', '', partitionLink], ['Brokers', '', m => m.from < 0 ? `${m.to} leads` : `${m.from} → ${m.to}`],
    ['Why', 'quiet wraps', m => m.reason], ['Size', 'wide', progress],
    ['Began', '', m => m.proposed ? tag('plain', 'proposed') : `${duration(m.age)} ago`]], b.moves.slice(0, MOVES_SHOWN))));
}

// The moves that an operator has begun.
export function movesSection(s) {
  const ids = v => v.length ? listed(v) : '–', own = s.balancer?.moves.filter(m => !m.proposed) ?? [];
  const rows = (s.moves ?? []).filter(m => !own.some(o => o.topic === m.topic && o.partition === m.partition));
  const n = s.moveCount - own.length;
  return div('', n > 0 && section('Moves', `${many(n, 'partition')} on the way to other brokers`, plainTable([
    ['Partition', '', partitionLink], ['From broker', '', m => ids(m.from)], ['To broker', '', m => ids(m.to)]], rows)));
}
