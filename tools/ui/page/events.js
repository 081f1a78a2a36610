// What has happened, as `weir events` tells it, the newest event first. The parameters `since`, `until`, `kind`, `warnings`, `topic`,
// `group` and `user` are that command's flags.
import {callForLines} from './api.js';
import {changeAddress, field, notice, select, userLink} from './controls.js';
import {livePart, missingNodes} from './live.js';
import {button, div, groupLink, heading, link, patch, tag, topicLink, withCode} from './shared/dom.js';
import {capital, shorten, time, whole} from './shared/format.js';
import {filteredList, plainTable} from './shared/table.js';

const EVENTS_MAX = 1000;
const OPEN_MS = 11 * 60 * 1000; // a node counts the repetitions of an event for up to ten minutes, so an older line doesn't change
const PERIODS = [['1h', 'The last hour'], ['12h', 'The last 12 hours'], ['24h', 'The last day'], ['7d', 'The last week'], ['3650d', 'All that is kept']];
const KINDS = [['', 'All kinds'], ['node', 'Nodes'], ['partition', 'Partitions'], ['balancer', 'The balancer'], ['change', 'Changes by users'],
  ['group', 'Groups'], ['client', 'Quotas, logins, denials'], ['loss', 'Lost records'], ['problem', 'Other problems']];
const SUBJECTS = ['topic', 'group', 'user'];

const subjectLinks = e => [[e.topic, topicLink], [e.group, groupLink], [e.user, userLink]]
  .filter(([name]) => name && name !== '*').map(([name, linkTo]) => linkTo(name)); // an ACL for all topics has the name *

const COLUMNS = [
  ['Time (UTC)', 'when', e => time(e.timeMs).slice(0, -4)],
  ['Kind', 'left', e => tag(e.isWarning ? 'warn' : 'plain', e.kind)],
  ['Event', 'wraps left story', e => withCode(e.text)],
  ['About', 'wide name left', e => subjectLinks(e).map(subject => div('', subject))],
  ['Node', 'wide quiet', e => e.node],
];

// Returns a function that reads {events, missing}. Each node has megabytes of events, so a later call reads only the last minutes again.
function eventReader(flags, limit, signal) {
  let events = [], missing = [];
  async function read(fromMs) {
    const lines = await callForLines('events', {...flags, limit, ...fromMs && {since: `${fromMs}ms`}}, signal);
    const isMissing = line => line.kind === 'missing-node', missingBefore = missing;
    missing = lines.filter(isMissing);
    if (fromMs && missingBefore.some(old => !missing.some(({node}) => node === old.node))) return read(0); // a node is back, with its past
    events = [...lines.filter(e => !isMissing(e) && e.timeMs >= fromMs).reverse(), ...events.filter(e => e.timeMs < fromMs)].slice(0, limit);
    return {events, missing};
  }
  return () => read(events.length ? Math.max(events.at(-1).timeMs, events[0].timeMs - OPEN_MS) : 0);
}

const missingStory = missing => missingNodes(missing, 'The list lacks the events that were recorded there.');

export function latestEvents(count, signal) {
  const place = div('events stacked'), read = eventReader({since: '24h'}, count, signal);
  return livePart(place, async () => {
    const {events, missing} = await read();
    patch(place, plainTable(COLUMNS, events, 'Nothing has happened in the last day.'));
    return missingStory(missing);
  }, signal);
}

function controls(flags) {
  const menu = (title, name, options) => {
    const known = options.some(([value]) => value === (flags[name] ?? '')) ? options : [...options, [flags[name], flags[name]]];
    const control = select(known, flags[name] ?? '');
    control.onchange = () => changeAddress({[name]: control.value || null});
    return field(title, control);
  };
  const remover = name => name in flags && button(`${capital(name)} ${shorten(flags[name], 30)} ✕`, () => changeAddress({[name]: null}));
  return div('toolbar', menu('Period', 'since', PERIODS), menu('Kind', 'kind', KINDS),
    menu('Level', 'warnings', [['', 'All events'], ['only', 'Only warnings']]), [...SUBJECTS, 'until'].map(remover));
}

export function eventsView(parameters, signal) {
  const given = ['since', 'until', 'kind', 'warnings', ...SUBJECTS].filter(name => parameters.get(name));
  const flags = {since: '24h', ...Object.fromEntries(given.map(name => [name, parameters.get(name)]))};
  const list = filteredList({title: 'The newest first', noun: 'event', columns: COLUMNS, words: e => e.text, isHeading: false});
  const read = eventReader(flags, EVENTS_MAX, signal);

  async function update() {
    const {events, missing} = await read();
    list.show(events, 'There was no such event in this period.');
    return [missingStory(missing), events.length === EVENTS_MAX && notice(`Only the newest ${whole(EVENTS_MAX)} of these events are listed. `,
      link({events: '', ...flags, until: events.at(-1).time}, 'Show older events'))];
  }

  return [heading(null, 'Events'), controls(flags), livePart(div('events stacked', list.element), update, signal)];
}
