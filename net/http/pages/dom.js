// Builds the elements that the status page and `weir ui` share.
//
// Always: 1. A string becomes a text node, after visible(). Nothing in the page parses HTML.
//         2. Every link in the page comes from link(), and so leads to a view of this page.
import {visible} from './format.js';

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

// ---- updates ----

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

// Changes only what differs, so that a selection, the focus and a click survive each update. Event handlers aren't copied.
export function patch(parent, ...content) {
  const children = nodes(content).map(child => child instanceof Node ? child : new Text(child));
  children.forEach((wanted, i) => {
    const old = parent.childNodes[i];
    if (!old) return parent.append(wanted);
    if (old.nodeName !== wanted.nodeName) return old.replaceWith(wanted);
    if (old.nodeType === Node.TEXT_NODE) return old.data === wanted.data || (old.data = wanted.data);
    for (const name of old.getAttributeNames())
      if (name !== 'open' && !wanted.hasAttribute(name)) old.removeAttribute(name);
    for (const {name, value} of wanted.attributes)
      if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    patch(old, [...wanted.childNodes]);
  });
  while (parent.childNodes.length > children.length) parent.lastChild.remove();
}

// ---- links ----

export const address = parameters => `#${new URLSearchParams(parameters)}`;
export const link = (parameters, ...children) => el('a', {href: address(parameters)}, children);
export const topicLink = topic => link({topic}, topic);
export const groupLink = group => link({group}, group || '(no name)');

// ---- parts of a view ----

export const heading = (parent, name, ...children) => div('heading', parent && el('nav', {}, parent), el('h2', {}, el('b', {}, name), children));
export const section = (title, note, ...children) => el('section', {}, el('h2', {}, title, span('', note)), children);
export const message = (...children) => el('p', {className: 'card message'}, children);
export const button = (title, onclick, className = '') => el('button', {type: 'button', className, onclick}, title);

// `figure` is a text, or [number, unit]. A graph may stand below it.
export function tile(title, figure, graph) {
  const [number, unit] = [figure].flat();
  return div('', el('small', {}, title), el('strong', {}, number, unit && el('i', {}, unit)), graph);
}
export const tiles = figures => div('tiles', figures.map(([title, figure]) => tile(title, figure)));

// weir's messages put commands between backticks, which become code here. Other backticks stay, because SQL quotes names with them.
export const withCode = text => text.split(/`((?:weir|journalctl) [^`]*)`/).map((part, i) => i % 2 ? el('code', {}, part) : part);
