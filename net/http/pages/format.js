// Numbers, times and names as people read them. All times are in UTC, as they are in SQL.

export const whole = n => Number.isFinite(n) ? n.toLocaleString('en-US') : '–';
export const many = (n, one, more = `${one}s`) => `${whole(n)} ${n === 1 ? one : more}`;
export const sum = numbers => numbers.reduce((a, b) => a + b, 0);
export const compare = (a, b) => a < b ? -1 : a > b ? 1 : 0;
export const shorten = (text, length) => text.length > length ? `${text.slice(0, length - 1)}…` : text;
export const capital = words => words.charAt(0).toUpperCase() + words.slice(1);
export const listed = v => v.length < 2 ? v.join('') : `${v.slice(0, -1).join(', ')} and ${v.at(-1)}`;

// Returns [number, unit], such as ['1.5', 'KB'].
function scaled(x, units) {
  let i = 0;
  for (; x >= 999.5 && i < units.length - 1; i++) x /= 1000;
  return [x >= 100 || x === Math.round(x) ? Math.round(x).toString() : x.toFixed(x < 1 ? 2 : 1), units[i]];
}
export const inBytes = x => scaled(x, ['B', 'KB', 'MB', 'GB', 'TB', 'PB']);
export const inThousands = x => scaled(x, ['', 'k', 'M', 'G']);

// Like whole(), these two show a dash for an unknown number.
export const size = x => Number.isFinite(x) ? inBytes(x).join(' ') : '–';
export const rate = (x, scale = inBytes) => !Number.isFinite(x) ? '–' : x === 0 ? '0' : `${scale(x).join(' ').trim()}/s`;

export function duration(ms) {
  const s = Math.max(0, Math.round(ms / 1000));
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  if (s < 172800) return `${Math.floor(s / 3600)} h ${Math.floor(s % 3600 / 60)} min`;
  return `${Math.floor(s / 86400)} days`;
}

export const isDate = ms => ms >= 0 && ms < Date.UTC(10000);

// Returns a text such as 2026-12-28 10:15:02.123. A number that is no date stays a number.
export const time = ms => isDate(ms) ? new Date(Number(ms)).toISOString().slice(0, -1).replace('T', ' ') : `${ms}`;

// Replaces each character that is invisible or reorders its neighbors by its number, so that no text can pass for another.
// Tabs and line feeds stay, and so do the joiners that emoji and some scripts need.
export const visible = text => text.replace(/(?![\t\n\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
  c => `‹U+${c.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')}›`);

// A lag is only a lower bound while some partition can't be measured. The lower bound 0 says nothing.
export function lagText({lag, isLowerBound}, show = whole) {
  if (!isLowerBound) return show(lag);
  return lag > 0 ? `≥ ${show(lag)}` : '–';
}
