// Where the bytes go, and what would save most, as `weir cost` tells it. The parameters have the prices. The view isn't live, because its
// figures are averages over a day, and each run reads samples of the topics.
import {call} from './api.js';
import {changeAddress, field, form, notice, pending, submitButton, userLink} from './controls.js';
import {div, el, heading, span, topicLink} from './shared/dom.js';
import {capital, size} from './shared/format.js';
import {plainTable} from './shared/table.js';

const PRICES = [['price-traffic', 'Price of a GB between zones'], ['price-disk', 'GB-month on disk'], ['price-bucket', 'GB-month in the bucket']];

const bytes = (title, key, className = 'wide') => [title, className, row => size(row[key])];
const BETWEEN = bytes('Between zones', 'betweenZonesBytes', '');
const FLOWS = [bytes('Producers', 'producersBytes'), bytes('Replication', 'replicationBytes'), bytes('Consumers', 'consumersBytes')];
// These names stand for many users.
const GROUPED_USERS = ['(brokers)', '(others)'];

function report(cost) {
  const money = cost.moneyPerMonth === null ? [] : [['Money', '', row => row.moneyPerMonth?.toFixed(2) ?? '–']];
  const section = (title, columns, rows, empty) => el('section', {}, el('h2', {}, title), plainTable([...columns, ...money], rows, empty));
  return [
    section('In all', [BETWEEN, bytes('On disk', 'diskBytes', '')], [cost]),
    section('What would save most, each change by itself',
      [['Change', 'wraps advice', row => [div('', row.text), div('', el('b', {}, row.saves)), el('code', {}, row.command)]]],
      cost.advice, 'No change was found that would save much.'),
    section('Traffic', [['Traffic', '', row => capital(row.traffic)], bytes('Same zone', 'sameZoneBytes'), bytes('Other zone', 'otherZoneBytes'),
      bytes('Unknown zone', 'unknownZoneBytes'), BETWEEN], cost.traffic),
    section('Costliest topics', [['Topic', '', row => topicLink(row.topic)], BETWEEN, ...FLOWS, bytes('On disk', 'diskBytes', '')], cost.topics,
      'There are no topics.'),
    section('Costliest users', [['User', '', row => GROUPED_USERS.includes(row.user) ? span('soft', row.user) : userLink(row.user)], BETWEEN, ...FLOWS],
      cost.users, 'No broker has reported its traffic.'),
    el('section', {}, el('h2', {}, 'Notes'), cost.notes.map(note => notice(note))),
  ];
}

export function costView(parameters, signal) {
  const inputs = PRICES.map(([name]) => el('input', {name, type: 'number', min: 0, step: 'any', value: parameters.get(name) ?? ''}));
  const given = PRICES.map(([name]) => [name, parameters.get(name)]).filter(([, price]) => price);
  const applyPrices = () => changeAddress(Object.fromEntries(inputs.map(input => [input.name, input.value || null])));
  return [
    heading(null, 'Cost', span('', 'of a month of 30 days')),
    form('options prices', applyPrices, PRICES.map(([, title], i) => field(title, inputs[i])), submitButton('Apply the prices')),
    pending(call('cost', Object.fromEntries(given), signal).then(report)),
  ];
}
