// The dialog that writes one record.
import {runSql} from './api.js';
import {div, el, failure, field, fill, form, notice, openDialog, select, submitButton} from './dom.js';
import {fromHex, sqlBytes, sqlName, sqlText, toBytes} from './format.js';
import {isJson} from './json.js';

const FORMATS = [['text', 'Text'], ['json', 'JSON'], ['hex', 'Hex']];

// Returns the bytes of a key or value, or null.
function encode(name, text, format) {
  if (format === 'null') return null;
  if (format === 'json' && !isJson(text)) throw new Error(`The ${name} isn't valid JSON.`);
  if (format !== 'hex') return toBytes(text);
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 || /[^\da-f]/i.test(digits)) throw new Error(`The ${name} must be pairs of hex digits, such as 00 ff.`);
  return fromHex(digits);
}

// The JSON is built as text, because a header's name may repeat.
function encodeHeaders(text) {
  const pairs = text.split('\n').filter(line => line.trim()).map(line => {
    const equals = line.indexOf('=');
    if (equals < 1) throw new Error(`Write the header "${line}" as name=value.`);
    return `${JSON.stringify(line.slice(0, equals))}:${JSON.stringify(line.slice(equals + 1))}`;
  });
  return `{${pairs.join(',')}}`;
}

export function openWriteDialog(topic, onWritten) {
  const key = el('input', {placeholder: 'No key', spellcheck: false}), keyFormat = select(FORMATS);
  const value = el('textarea', {rows: 6, spellcheck: false}), valueFormat = select([...FORMATS, ['null', 'Tombstone']]);
  const headers = el('textarea', {rows: 2, spellcheck: false, placeholder: 'name=value, one on each line'});
  const partition = select([['', 'By the key'], ...topic.partitions.map(p => [p.partition, p.partition])]);
  const submit = submitButton('Write'), outcome = div('messages');

  async function write() {
    submit.disabled = true;
    fill(outcome);
    try {
      const columns = {
        key: sqlBytes(key.value ? encode('key', key.value, keyFormat.value) : null),
        value: sqlBytes(encode('value', value.value, valueFormat.value)),
        headers: sqlText(encodeHeaders(headers.value)),
        ...partition.value && {partition: partition.value},
      };
      const sql = `INSERT INTO ${sqlName(topic.name)} (${Object.keys(columns)}) VALUES (${Object.values(columns)})`;
      await runSql(sql, {notice: text => fill(outcome, notice(text))});
      onWritten();
    } catch (error) {
      fill(outcome, failure(error));
    }
    submit.disabled = false;
  }

  valueFormat.onchange = () => value.disabled = valueFormat.value === 'null';
  openDialog(`Write a record to ${topic.name}`, form('', write,
    div('pair', field('Key', key), field('Key format', keyFormat)),
    div('pair', field('Value', value), field('Value format', valueFormat)),
    div('pair', field('Headers', headers), field('Partition', partition)),
    outcome, div('actions', submit)));
}
