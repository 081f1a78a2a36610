// Numbers, times and bytes as people read them, and names and values as SQL reads them. All times are in UTC, as they are in SQL.

export const whole = n => Number.isFinite(n) ? n.toLocaleString('en-US') : '–';
export const many = (n, one, more = `${one}s`) => `${whole(n)} ${n === 1 ? one : more}`;
export const sum = numbers => numbers.reduce((a, b) => a + b, 0);
export const compare = (a, b) => a < b ? -1 : a > b ? 1 : 0;
export const shorten = (text, length) => text.length > length ? `${text.slice(0, length - 1)}…` : text;
export const size = n => n < 1000 ? `${n} B` : n < 1e6 ? `${(n / 1e3).toFixed(1)} KB` : `${(n / 1e6).toFixed(1)} MB`;

export const isDate = ms => ms >= 0 && ms < Date.UTC(10000);

// Returns a text such as 2026-12-28 10:15:02.123. A number that is no date stays a number.
export const time = ms => isDate(ms) ? new Date(Number(ms)).toISOString().slice(0, -1).replace('T', ' ') : `${ms}`;

// Replaces each character that is invisible or reorders its neighbors by its number, so that no text can pass for another.
// Tabs and line feeds stay, and so do the joiners that emoji and some scripts need.
export const visible = text => text.replace(/(?![\t\n\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
  c => `‹U+${c.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')}›`);

// ---- bytes ----

export const toHex = (bytes, separator = '') => Array.from(bytes, byte => byte.toString(16).padStart(2, '0')).join(separator);
export const fromHex = hex => new Uint8Array(hex.length / 2).map((_, i) => parseInt(hex.slice(2 * i, 2 * i + 2), 16));
export const fromBase64 = text => Uint8Array.from(atob(text), c => c.charCodeAt(0));
export const toBytes = text => new TextEncoder().encode(text);

// Returns null unless the bytes are UTF-8. With `isCut`, they may end inside a character.
function fromUtf8(bytes, isCut) {
  try {
    return new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(bytes, {stream: isCut});
  } catch {
    return null;
  }
}

// Also returns null if there are binary control characters.
export const toText = (bytes, isCut = false) => bytes.some(byte => byte < 9) ? null : fromUtf8(bytes, isCut);

// Returns what stands for the bytes in JSON: null, a string, or else {hex}.
export const toJsonValue = bytes => bytes && (fromUtf8(bytes, false) ?? {hex: toHex(bytes)});

// ---- SQL ----

export const sqlName = name => `\`${name.replaceAll('`', '``')}\``;
export const sqlBytes = bytes => bytes ? `TO_BYTES('${toHex(bytes)}', 'hex')` : 'CAST(NULL AS BYTES)';
export const sqlText = text => text.includes('\0') ? `FROM_BYTES(${sqlBytes(toBytes(text))}, 'utf8')` : `'${text.replaceAll("'", "''")}'`;

// All records of a topic, even if it is compacted, or if a stream or a table has its name.
export const sqlRecords = topic => `RECORDS(${sqlText(topic)})`;

// Returns ARRAY for ARRAY<STRING>, and DECIMAL for DECIMAL(4, 2).
export const typeKind = type => type.match(/\w*/)[0];
