// The list of consumer groups.
import {call} from './api.js';
import {failure, filteredList, groupLink, tag} from './dom.js';
import {compare, sum, whole} from './format.js';

export const topicsOf = group => [...new Set(group.partitions.map(p => p.topic))].sort(compare);

// Returns the lag of the partitions with a committed offset. It is NaN if there are none, or if the end of one is unknown.
export function totalLag(partitions) {
  const lags = partitions.filter(p => p.currentOffset !== null).map(p => p.lag ?? NaN);
  return lags.length ? sum(lags) : NaN;
}

export const groupStateTag = state =>
  tag(state === 'Stable' ? 'good' : state === 'Empty' ? 'plain' : 'warn', state.replace(/\B[A-Z]/g, ' $&').toLowerCase());

// Returns what draw() makes of all groups. If only some of them can be described, the error stands above those.
export const withGroups = (signal, draw) =>
  call('consumer-groups', {}, signal).then(draw, error => [failure(error), error.partial.length > 0 && draw(error.partial)]);

export function groupsView(parameters, signal) {
  const toRow = group => ({...group, name: group.group, lag: totalLag(group.partitions)});
  return withGroups(signal, groups => filteredList('group', parameters.get('groups'), [
    ['Name', '', g => groupLink(g.name), g => g.name],
    ['Topics', 'wide name left', g => topicsOf(g).join(', ')],
    ['Members', 'wide', g => whole(g.members.length), g => g.members.length],
    ['Lag', '', g => whole(g.lag), g => g.lag || 0],
    ['State', '', g => groupStateTag(g.state), g => g.state],
  ], groups.map(toRow).sort((a, b) => compare(a.name, b.name))));
}
