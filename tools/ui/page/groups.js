// The list of consumer groups with their lag and its cause, and below it the groups of other types.
import {call} from './api.js';
import {failure, pending} from './controls.js';
import {livePart} from './live.js';
import {div, groupLink, link, patch, section, span, tag, withCode} from './shared/dom.js';
import {capital, compare, duration, lagText, many, sum, whole} from './shared/format.js';
import {filteredList, plainTable, table} from './shared/table.js';

const MEASURED_EVERY_MS = 15000; // a coordinator measures the lag in time so often

export const topicsOf = group => [...new Set(group.partitions.map(p => p.topic))].sort(compare);

// Returns {lag, isLowerBound} of the partitions with a committed offset. The lag is NaN if there are none.
export function totalLag(partitions) {
  const lags = partitions.filter(p => p.currentOffset !== null).map(p => p.lag);
  return {lag: lags.length ? sum(lags.map(lag => lag ?? 0)) : NaN, isLowerBound: lags.includes(null)};
}

export const groupStateTag = state => state &&
  tag(state === 'Stable' ? 'good' : state === 'Empty' ? 'plain' : 'warn', state.replace(/\B[A-Z]/g, ' $&').toLowerCase());

// Returns what draw() makes of all groups. If only some of them can be described, the error stands above those.
export const withGroups = (signal, draw) =>
  call('consumer-groups', {}, signal).then(draw, error => [failure(error), error.partial.length > 0 && draw(error.partial)]);

// ---- the lag in time ----

const CAUSES = {'rebalances': 'keeps rebalancing', 'no-members': 'no members', 'stuck-partition': 'stuck partition', 'too-slow': 'too slow',
  'open-transaction': 'open transaction', 'not-authorized': 'not authorized'};
const ARROWS = {growing: ' ↗', shrinking: ' ↘'};

const lagMs = group => group.lagInTime?.ms ?? -1;
const causeOf = ({lagInTime: lag}) => lag?.cause ? CAUSES[lag.cause] ?? lag.cause : '';
const causeTag = group => causeOf(group) && tag(group.lagInTime.cause === 'no-members' ? 'plain' : 'warn', causeOf(group));

// Returns [time, trend], as a tile takes them.
export const behind = group => lagMs(group) < 0 ? ['–']
  : [lagText({lag: lagMs(group), isLowerBound: group.lagInTime.isLowerBound}, duration), causeOf(group) && group.lagInTime.trend];

const behindCell = group => {
  const [words, trend] = behind(group);
  return [words, trend && span('soft', ' ', span('wide', trend), ARROWS[trend])];
};

export const BEHIND_COLUMN = ['Behind', '', behindCell, lagMs];
export const CAUSE_COLUMN = ['Cause', '', causeTag, causeOf];

// Groups that nobody uses any more lag the most, so they come after the lagging groups that have members.
const urgency = group => !causeOf(group) ? 0 : group.lagInTime.cause === 'no-members' ? 1 : 2;
const worstFirst = (a, b) => urgency(b) - urgency(a) || urgency(a) && lagMs(b) - lagMs(a) || compare(a.group, b.group);

// Returns an element with `content`, and passes all groups to show() again and again, the worst first.
function liveGroups(content, show, signal) {
  return livePart(content, async () => {
    const [groups, error] = await call('consumer-groups', {}, signal).then(all => [all], error => [error.partial, error]);
    if (error && !groups.length) throw error;
    show(groups.map(group => ({...group, ...totalLag(group.partitions), topics: topicsOf(group).join(', ')})).sort(worstFirst));
    return error && failure(error);
  }, signal, MEASURED_EVERY_MS);
}

export function laggingGroups(count, signal) {
  const place = div('lagging stacked'), columns = [['Group', '', g => groupLink(g.group)], BEHIND_COLUMN, CAUSE_COLUMN,
    ['What the broker sees', 'wraps left quiet story', g => withCode(capital(g.lagInTime.detail ?? ''))]];
  return liveGroups(place, groups => {
    const lagging = groups.filter(causeOf);
    patch(place, plainTable(columns, lagging.slice(0, count), `No group is known to lag. You may see ${many(groups.length, 'group')}.`),
      lagging.length > count && div('more', link({groups: ''}, `${whole(lagging.length - count)} more`)));
  }, signal);
}

// ---- the list ----

function consumerGroups(signal) {
  const list = filteredList({title: 'Groups', noun: 'group', words: g => `${g.group} ${g.topics} ${causeOf(g)}`, columns: [
    ['Name', '', g => groupLink(g.group), g => g.group],
    ['Topics', 'wide name left', g => g.topics],
    ['Members', 'wide', g => whole(g.members.length), g => g.members.length],
    ['Lag', 'wide', g => lagText(g), g => g.lag || 0],
    BEHIND_COLUMN,
    CAUSE_COLUMN,
    ['State', 'wide', g => groupStateTag(g.state), g => g.state],
  ]});
  return liveGroups(list.element, groups => list.show(groups, 'The cluster has no groups that you may see.'), signal);
}

async function otherGroups(signal) {
  const all = await call('groups', {}, signal).catch(error => error.partial); // consumerGroups() shows why groups can't be listed
  const others = all.filter(group => group.protocol && group.protocol !== 'consumer');
  return others.length > 0 && section('Other groups', withCode('`weir share-groups` and `weir streams-groups` show more'), table([
    ['Name', '', g => g.group],
    ['Protocol', '', g => g.protocol],
    ['State', '', g => groupStateTag(g.state)],
  ], others));
}

export const groupsView = (parameters, signal) => [consumerGroups(signal), pending(otherGroups(signal))];
