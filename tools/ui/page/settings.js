// The settings of a topic, and the dialog that changes one.
import {call, server, waitForBrokers} from './api.js';
import {Table, actionForm, button, div, el, field, openDialog, select, tag} from './dom.js';
import {compare} from './format.js';

const isOwn = setting => setting.source === 'DYNAMIC_TOPIC_CONFIG';

// reload() shows and returns the current settings.
function openSettingDialog(topic, old, reload) {
  const value = el('input', {value: old.value ?? '', spellcheck: false}), source = select([['topic', 'This topic'], ['', 'The default']]);
  const hasChanged = setting => setting.name === old.name && (setting.value !== old.value || setting.source !== old.source);

  async function change() {
    await call('alter-configs', {topic, ...source.value ? {'add-config': `${old.name}=[${value.value}]`} : {'delete-config': old.name}});
    await waitForBrokers(async () => (await reload()).some(hasChanged));
    dialog.close();
  }

  source.disabled = !isOwn(old);
  source.onchange = () => value.disabled = !source.value;
  const dialog = openDialog(`Change ${old.name} of ${topic}`,
    actionForm('Change', change, div('pair', field('Value', value), field('Source', source))));
}

export async function settingsTab(topic, parameters, signal) {
  const changeButton = c =>
    Object.assign(button('Change', () => openSettingDialog(topic.name, c, reload), 'keyword'), {ariaLabel: `Change ${c.name}`});
  const list = new Table([
    ['Setting', 'wraps', c => c.name.split(/(?<=\.)/).map(word => [word, el('wbr')])],
    ['Value', 'wraps', c => c.sensitive ? '(secret)' : c.value],
    ['Source', 'quiet', c => isOwn(c) ? tag('', 'topic') : c.source === 'DEFAULT_CONFIG' ? 'default' : 'broker'],
    ...server.readOnly ? [] : [['', '', changeButton]],
  ]);

  async function reload() {
    const [{configs}] = await call('configs', {topic: topic.name}, signal);
    list.show(configs.sort((a, b) => isOwn(b) - isOwn(a) || compare(a.name, b.name)), 'The topic has no settings.');
    return configs;
  }

  await reload();
  return list.element;
}
