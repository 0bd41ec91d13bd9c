// Shows the rows of a table or stream, and searches them by key or by index.

import { cell, columnsOf, shortened } from './cells.js';
import { h } from './dom.js';
import { binaryKey, readableKey } from './keys.js';
import { quiet, rowAddress, segment } from './parts.js';
import { changed, mostShown, outcome, pageRows, request, section, seen } from './reads.js';
import { clock, count, number } from './words.js';

// read shows a page. The trail of a search has the cursor of that page, after those of the pages before.
function read(search) {
  const { table, index, key, from, reverse, trail } = search;
  const after = trail.at(-1) ?? (from && cursorBefore(BigInt(from), reverse));
  const given = Object.entries({ table, index, key, reverse, limit: pageRows, after }).filter(([, value]) => value);
  Object.assign(seen, { search, opened: null });
  request('rows', `groups/${segment(seen.name)}/rows?${new URLSearchParams(given)}`, (page) => {
    search.about = page.tables[0];
    // What looks like a UUID or base64 may be stored as text or as bytes.
    const missed = page.rows.length === 0 && trail.length === 0 && seen.search === search;
    if (missed && binaryKey(key) !== key) read({ ...search, key: binaryKey(key), guessed: true });
    else if (search.linked && seen.search === search) reveal(page);
    return page;
  });
}

// reveal scrolls to the rows that a link has asked for. If there is only one, it shows all of it.
function reveal(page) {
  if (page.rows.length === 1) seen.opened = 0;
  setTimeout(() => document.querySelector('[aria-label=Rows]')?.scrollIntoView()); // after they are drawn
}

// show reads a page, and puts its search into the address, so that it can be shared.
function show(search) {
  const { table, index, typed, from, reverse } = search;
  const address = rowAddress(seen.name, { table, index, key: !from && typed, from, reverse });
  seen.page.query = new URLSearchParams(address.split('?')[1]);
  if (address !== location.hash) history.pushState(null, '', address);
  read({ ...search, linked: false });
}

// followAddress runs the search in the address of a page, once.
export function followAddress(page) {
  if (seen.page === page) return;
  Object.assign(seen, { page, search: null, rows: null });
  const [table, index, key, first, reverse] = ['table', 'index', 'key', 'from', 'reverse'].map((name) => page.query.get(name) ?? '');
  const from = /^\d+$/.test(first) && first;
  if (table) read({ table, form: ++opened, index, key, typed: from || key, from, reverse: reverse === 'true', trail: [], linked: true });
}

// cursorBefore returns the cursor of the page of a stream that begins with item n.
const cursorBefore = (n, reverse) => (reverse ? String(n + 1n) : n > 0n && String(n - 1n));

let opened = 0; // each click on a table gets an empty form

export const openTable = (table) => show({ table, form: ++opened, index: '', key: '', reverse: false, trail: [] });

export function searchRows(form) {
  const fields = new FormData(form);
  const from = seen.search.about?.stream && fields.get('key').match(/^\s*(\d+)(-\w+)?\s*$/)?.[1]; // a number or a position
  const typed = fields.get('key');
  show({ ...seen.search, index: fields.get('index') ?? '', key: from ? '' : typed, typed, from, guessed: false, trail: [] });
}

export function turnPage(to) {
  const { reverse, trail } = seen.search;
  if (to === 'reverse') show({ ...seen.search, reverse: !reverse, trail: [] });
  else if (to === 'back') show({ ...seen.search, trail: trail.slice(0, -1) });
  else if (seen.rows.next) show({ ...seen.search, trail: [...trail, seen.rows.next] });
}

// openRow shows or hides the whole row at a position of the page.
export function openRow(position) {
  seen.opened = seen.opened === position ? null : position;
  changed();
}

