// The SQL editor: a transparent <textarea> that lies on a colored copy of its text. Typing, undo and selection are the browser's own.
import {div, el} from './dom.js';
import {sqlName} from './format.js';

const COLORED_LENGTH_MAX = 20000;
const KEYWORDS = new Set(`ADD ALL ALTER AND AS ASC AUTOINCREMENT BETWEEN BY CASE CAST CHANGES CHECK COLLATE COMMIT CONSTRAINT CREATE CROSS
  CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP DEFAULT DEFERRABLE DELETE DESC DESCRIBE DISTINCT DROP ELSE EMIT END ESCAPE EXCEPT EXISTS FALSE
  FILTER FOREIGN FROM FULL GLOB GRACE GROUP HAVING IN INDEX INNER INSERT INTERSECT INTO IS ISNULL JOIN LEFT LIKE LIMIT NATURAL NOT NOTHING
  NOTNULL NULL ON OR ORDER OUTER OVER PERIOD PRIMARY RAISE REFERENCES RETURNING RIGHT SELECT SET SHOW STREAM STREAMS TABLE TABLES THEN TO
  TOPICS TRANSACTION TRUE UNION UNIQUE UPDATE USING VALUES WHEN WHERE WINDOW WITH`.split(/\s+/));
const TOKEN = /--.*|\/\*[^]*?(?:\*\/|$)|'[^']*'?|"[^"]*"?|\d[\w.]*|\w+|[^-/'"\w]+|[^]/g;

// Returns a name as a person would type it: in quotes only if it needs them.
export const typedName = name => /^[a-z_]\w*$/i.test(name) && !KEYWORDS.has(name.toUpperCase()) ? name : sqlName(name);

function tokenClass(token) {
  if (/^(--|\/\*)/.test(token)) return 'soft';
  if (token[0] === "'") return 'string';
  if (/^\d/.test(token)) return 'number';
  return KEYWORDS.has(token.toUpperCase()) ? 'keyword' : '';
}

// The copy must break its lines where the <textarea> does, so its text doesn't pass through visible().
function colored(text) {
  const tokens = text.length > COLORED_LENGTH_MAX ? [text] : text.match(TOKEN) ?? [];
  return tokens.map(token => el('span', {className: tokenClass(token), textContent: token}));
}

export class Editor {
  #copy = el('pre', {ariaHidden: true});
  #input = el('textarea', {ariaLabel: 'SQL', spellcheck: false, autocapitalize: 'off', placeholder: 'SELECT * FROM orders LIMIT 10'});
  element = div('editor', this.#copy, this.#input);

  constructor(text, {onChange, onRun}) {
    this.#input.value = text;
    this.#input.oninput = () => {
      this.clearMark();
      onChange();
    };
    this.#input.onkeydown = event => {
      if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      onRun();
    };
    this.clearMark();
  }

  get text() {
    return this.#input.value;
  }

  // Replaces the selection. Only execCommand() does that in a way that the user can undo.
  insert(text) {
    this.#input.focus();
    document.execCommand('insertText', false, text);
  }

  replace(text) {
    this.#input.select();
    this.insert(text);
  }

  // Underlines the place of an error, and moves the cursor there.
  mark(start, end) {
    const {text} = this, mark = el('mark', {textContent: text.slice(start, end)});
    this.#copy.replaceChildren(...colored(text.slice(0, start)), mark, ...colored(text.slice(end)), '\n');
    this.#input.focus();
    this.#input.setSelectionRange(start, start);
  }

  clearMark() {
    this.#copy.replaceChildren(...colored(this.text), '\n');
  }
}
