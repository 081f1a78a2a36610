// The list of topics.
import {describeTopics, server} from './api.js';
import {openCreateDialog} from './create.js';
import {button, filteredList, tag, topicLink} from './dom.js';
import {compare, sum, whole} from './format.js';

const isInternal = topic => topic.name.startsWith('__');
export const hasLeader = partition => (partition.leader ?? -1) >= 0;
export const replicaCount = topic => topic.partitions[0]?.replicas.length ?? 0;

// This is an upper bound for the records: compaction and transactions leave offsets without one. It is NaN if a leader didn't answer.
export const offsetCount = partitions => sum(partitions.map(p => p.end - p.start));

export function stateTag(partitions) {
  if (!partitions.every(hasLeader)) return tag('bad', 'offline');
  return partitions.some(p => p.isr.length < p.replicas.length) ? tag('warn', 'under-replicated') : tag('good', 'in sync');
}

export async function topicsView(parameters, signal) {
  const topics = await describeTopics(null, signal);
  topics.sort((a, b) => isInternal(a) - isInternal(b) || compare(a.name, b.name));
  return filteredList('topic', parameters.get('topics'), [
    ['Name', '', t => [topicLink(t.name), ' ', t.configs?.['cleanup.policy']?.includes('compact') && tag('plain wide', 'compacted')],
      t => t.name],
    ['Partitions', 'wide', t => whole(t.partitions.length), t => t.partitions.length],
    ['Replicas', 'wide', replicaCount, replicaCount],
    ['Records, at most', '', t => whole(offsetCount(t.partitions)), t => offsetCount(t.partitions) || 0],
    ['State', '', t => stateTag(t.partitions)],
  ], topics, !server.readOnly && button('Create a topic', openCreateDialog));
}
