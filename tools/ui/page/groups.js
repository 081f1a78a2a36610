// The list of consumer groups, and below it the groups of other types.
import {call} from './api.js';
import {failure, filteredList, groupLink, section, table, tag} from './dom.js';
import {compare, sum, whole} from './format.js';

export const topicsOf = group => [...new Set(group.partitions.map(p => p.topic))].sort(compare);

// Returns the lag of the partitions with a committed offset. It is NaN if there are none, or if the end of one is unknown.
export function totalLag(partitions) {
  const lags = partitions.filter(p => p.currentOffset !== null).map(p => p.lag ?? NaN);
  return lags.length ? sum(lags) : NaN;
}

export const groupStateTag = state => state &&
  tag(state === 'Stable' ? 'good' : state === 'Empty' ? 'plain' : 'warn', state.replace(/\B[A-Z]/g, ' $&').toLowerCase());

// Returns what draw() makes of all groups. If only some of them can be described, the error stands above those.
export const withGroups = (signal, draw) =>
  call('consumer-groups', {}, signal).then(draw, error => [failure(error), error.partial.length > 0 && draw(error.partial)]);

function consumerGroups(parameters, signal) {
  const toRow = group => ({...group, name: group.group, lag: totalLag(group.partitions)});
  return withGroups(signal, groups => filteredList('group', parameters.get('groups'), [
    ['Name', '', g => groupLink(g.name), g => g.name],
    ['Topics', 'wide name left', g => topicsOf(g).join(', ')],
    ['Members', 'wide', g => whole(g.members.length), g => g.members.length],
    ['Lag', '', g => whole(g.lag), g => g.lag || 0],
    ['State', '', g => groupStateTag(g.state), g => g.state],
  ], groups.map(toRow).sort((a, b) => compare(a.name, b.name))));
}

async function otherGroups(signal) {
  const all = await call('groups', {}, signal).catch(error => error.partial); // consumerGroups() shows why groups can't be listed
  const others = all.filter(group => group.protocol && group.protocol !== 'consumer');
  return others.length > 0 && section('Other groups', '`weir share-groups` and `weir streams-groups` show more', table([
    ['Name', '', g => g.group],
    ['Protocol', '', g => g.protocol],
    ['State', '', g => groupStateTag(g.state)],
  ], others));
}

export const groupsView = (parameters, signal) => Promise.all([consumerGroups(parameters, signal), otherGroups(signal)]);
