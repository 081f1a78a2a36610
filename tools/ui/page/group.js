// One consumer group: its lag, the cause of that, and its members, which are read again every few seconds.
import {call, server} from './api.js';
import {failure, warning} from './controls.js';
import {behind, groupStateTag, totalLag} from './groups.js';
import {keepRefreshing} from './live.js';
import {openResetDialog} from './reset.js';
import {button, div, fill, heading, link, patch, section, span, tiles, topicLink} from './shared/dom.js';
import {lagText, whole} from './shared/format.js';
import {LiveTable} from './shared/table.js';

const recordsLink = ({topic, partition, currentOffset: offset}) => link({topic, from: 'offset', offset, partition}, whole(offset));
const assignmentLines = member => [...Map.groupBy(member.assignment, p => p.topic)]
  .map(([topic, partitions]) => div('', `${topic}: ${partitions.map(p => p.partition).join(', ')}`));

const PARTITION_COLUMNS = [
  ['Topic', '', p => topicLink(p.topic), p => p.topic],
  ['Partition', '', p => p.partition],
  ['Client', 'wide name', p => p.clientId ?? '–'],
  ['Committed', '', p => p.currentOffset === null ? '–' : recordsLink(p)],
  ['End offset', 'wide', p => whole(p.logEndOffset)],
  ['Lag', '', p => whole(p.lag), p => p.lag],
];
const MEMBER_COLUMNS = [
  ['Client', 'wraps', m => m.clientId],
  ['Member', 'wide wraps left quiet', m => m.groupInstanceId ?? m.consumerId],
  ['Host', '', m => m.host?.replace(/^\//, '')],
  ['Partitions', 'wraps', assignmentLines],
];

export async function groupView(parameters, signal) {
  const name = parameters.get('group'), describe = async () => (await call('consumer-groups', {group: name}, signal))[0];
  const state = span(''), problem = div(''), cause = div(''), figures = div('figures');
  const partitions = new LiveTable(PARTITION_COLUMNS), members = new LiveTable(MEMBER_COLUMNS);
  let group = null;

  function show(described) {
    fill(problem);
    if (JSON.stringify(described) === JSON.stringify(group)) return;
    group = described;
    fill(state, groupStateTag(group.state));
    fill(figures, tiles([['Lag', lagText(totalLag(group.partitions))], ['Behind', behind(group)],
      ['Members', whole(group.members.length)], ['Coordinator', `Broker ${group.coordinator}`]]));
    patch(cause, (group.lagInTime?.cause || group.lagInTime?.lostRecords || group.lagInTime?.ms === null) && warning(group.lagInTime.summary));
    partitions.show(group.partitions, 'The group has committed no offsets.');
    members.show(group.members, 'The group has no members.');
  }

  const refresh = () => describe().then(show, error => fill(problem, failure(error)));

  show(await describe());
  keepRefreshing(refresh, signal);
  return [
    heading(link({groups: ''}, 'Groups'), name, state, span('last', link({events: '', group: name}, 'Events')),
      !server.readOnly && button('Reset offsets', () => openResetDialog(group, refresh))),
    problem, cause, figures, section('Members', '', members.element), section('Partitions', '', partitions.element),
  ];
}
