// One topic. The parameter `tab` chooses its records, partitions, groups or settings.
import {describeTopics} from './api.js';
import {el, groupLink, heading, link, pending, span, tabLink, table} from './dom.js';
import {many, sqlRecords, whole} from './format.js';
import {groupStateTag, totalLag, withGroups} from './groups.js';
import {recordsTab} from './records.js';
import {settingsTab} from './settings.js';
import {hasLeader, replicaCount, stateTag} from './topics.js';

async function partitionsTab(topic) {
  return table([
    ['Partition', '', p => p.partition, p => p.partition],
    ['Leader', '', p => hasLeader(p) ? p.leader : '–'],
    ['Replicas', 'wide', p => p.replicas.map(id => span(`replica ${p.isr.includes(id) ? 'plain' : 'warn'}`, id))],
    ['Start offset', 'wide', p => whole(p.start), p => p.start],
    ['End offset', '', p => whole(p.end), p => p.end],
    ['State', '', p => stateTag([p])],
  ], topic.partitions);
}

async function groupsTab(topic, parameters, signal) {
  const partitionsOf = group => group.partitions.filter(p => p.topic === topic.name);
  return withGroups(signal, groups => table([
    ['Group', '', g => groupLink(g.group)],
    ['Lag in this topic', '', g => whole(totalLag(partitionsOf(g)))],
    ['State', '', g => groupStateTag(g.state)],
  ], groups.filter(g => partitionsOf(g).length), 'No consumer group reads this topic.'));
}

const TABS = new Map([['Records', recordsTab], ['Partitions', partitionsTab], ['Groups', groupsTab], ['Settings', settingsTab]]);

export async function topicView(parameters, signal) {
  const name = parameters.get('topic'), topic = (await describeTopics(name, signal)).find(t => t.name === name);
  if (!topic) throw new Error(`There is no topic ${name}.`);
  const chosen = TABS.has(parameters.get('tab')) ? parameters.get('tab') : 'Records';
  return [
    heading(link({topics: ''}, 'Topics'), topic.name, stateTag(topic.partitions),
      span('', `${many(topic.partitions.length, 'partition')} with ${many(replicaCount(topic), 'replica')}`),
      span('last wide', link({sql: `SELECT * FROM ${sqlRecords(topic.name)} LIMIT 100`}, 'Query with SQL'))),
    el('nav', {className: 'tabs', ariaLabel: 'Topic'}, [...TABS.keys()].map(tab => tabLink({topic: topic.name, tab}, tab, tab === chosen))),
    pending(TABS.get(chosen)(topic, parameters, signal)),
  ];
}
