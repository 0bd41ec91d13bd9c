// Shows the changes that an object keeps in its history.

import { asJSON, isRecord, shortened } from './cells.js';
import { h } from './dom.js';
import { binaryKey, readableKey } from './keys.js';
import { command, quiet, segment, table } from './parts.js';
import { outcome, pageRows, request, section, seen } from './reads.js';
import { bytes, operand } from './words.js';

const mostOfValue = 2000; // characters

// readHistory shows the newest changes that match a form. Without a form, it adds the next older page.
export function readHistory(form) {
  if (form) read(Object.fromEntries(new FormData(form)), null);
  else read(seen.filter, seen.changes);
}

// read adds a page to the changes that are shown, if there are any.
function read(filter, shown) {
  const given = Object.entries({ ...filter, key_prefix: true, json_names: true, limit: pageRows, before: shown?.next }).filter(([, value]) => value);
  Object.assign(seen, { filter, older: shown });
  request('changes', `groups/${segment(seen.name)}/history?${new URLSearchParams(given)}`, (page) => {
    // What looks like a UUID or base64 may be stored as text or as bytes.
    const missed = page.changes.length === 0 && !shown && seen.filter === filter;
    if (missed && binaryKey(filter.key) !== filter.key) read({ ...filter, key: binaryKey(filter.key) }, null);
    return { ...page, changes: [...(shown?.changes ?? []), ...page.changes] };
  });
}

// readHistoryOfRow shows the changes of one row, and scrolls to them.
export function readHistoryOfRow(tableName, key) {
  const form = document.getElementById('history');
  for (const [name, value] of Object.entries({ table: tableName, key, operation: '' })) form.elements[name].value = value;
  readHistory(form);
  form.scrollIntoView({ block: 'center' });
}

// json shows one side of a change. Of a long value, it shows the part where the other side begins to differ.
function json(value, other) {
  const text = asJSON(value);
  if (other === undefined || text.length <= mostOfValue) return shortened(text, mostOfValue);
  const theirs = asJSON(other);
  let same = 0;
  while (same < text.length && text[same] === theirs[same]) same++;
  return shortened(same > 100 ? `… ${text.slice(same - 100).replace(/^\p{Cs}/u, '')}` : text, mostOfValue);
}

const differs = (a, b) => (a === undefined || b === undefined ? a !== b : asJSON(a) !== asJSON(b));

// fields shows what a change has done to a value: the fields that differ, each with its old and new value.
function fields(old, now) {
  const line = (name, was, is) => h('div', {}, name && [h('bdi', { class: 'quiet' }, name), ' '],
    was !== undefined && h('del', {}, json(was, is)), was !== undefined && is !== undefined && ' → ', is !== undefined && h('ins', {}, json(is, was)));
  const sides = [old, now].filter((value) => value !== undefined);
  if (!sides.every(isRecord)) return line('', old, now);
  const field = (value, name) => (value && Object.hasOwn(value, name) ? value[name] : undefined);
  const differing = [...new Set(sides.flatMap(Object.keys))].filter((name) => differs(field(old, name), field(now, name)));
  if (differing.length === 0) return sides.length === 2 && h('span', { class: 'quiet' }, 'no field differs');
  return differing.map((name) => line(name, field(old, name), field(now, name)));
}

export function historyPanel(g) {
  const page = seen.changes?.changes ? seen.changes : seen.older; // the newer changes stay while older ones load
  const filter = (name, label) => h('input', { name, 'data-key': name, 'aria-label': label, placeholder: label, autocomplete: 'off', spellcheck: 'false' });
  const row = (c, i) => ({
    key: String(i),
    cells: [h('time', { datetime: c.time }, c.time), c.operation ?? '', c.token ?? '', c.table, h('code', {}, shortened(readableKey(c.key ?? ''))), c.kind, fields(c.old, c.new)],
  });
  return section('History', command(`fleetctl history ${g.name === 'keep' ? '-- keep' : operand(g.name)}`),
    h('form', { id: 'history' }, filter('table', 'Table'), filter('key', 'Key, or its first parts'), filter('operation', 'Operation'), h('button', { type: 'submit', 'data-key': 'show' }, 'Show')),
    !seen.changes && quiet('The changes of this object, if its type keeps history.'),
    page && [
      quiet(page.since ? `The history begins at ${page.since}, because ${page.cause}.` : 'The history is as old as the object.', ` It has ${bytes(page.bytes)}.`),
      page.changes.length > 0 ? table(['Time', 'Operation', 'Token', 'Table', 'Key', 'Change', 'Fields'], page.changes.map(row), true) : quiet('No change matches.', seen.filter.key && ' Separate the parts of a key with commas, and put text in double quotes if it contains a comma.'),
    ],
    !seen.changes?.changes && outcome(seen.changes),
    seen.changes?.next && h('button', { type: 'button', id: 'read-older' }, 'Older changes'));
}
