// The elements that only `weir ui` has: tabs, messages about requests, forms and dialogs. The rules of dom.js hold here too.
import {address, button, div, el, fill, link, nodes, span, withCode} from './shared/dom.js';
import {time} from './shared/format.js';

const HOUR_MS = 3600 * 1000, DOWNLOAD_START_MS = 60 * 1000;

// ---- links ----

export const tabLink = (parameters, title, isCurrent) => Object.assign(link(parameters, title), {ariaCurrent: isCurrent ? 'page' : null});
export const tabs = (label, links) => el('nav', {className: 'tabs', ariaLabel: label}, links);
export const userLink = user => link({user}, user || '(no name)');

// Opens the present view again, with these parameters changed. null removes a parameter.
export function changeAddress(changes) {
  const all = {...Object.fromEntries(new URLSearchParams(location.hash.slice(1))), ...changes};
  location.hash = address(Object.entries(all).filter(([, value]) => value !== null));
}

// Records the state of the view in the address, as a step for the back button.
export function pushAddress(parameters) {
  if (address(parameters) !== location.hash) history.pushState(null, '', address(parameters));
}

// Lets the browser save a file. Its type keeps the browser from showing it as a page.
export function download(name, parts) {
  const href = URL.createObjectURL(new Blob(parts, {type: 'application/octet-stream'}));
  el('a', {href, download: name}).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_START_MS);
}

// ---- messages ----

export const loading = () => el('p', {className: 'card message loading', role: 'status'}, 'Loading…');

const banner = (kind, role, mark, children) =>
  el('div', {className: `problem banner ${kind}`, role}, el('span', {className: 'mark', ariaHidden: true}, mark),
    div('', nodes([children]).map(child => child instanceof Node ? child : withCode(child))));
export const notice = (...children) => banner('note', 'status', 'i', children);
export const warning = text => banner('', 'status', '!', text);

// A request that the page itself has ended is no failure.
export const failure = error => error.name !== 'AbortError' && banner('bad', 'alert', '!', error.message);

// Returns an element that shows the result of `promise`, or its error, when that arrives.
export function pending(promise) {
  const place = div('', loading());
  promise.catch(failure).then(content => fill(place, content));
  return place;
}

// ---- controls ----

export const submitButton = title => el('button', {className: 'primary'}, title);
export const integerInput = (value, min = 0) =>
  el('input', {type: 'number', required: true, min, max: Number.MAX_SAFE_INTEGER, value: value ?? 0});
export const timeInput = value =>
  el('input', {type: 'datetime-local', required: true, step: 1, value: value ?? time(Date.now() - HOUR_MS).slice(0, 16)});

// A field is hidden while its control is disabled.
export const field = (title, control, className = '') => el('label', {className: `field ${className}`}, span('', title), control);

// An option is [value, title].
export function select(options, chosen) {
  const menu = el('select', {}, options.map(([value, title]) => el('option', {value}, title)));
  menu.selectedIndex = Math.max(0, options.findIndex(([value]) => value === chosen));
  return menu;
}

export function form(className, submit, ...children) {
  return el('form', {className, onsubmit: event => {
    event.preventDefault();
    submit();
  }}, children);
}

// Returns a form whose button runs act(), once at a time. It shows the elements that act() returns, or its error.
export function actionForm(title, act, ...children) {
  const submit = submitButton(title), outcome = div('messages');
  return form('', async () => {
    submit.disabled = true;
    fill(outcome);
    fill(outcome, await act().catch(failure));
    submit.disabled = false;
  }, children, outcome, div('actions', submit));
}

// Returns a row of buttons of which one is pressed.
export function toggle(titles, chosen, choose) {
  const press = title => buttons.forEach((b, i) => b.ariaPressed = titles[i] === title);
  const buttons = titles.map(title => button(title, () => {
    press(title);
    choose(title);
  }));
  press(chosen);
  return div('toggle', buttons);
}

export function openDialog(title, ...children) {
  const dialog = el('dialog', {className: 'card', ariaLabel: title, onclose: () => dialog.remove()},
    el('h2', {}, title, button('Close', () => dialog.close(), 'small last')), children);
  document.querySelector('main').append(dialog);
  dialog.showModal();
  dialog.querySelector('input, select')?.focus();
  return dialog;
}

// ---- long lists ----

// Shows the first `step` of `count` items, and a button for more. draw(from, to) returns the elements of some items.
export function inSteps(count, step, draw) {
  let shown = 0;
  const more = button('Show more', showNext, 'small'), list = div('', more);
  function showNext() {
    more.before(...nodes([draw(shown, Math.min(shown + step, count))]));
    shown += step;
    if (shown >= count) more.remove();
  }
  showNext();
  return list;
}
