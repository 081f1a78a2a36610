// Builds the elements that all views share.
//
// Always: 1. A string becomes a text node, after visible(). Nothing in the page parses HTML.
//         2. Every link in the page comes from link(), and so leads to a view of this page.
import {compare, time, visible, whole} from './format.js';

const ROWS_AT_ONCE = 100, HOUR_MS = 3600 * 1000, DOWNLOAD_START_MS = 60 * 1000;

// Children may be nested in arrays. null, undefined and false stand for no child.
export const nodes = children => children.flat(Infinity).filter(child => (child ?? false) !== false)
  .map(child => child instanceof Node ? child : visible(`${child}`));

export function fill(parent, ...children) {
  parent.replaceChildren(...nodes(children));
  return parent;
}

export const el = (tag, properties, ...children) => Object.assign(fill(document.createElement(tag), children), properties);
export const div = (className, ...children) => el('div', {className}, children);
export const span = (className, ...children) => el('span', {className}, children);
export const tag = (kind, words) => span(`tag ${kind}`, words);

// ---- links ----

export const address = parameters => `#${new URLSearchParams(parameters)}`;
export const link = (parameters, ...children) => el('a', {href: address(parameters)}, children);
export const topicLink = topic => link({topic}, topic);
export const groupLink = group => link({group}, group || '(no name)');
export const tabLink = (parameters, title, isCurrent) => Object.assign(link(parameters, title), {ariaCurrent: isCurrent ? 'page' : null});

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

// ---- parts of a view ----

export const heading = (parent, name, ...children) => div('heading', el('nav', {}, parent), el('h2', {}, el('b', {}, name), children));
export const section = (title, note, ...children) => el('section', {}, el('h2', {}, title, span('', note)), children);
export const message = (...children) => el('p', {className: 'card message'}, children);
export const loading = () => el('p', {className: 'card message loading', role: 'status'}, 'Loading…');
export const tiles = figures => div('tiles', figures.map(([name, figure]) => div('', el('small', {}, name), el('strong', {}, figure))));

const banner = (kind, role, mark, children) =>
  el('div', {className: `problem ${kind}`, role}, el('span', {className: 'mark', ariaHidden: true}, mark), div('', children));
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

export const button = (title, onclick, className = '') => el('button', {type: 'button', className, onclick}, title);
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

// A column is [heading, class, function from a row to its cell, function from a row to its sort key]; the last one is optional.
// The class `wide` hides a column on a phone. A row object that is shown again keeps its element, and with it the focus.
export class Table {
  #columns;
  #rows = [];
  #empty;
  #limit = ROWS_AT_ONCE;
  #order = null; // {key, sign}
  #elements = new WeakMap(); // row -> its <tr>
  #head;
  #body = el('tbody');
  #footer = div('more');

  constructor(columns, className = '') {
    this.#columns = columns;
    this.#head = columns.map(([title, className, , key], i) => el('th', {className}, key ? button(title, () => this.#sortBy(i)) : title));
    this.element = div(className, div('scroll', el('table', {}, el('thead', {}, el('tr', {}, this.#head)), this.#body)), this.#footer);
  }

  show(rows, empty) {
    this.#rows = rows;
    this.#empty = empty;
    this.#draw();
    return this.element;
  }

  #sortBy(i) {
    const key = this.#columns[i][3], sign = this.#order?.key === key ? -this.#order.sign : i ? -1 : 1;
    this.#order = {key, sign};
    this.#head.forEach((th, j) => th.ariaSort = j !== i ? null : sign > 0 ? 'ascending' : 'descending');
    this.#draw();
  }

  #rowElement(row) {
    if (!this.#elements.has(row))
      this.#elements.set(row, el('tr', {}, this.#columns.map(([, className, cell]) => el('td', {className}, cell(row)))));
    return this.#elements.get(row);
  }

  #draw() {
    const {key, sign} = this.#order ?? {};
    const rows = key ? this.#rows.toSorted((a, b) => sign * compare(key(a), key(b))) : this.#rows;
    const none = el('tr', {}, el('td', {className: 'none', colSpan: this.#columns.length}, this.#empty));
    arrange(this.#body, rows.length ? rows.slice(0, this.#limit).map(row => this.#rowElement(row)) : [none]);
    this.#footer.hidden = rows.length <= this.#limit;
    arrange(this.#footer, [span('', `${whole(this.#limit)} of ${whole(rows.length)} are shown`), this.#more]);
  }

  #more = button('Show more', () => {
    this.#limit *= 2;
    this.#draw();
  });
}

export const table = (columns, rows, empty) => new Table(columns).show(rows, empty);

// Like fill(), but leaves the elements alone that stay, so that a selection, the focus and a click survive.
export function arrange(parent, elements) {
  const wanted = new Set(elements);
  for (const old of [...parent.children]) if (!wanted.has(old)) old.remove();
  let next = parent.firstChild;
  for (const element of elements) {
    if (element === next) next = next.nextSibling;
    else parent.insertBefore(element, next);
  }
}

// Returns a section that lists topics or groups, with a box that filters them by `name`. The address keeps the filter.
export function filteredList(noun, filter, columns, rows, action) {
  const list = new Table(columns), count = span('');
  const box = el('input', {type: 'search', value: filter, placeholder: `Find a ${noun}`, ariaLabel: `Find a ${noun}`, oninput: () => {
    history.replaceState(null, '', address({[`${noun}s`]: box.value}));
    draw();
  }});
  function draw() {
    const wanted = box.value.trim().toLowerCase(), found = rows.filter(row => row.name.toLowerCase().includes(wanted));
    fill(count, wanted && `${whole(found.length)} of `, whole(rows.length));
    list.show(found, rows.length ? `No ${noun} has such a name.` : `The cluster has no ${noun}s that you may see.`);
  }
  draw();
  return el('section', {}, div('heading', el('h2', {}, el('b', {className: 'capital'}, `${noun}s`), count, box, action)), list.element);
}
