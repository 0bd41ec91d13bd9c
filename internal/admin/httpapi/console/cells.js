// Turns rows of JSON into typed columns.

import { h } from './dom.js';

const mostColumns = 40;
const mostOfCell = 200; // characters

export const isRecord = (value) => value !== null && typeof value === 'object' && !Array.isArray(value) && !JSON.isRawJSON?.(value);

const timeForm = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

function typeOf(value) {
  if (typeof value === 'number' || JSON.isRawJSON?.(value)) return 'number';
  if (typeof value === 'string') return timeForm.test(value) ? 'time' : 'text';
  if (typeof value === 'boolean') return 'boolean';
  return Array.isArray(value) ? 'list' : 'object';
}

// columnsOf returns the columns of some values, {name, type, of}, and how many more there are. Values that are not all records have one column.
export function columnsOf(values) {
  const names = values.every(isRecord) ? [...new Set(values.flatMap(Object.keys))] : [];
  const columns = names.length === 0 ? [{ name: 'Value', of: (value) => value }]
    : names.slice(0, mostColumns).map((name) => ({ name, of: (value) => (Object.hasOwn(value, name) ? value[name] : undefined) }));
  for (const column of columns) {
    const types = [...new Set(values.map(column.of).filter((value) => value != null).map(typeOf))].sort().join();
    column.type = types === 'text,time' ? 'text' : types.includes(',') ? 'mixed' : types;
  }
  return { columns, more: Math.max(0, names.length - mostColumns) };
}

export const shortened = (text, most = mostOfCell) => (text.length > most ? `${text.slice(0, most).replace(/\p{Cs}$/u, '')} …` : text);

// asJSON is JSON.stringify, but it escapes all characters that are invisible or that reorder text, and keeps the sign of zero.
export const asJSON = (value) => (Object.is(value, -0) ? '-0' : JSON.stringify(value))
  .replace(/[\p{Cc}\p{Zl}\p{Zp}\u200b\u200e\u200f\u202a-\u202e\u2060-\u2069\ufeff]/gu, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`);

// isPlain reports whether a text can be read without quotes: nothing in it needs an escape, and it has no space at its ends.
const isPlain = (text) => text.trim() === text && asJSON(text.replace(/["\\]/g, '')).indexOf('\\') < 0;

// cell shows a value in a column of a type. Where the type does not say what a value is, it is shown as JSON.
export function cell(value, type) {
  if (value === undefined) return '';
  if (value === null || value === '') return h('span', { class: 'quiet absent' }, value === null ? 'null' : 'empty');
  if (type === 'text' && isPlain(value)) return h('bdi', {}, shortened(value));
  if (type === 'time') return h('time', { datetime: value }, value);
  const text = shortened(asJSON(value));
  return type === 'number' || type === 'boolean' ? text : h('code', {}, text);
}
