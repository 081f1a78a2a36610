// The SQL view: the editor, the topics and their columns, examples, and the results. The address has the text of the last run, and
// sessionStorage has what was typed since. Only the Run button and Ctrl-Enter run SQL from the editor.
import {queryRows, runSql} from './api.js';
import {arrange, button, div, el, fill, inSteps, message, pending, pushAddress, select, span} from './dom.js';
import {Editor, typedName} from './editor.js';
import {compare, sqlName, sqlText, visible} from './format.js';
import {Result} from './result.js';
import {Task} from './task.js';

const NAMES_AT_ONCE = 100, RESULTS_MAX = 10;
const SAVED_LENGTH_MAX = 100000; // browsers limit the address and the storage
const EXAMPLES = new Map([
  ['Some records', topic => `SELECT * FROM ${typedName(topic)} LIMIT 100`],
  ['The most frequent keys', topic =>
    `SELECT key, count(*) AS records\nFROM ${typedName(topic)}\nGROUP BY key\nORDER BY records DESC\nLIMIT 10`],
  ['The last value of each key', topic => `SELECT key, value FROM latest(${sqlText(topic)}) LIMIT 100`],
  ['Records per minute, live', topic => `SELECT tumble(timestamp, '1 minute') AS minute, count(*) AS records\nFROM ${typedName(topic)}\n` +
    "WHERE timestamp > ago('1 hour')\nGROUP BY minute\nEMIT CHANGES"],
  ['New records, live', topic => `SELECT * FROM ${typedName(topic)} WHERE timestamp >= now() EMIT CHANGES`],
]);

// Lists the topics. An open topic shows its columns, and a click on a name types it. onChoose() gets the topic for the examples.
async function catalog(editor, onChoose, signal) {
  const topics = (await queryRows('SHOW TOPICS', signal)).map(([name]) => name);
  const nameButton = (name, type) => button([span('', name), span('soft', type.toLowerCase())], () => editor.insert(typedName(name)));
  async function columns(topic) {
    const rows = await queryRows(`DESCRIBE ${sqlName(topic)}`, signal);
    return [nameButton(topic, 'topic'), rows.map(([name, type]) => nameButton(name, type ?? ''))];
  }
  function entry(topic) {
    const line = el('summary', {}, topic), details = el('details', {ontoggle: () => {
      arrange(details, details.open ? [line, pending(columns(topic))] : [line]);
      onChoose(topic);
    }}, line);
    return details;
  }
  const list = div('names'), box = el('input', {type: 'search', placeholder: 'Find a topic', ariaLabel: 'Find a topic', oninput: draw});
  function draw() {
    const found = topics.filter(topic => topic.toLowerCase().includes(box.value.trim().toLowerCase()));
    fill(list, found.length ? inSteps(found.length, NAMES_AT_ONCE, (from, to) => found.slice(from, to).map(entry)) : 'No topics');
  }
  topics.sort((a, b) => a.startsWith('_') - b.startsWith('_') || compare(a, b));
  if (topics.length) onChoose(topics[0]);
  draw();
  return [box, list];
}

export function sqlView(parameters, signal) {
  // The draft belongs to the address at which it was typed, and also appears at an address without SQL.
  const isDraft = !parameters.get('sql') || sessionStorage.draftAddress === location.hash;
  const editor = new Editor(isDraft ? sessionStorage.draft ?? '' : visible(parameters.get('sql')), {onChange: saveDraft, onRun: run});
  const examples = select([['', 'Examples'], ...[...EXAMPLES.keys()].map(title => [title, title])]);
  const output = div('', message('Every topic is a table, and the fields of its JSON values are columns. A query that ends with ',
    el('code', {}, 'EMIT CHANGES'), ' goes on as records arrive.'));
  let running = null, current = null, exampleTopic = 'orders';

  function saveDraft() {
    if (editor.text.length <= SAVED_LENGTH_MAX) Object.assign(sessionStorage, {draft: editor.text, draftAddress: location.hash});
  }

  async function run() {
    const {text} = editor, task = new Task(signal), results = [], place = div('');
    if (!text.trim()) return;
    running?.stop();
    running = task;
    if (text.length <= SAVED_LENGTH_MAX) pushAddress({sql: text});
    saveDraft();
    editor.clearMark();
    fill(output, task.status, task.messages, place);
    function begin(header) {
      if (results.length === RESULTS_MAX) throw new Error(`The page shows at most ${RESULTS_MAX} results. Run fewer statements at once.`);
      current = new Result(header, task, current?.view);
      results.push(current);
      place.append(current.element);
    }
    const row = (values, change) => current.add(values, change);
    const error = await task.run(runSql(text, {...task.output, begin, row}, task.signal), () => {
      for (const result of results) result.draw();
      return results.at(-1)?.summary;
    });
    if (error?.place && editor.text === text) editor.mark(...error.place);
  }

  examples.ariaLabel = 'Examples';
  examples.onchange = () => {
    editor.replace(EXAMPLES.get(examples.value)(exampleTopic));
    examples.value = '';
  };
  const actions = div('actions', button('Run', run, 'primary'), span('soft wide', 'Ctrl-Enter'), examples);
  return div('workbench',
    div('', div('card query', editor.element, actions), output),
    el('aside', {className: 'card', ariaLabel: 'Topics and columns'}, pending(catalog(editor, topic => exampleTopic = topic, signal))));
}
