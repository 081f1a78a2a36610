// One topic. The parameter `tab` chooses its records, partitions, groups or settings.
import {describeTopics} from './api.js';
import {pending, tabLink, tabs} from './controls.js';
import {sqlRecords} from './encoding.js';
import {BEHIND_COLUMN, CAUSE_COLUMN, groupStateTag, totalLag, withGroups} from './groups.js';
import {recordsTab} from './records.js';
import {settingsTab} from './settings.js';
import {TRAFFIC_COLUMNS, hasLeader, replicaCount, stateTag, withSizesAndTraffic} from './topics.js';
import {groupLink, heading, link, span} from './shared/dom.js';
import {lagText, many, size, whole} from './shared/format.js';
import {LiveTable, table} from './shared/table.js';

async function partitionsTab(topic, parameters, signal) {
  const list = new LiveTable([
    ['Partition', '', p => p.partition, p => p.partition],
    ['Leader', '', p => hasLeader(p) ? p.leader : '–'],
    ['Replicas', 'wide', p => p.replicas.map(id => span(`replica ${p.isr.includes(id) ? 'plain' : 'warn'}`, id))],
    ['Start offset', 'wide', p => whole(p.start), p => p.start],
    ['End offset', 'wide', p => whole(p.end), p => p.end],
    ['Size', 'wide', p => size(p.size), p => p.size ?? 0],
    ...TRAFFIC_COLUMNS,
    ['State', '', p => stateTag([p])],
  ]);
  const keyOf = row => `${row.topic}-${row.partition}`;
  const show = (sizes, traffic) => list.show(topic.partitions.map(p => {
    const key = keyOf({topic: topic.name, partition: p.partition});
    return {...p, ...traffic(key), size: sizes.has(key) ? Math.max(...sizes.get(key)) : null};
  }));
  return withSizesAndTraffic(list.element, {topic: topic.name, kind: 'partitions', keyOf}, show, signal);
}

async function groupsTab(topic, parameters, signal) {
  const partitionsOf = group => group.partitions.filter(p => p.topic === topic.name);
  return withGroups(signal, groups => table([
    ['Group', '', g => groupLink(g.group)],
    ['Lag in this topic', 'wide', g => lagText(totalLag(partitionsOf(g)))],
    BEHIND_COLUMN,
    CAUSE_COLUMN,
    ['State', 'wide', g => groupStateTag(g.state)],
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
      span('last wide', link({events: '', topic: topic.name}, 'Events'), ' · ',
        link({sql: `SELECT * FROM ${sqlRecords(topic.name)} LIMIT 100`}, 'Query with SQL'))),
    tabs('Topic', [...TABS.keys()].map(tab => tabLink({topic: topic.name, tab}, tab, tab === chosen))),
    pending(TABS.get(chosen)(topic, parameters, signal)),
  ];
}