export function rowsPanel() {
  const { search, rows: page } = seen;
  if (!search) return false;
  const turn = (to, text, possible) => h('button', { type: 'button', 'data-turn': to, disabled: !possible }, text);
  const [up, down] = search.from ? ['Read newer', 'Read older'] : ['From the first', 'From the last'];
  const buttons = [turn('reverse', search.reverse ? up : down, true), turn('back', 'Back', search.trail.length > 0), turn('next', 'Next', page.next || page.waiting)];
  return section('Rows', buttons, searchForm(search),
    page.rows ? [
      page.rows.length > 0 ? grid(page.rows, search) : quiet(nothing(search)),
      quiet(`Page ${search.trail.length + 1} of ${search.table}, read at ${clock(page.at)} (log index ${number(page.index)}).`),
    ] : search.guessed && page.error?.includes('is no key of') ? quiet(nothing(search)) : outcome(page));
}

function nothing({ key, from, reverse, trail }) {
  if (trail.length > 0) return 'There are no more rows.';
  if (from) return `No item has this number or a ${reverse ? 'lower' : 'higher'} one.`;
  return key ? 'No row has this key.' : 'There are no rows.';
}

function searchForm({ form, about, index, typed }) {
  const label = about?.stream ? 'Number' : 'Key, or its first parts';
  return h('form', { id: 'find-rows', 'data-key': `search ${form}` },
    h('select', { name: 'index', 'aria-label': 'Search by' }, h('option', { value: '' }, about?.stream ? 'From number' : 'By key'),
      about?.indexes?.map((x) => h('option', { value: x.name, selected: x.name === index }, `By index ${x.name}`))),
    h('input', { name: 'key', value: typed, 'aria-label': label, placeholder: label, autocomplete: 'off', spellcheck: 'false' }),
    h('button', { type: 'submit' }, 'Find'));
}

function grid(rows, { table, index, about }) {
  const { columns, more } = columnsOf(rows.map((r) => r.value));
  const heading = (name, type) => h('th', { scope: 'col', class: type === 'number' && 'number' }, h('bdi', {}, name), h('span', { class: 'type' }, type));
  const link = (r) => rowAddress(seen.name, { table, [about.stream ? 'from' : 'key']: r.key });
  const own = [ // the columns that are no fields
    { name: about.stream ? 'Number' : 'Key', of: (r) => h('a', { href: link(r), title: 'Link to this row' }, h('code', {}, shortened(readableKey(r.key)))) },
    index && { name: `Index ${index}`, of: (r) => h('code', {}, shortened(readableKey(r.indexed))) },
    about.stream && { name: 'Appended', of: (r) => cell(r.time, 'time') },
  ].filter(Boolean);
  const row = (r, i) => [
    h('tr', { 'data-key': `row ${i}` },
      own.map((c) => h('td', {}, c.of(r))),
      columns.map((c) => h('td', { class: c.type === 'number' && 'number' }, cell(c.of(r.value), c.type))),
      h('td', { class: 'actions' }, r.note && h('span', { class: 'note', title: r.note }, 'Note '),
        h('button', { type: 'button', 'data-open': i, 'aria-expanded': String(seen.opened === i) }, 'JSON'),
        !about.stream && h('button', { type: 'button', 'data-changes': r.key, 'data-of': table }, 'History'))),
    seen.opened === i && h('tr', { 'data-key': 'opened', class: 'opened' }, h('td', { colspan: own.length + columns.length + 1 },
      r.note && h('p', { class: 'note' }, `${r.note}.`), h('pre', { tabindex: '0' }, shortened(JSON.stringify(r.value, null, 2), mostShown)))),
  ];
  return [
    h('div', { class: 'scroll grid' }, h('table', {},
      h('thead', {}, h('tr', {}, own.map((c) => heading(c.name)), columns.map((c) => heading(c.name, c.type)), h('th', { class: 'actions' }))),
      h('tbody', {}, rows.map(row)))),
    more > 0 && quiet(`The JSON of a row shows ${count(more, 'more field')}.`),
  ];
}
