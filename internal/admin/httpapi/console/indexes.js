// The list of global indexes, and the page of one, which looks up a key.

import { cell, columnsOf, shortened } from './cells.js';
import { h } from './dom.js';
import { readableKey } from './keys.js';
import { command, dot, facts, groupLink, panel, quiet, rowAddress, segment, table, tag } from './parts.js';
import { outcome, request, section, seen } from './reads.js';
import { shardType } from './shards.js';
import { bytes, clock, count, number, operand, span } from './words.js';

const question = '/v1/indexes';
const mostRows = 100;

const tones = { ready: 'ok', rebuilding: 'ok', duplicates: 'bad', interrupted: 'bad' };
const toneOf = (x) => tones[x.state] ?? 'warn';

const address = (type, query) => `#/index/${encodeURIComponent(type)}?${new URLSearchParams(query)}`;

const entries = (x) => (x.entries < 0 ? 'unknown' : number(x.entries));
const size = (x) => (x.bytes < 0 ? 'unknown' : bytes(x.bytes));
const lag = (x) => !x.unique && span(x.lag_seconds);

// notes says what an index is doing or waiting for.
const notes = (x) => [
  x.total > 0 && `${number(x.done)} of ${count(x.total, 'object')} done`,
  x.waits && (x.state === 'interrupted' ? x.waits : `waits for: ${x.waits}`),
  x.duplicates > 0 && `${count(x.duplicates, 'key')} in several rows`,
  x.entries < 0 && 'a shard does not answer',
  x.lacking?.length > 0 && `not in the build of ${shortened(x.lacking.join(', '))}`,
  x.differing?.length > 0 && `different in the build of ${shortened(x.differing.join(', '))}`,
].filter(Boolean).join('; ');

const listed = (x) => ({
  key: JSON.stringify([x.type, x.name]),
  cells: [
    [h('a', { class: 'name', href: address(x.type, { index: x.name }) }, x.name), x.unique && [' ', tag('unique')]],
    x.type, x.table || h('span', { class: 'quiet' }, 'states'), [tag(x.state, toneOf(x)), ` ${notes(x)}`],
    number(x.shards), entries(x), size(x), lag(x) || '–',
  ],
});

export const indexes = {
  questions: () => [question],
  show: (page, answer) => panel('Global indexes', answer(question), (all) => (all.length === 0
    ? quiet('The fleet has none. A global index finds rows or states across all objects of a type.')
    : table(['Index', 'Type', 'Table', 'State', '#Shards', '#Entries', '#Size', '#Lag'], all.map(listed), true)), command('fleetctl index ls')),
};

export const index = {
  questions: () => [question],
  show: (page, answer) => {
    const name = page.query.get('index') ?? '';
    const all = answer(question);
    if (!all?.answer) return panel('Global index', all, () => []);
    const x = all.answer.find((one) => one.type === page.thing && one.name === name);
    if (!x) return quiet(`The type ${page.thing} has no global index ${name}. `, h('a', { href: '#/indexes' }, 'List all'));
    if (seen.page !== page) lookUp(page);
    const shards = new URLSearchParams({ type: shardType, prefix: `${shardType}/${x.name}/` });
    return [
      h('section', { class: 'summary', 'data-key': 'summary' },
        h('h1', {}, dot(toneOf(x)), h('span', { class: 'name' }, x.name), ' ', tag(x.state, toneOf(x)), x.unique && [' ', tag('unique')]),
        facts([
          ['Type', h('a', { href: `#/groups?${new URLSearchParams({ type: x.type })}` }, x.type)], ['Table', x.table],
          ['Entries', entries(x)], ['Size', size(x)], ['Lag', lag(x)],
          ['Shards', h('a', { href: `#/groups?${shards}` }, number(x.shards))], ['Note', notes(x)],
        ])),
      lookupPanel(x, page.query.get('key')),
    ];
  },
};

// lookUp reads the rows with the key in the address, if it has one.
function lookUp(page) {
  Object.assign(seen, { page, hits: null });
  if (!page.query.has('key')) return;
  const query = new URLSearchParams({ index: page.query.get('index'), key: page.query.get('key'), limit: mostRows });
  request('hits', `indexes/${segment(page.thing)}/rows?${query}`, (hits) => hits);
}

// findKey puts the key of a form into the address, so that the result can be shared.
export function findKey(form) {
  const { page } = seen;
  const key = new FormData(form).get('key');
  if (key === page.query.get('key')) lookUp(page);
  else location.hash = address(page.thing, { index: page.query.get('index'), key });
}

function lookupPanel(x, key) {
  const { hits } = seen;
  const label = 'Key: text, or JSON';
  const words = [x.type, x.name, key].map((word) => operand(word ?? ''));
  const plain = words.map((word) => word.replace(/^-- /, ''));
  const line = `fleetctl index get ${words.some((word, i) => word !== plain[i]) ? '-- ' : ''}${plain.join(' ')}`;
  return section('Look up a key', key !== null && command(line),
    h('form', { id: 'find-key', 'data-key': `key ${key}` },
      h('input', { name: 'key', value: key, 'aria-label': label, placeholder: label, autocomplete: 'off', spellcheck: 'false' }),
      h('button', { type: 'submit' }, 'Find')),
    !hits?.rows ? outcome(hits) : [
      hits.rows.length > 0 ? grid(x, hits.rows) : quiet('No row has this key.'),
      quiet(hits.more && 'These are the first rows, and there may be more. ', `Read at ${clock(hits.at)}.`),
    ]);
}

function grid(x, rows) {
  const { columns, more } = columnsOf(rows.map((r) => r.value));
  const heading = (name, type) => h('th', { scope: 'col', class: type === 'number' && 'number' }, h('bdi', {}, name), h('span', { class: 'type' }, type));
  const row = (r) => h('tr', {},
    h('td', {}, groupLink(r.object)),
    Boolean(x.table) && h('td', {}, h('a', { href: rowAddress(r.object, { table: x.table, key: r.row_key }) }, h('code', {}, shortened(readableKey(r.row_key ?? ''))))),
    columns.map((c) => h('td', { class: c.type === 'number' && 'number' }, cell(c.of(r.value), c.type))));
  return [
    h('div', { class: 'scroll grid' }, h('table', {},
      h('thead', {}, h('tr', {}, heading('Object'), Boolean(x.table) && heading('Row'), columns.map((c) => heading(c.name, c.type)))),
      h('tbody', {}, rows.map(row)))),
    [...new Set(rows.map((r) => r.note).filter(Boolean))].map((note) => h('p', { class: 'note' }, `${note}.`)),
    more > 0 && quiet(`Open a row to see ${count(more, 'more field')}.`),
  ];
}
