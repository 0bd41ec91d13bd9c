// Shows the state, the rows and the history of a group, and runs its queries. These wake the group and need a right of their own, so they wait for a click.

import { h } from './dom.js';
import { command, quiet, segment, table, tag } from './parts.js';
import { bytes, clock, count, now, number, operand, since } from './words.js';

const mostShown = 200_000; // characters of JSON; more would slow the page down
const pageRows = 20;
const mostOfRow = 2000; // characters
const patience = 20_000; // milliseconds; the node gives up after 15 s

let session = null; // {token, changed}, see connect
let seen = {}; // of the open group: {name, types, state, query, result, tables, paging, rows, filter, changes, older}

// connect says where the token is, and what to call when there is more to show.
export function connect(token, changed) {
  session = { token, changed };
}

// forget drops what was read, when another page opens or another token is given.
export function forget() {
  seen = {};
}

// request sets seen[key] to {waiting}, and then to {at} with {error} or with what take makes of the answer.
async function request(key, path, take, body) {
  const into = seen;
  const waiting = { waiting: true };
  into[key] = waiting;
  const headers = { 'Content-Type': 'application/json', ...(session.token() && { Authorization: `Bearer ${session.token()}` }) };
  let outcome;
  try {
    const response = await fetch(new URL(`../v1/${path}`, import.meta.url), { method: body === undefined ? 'GET' : 'POST', body, headers, signal: AbortSignal.timeout(patience) });
    const answer = JSON.parse(await response.text(), exact);
    outcome = response.ok ? take(answer) : { error: answer.remedy ? `${answer.error} — ${answer.remedy}` : answer.error };
  } catch {
    outcome = { error: 'The node did not answer.' };
  }
  if (into[key] !== waiting) return; // a later request has replaced it
  into[key] = { ...outcome, at: now() };
  session.changed();
}

// exact keeps the digits of integers that a number of JavaScript would round, in browsers that can.
const exact = (_, value, context) => (Number.isInteger(value) && !Number.isSafeInteger(value) && JSON.rawJSON ? JSON.rawJSON(context.source) : value);

function formatted(value) {
  const text = JSON.stringify(value, null, 2);
  return { text: text.slice(0, mostShown), cut: text.length > mostShown };
}

export function readState() {
  request('state', `groups/${segment(seen.name)}/state`, ({ state, ...about }) => ({ ...about, ...formatted(state) }));
  session.changed();
}

export function chooseQuery(name) {
  Object.assign(seen, { query: name, result: null });
  session.changed();
}

export function runQuery(form) {
  const fields = new FormData(form);
  request('result', `groups/${segment(seen.name)}/query/${segment(fields.get('query'))}`, formatted, fields.get('argument') ?? '');
  session.changed();
}

export function readTables() {
  request('tables', `groups/${segment(seen.name)}/rows`, ({ tables }) => ({ all: tables }));
  session.changed();
}

// readRows shows a page. trail has the key behind which it begins, after those of the pages before.
function readRows(name, reverse, trail) {
  seen.paging = { name, reverse, trail };
  const query = new URLSearchParams({ table: name, reverse, limit: pageRows, ...(trail.length > 0 && { after: trail.at(-1) }) });
  request('rows', `groups/${segment(seen.name)}/rows?${query}`, (page) => ({ ...page, rows: page.rows.map((r) => ({ ...r, value: shortened(JSON.stringify(r.value)) })) }));
  session.changed();
}

const shortened = (text) => (text.length > mostOfRow ? `${text.slice(0, mostOfRow)} …` : text);

export const openTable = (name) => readRows(name, false, []);

export function turnPage(to) {
  const { name, reverse, trail } = seen.paging;
  if (to === 'reverse') readRows(name, !reverse, []);
  else if (to === 'back') readRows(name, reverse, trail.slice(0, -1));
  else if (seen.rows.next) readRows(name, reverse, [...trail, seen.rows.next]);
}

// readHistory shows the newest changes that match a form. Without a form, it adds the next older page.
export function readHistory(form) {
  const shown = form ? null : seen.changes;
  if (form) seen.filter = [...new FormData(form)].filter(([, value]) => value !== '');
  const query = new URLSearchParams([...seen.filter, ['limit', pageRows], ...(shown ? [['before', shown.next]] : [])]);
  seen.older = shown;
  request('changes', `groups/${segment(seen.name)}/history?${query}`, (page) => ({ ...page, changes: [...(shown?.changes ?? []), ...page.changes] }));
  session.changed();
}

// inside returns the panels for a group.
export function inside(g) {
  if (['catalog', '.', '..'].includes(g.name)) return false; // a browser removes . and .. from a path
  seen.name = g.name;
  if (!seen.types || seen.types.error && now() - seen.types.at > 5000) request('types', 'types', (all) => ({ all }));
  return [h('div', { class: 'columns', 'data-key': 'inside' }, statePanel(g), queryPanel(g)), tablesPanel(g), rowsPanel(), historyPanel(g)];
}

const section = (title, aside, ...body) => h('section', { class: 'panel inside', 'data-key': title, 'aria-label': title },
  h('div', { class: 'head' }, h('h2', {}, title), h('div', { class: 'aside' }, aside)), body);

// outcome shows what a request has brought. about returns the lines above its JSON.
function outcome(o, about) {
  if (!o) return false;
  if (o.waiting) return quiet('Loading …');
  if (o.error) return h('p', { class: 'failed', role: 'alert' }, o.error);
  return [about(o), h('pre', { tabindex: '0' }, o.text), o.cut && quiet(`These are the first ${number(mostShown)} characters. fleetctl prints all.`)];
}

function statePanel(g) {
  const read = h('button', { type: 'button', id: 'read-state' }, seen.state?.text ? 'Read again' : 'Show');
  return section('State', [command(`fleetctl group state ${operand(g.name)}`), read],
    outcome(seen.state, (s) => [
      quiet(s.unused ? 'That of a new group' : `At index ${number(s.index)}`, `, ${bytes(s.bytes)}, read at ${clock(s.at)}.`),
      s.unknown_fields && h('p', { class: 'note' }, `The build of this node lacks these stored fields: ${s.unknown_fields.join(', ')}.`),
      s.note && h('p', { class: 'note' }, `${s.note}.`),
    ]) || quiet('What the group stores, as JSON.'));
}

function queryPanel(g) {
  if (!seen.types.all) return section('Query', false, outcome(seen.types));
  const type = seen.types.all.find((t) => t.name === g.type);
  const queries = type?.operations.filter((o) => o.query) ?? [];
  if (queries.length === 0) return section('Query', false, quiet(type ? 'The type has no queries in JSON.' : 'This node lacks the type: open the console of one that has it.'));
  const chosen = queries.find((o) => o.name === seen.query) ?? queries[0];
  const takes = chosen.argument !== 'none';
  return section('Query', false,
    h('form', { id: 'query' },
      h('select', { name: 'query', 'aria-label': 'Query' }, queries.map((o) => h('option', { value: o.name, selected: o === chosen }, o.name))),
      takes && h('input', { name: 'argument', 'data-key': `argument of ${chosen.name}`, 'aria-label': 'Argument as JSON', placeholder: 'Argument as JSON', autocomplete: 'off', spellcheck: 'false' }),
      h('button', { type: 'submit', 'data-key': 'run' }, 'Run')),
    takes && quiet('Takes ', h('code', {}, chosen.argument)),
    outcome(seen.result, (r) => quiet(`Answered at ${clock(r.at)}.`)));
}

// tablesPanel shows the tables in the group's status. A click adds what only those may see who may see states, and loads a group that is on disk only.
function tablesPanel(g) {
  const all = g.pending?.tables ?? seen.tables?.all;
  if (!all && !seen.tables && !g.unloaded) return false;
  const read = h('button', { type: 'button', id: 'read-tables' }, all ? 'Show errors and duplicates' : 'Show');
  const row = (t) => ({
    key: t.name,
    cells: [
      h('button', { type: 'button', 'data-table': t.name }, t.name), t.stream ? 'stream' : 'table', number(t.rows), bytes(t.bytes),
      tableParts(t, seen.tables?.all?.find((one) => one.name === t.name)),
    ],
  });
  return section('Tables', [command(`fleetctl group rows ${operand(g.name)}`), read],
    !seen.tables?.all && outcome(seen.tables),
    all?.length > 0 ? table(['Name', 'Kind', '#Rows', '#Size', 'Indexes and consumers'], all.map(row), true) : quiet(all ? 'The group has none.' : 'The group is on disk only.'));
}

const lacking = (part) => part.unknown && [' ', tag("not in the leader's build", 'warn')];

function tableParts(t, details) {
  const index = (x) => {
    const key = details?.indexes?.find((one) => one.name === x.name)?.duplicate;
    return h('div', {}, `${x.unique ? 'unique ' : ''}index ${x.name} `, !x.built && tag('not built', 'warn'),
      x.duplicates > 0 && [tag(count(x.duplicates, 'duplicate'), 'warn'), key && ` the first at ${key}`], lacking(x));
  };
  const consumer = (c) => h('div', {}, `consumer ${c.name}: `, c.lag > 0 ? `${count(c.lag, 'item')} behind` : 'up to date', c.since && `, for ${since(c.since)}`, lacking(c));
  return [lacking(t), t.indexes?.map(index), t.consumers?.map(consumer), details?.failure && h('div', { class: 'failed' }, details.failure)];
}

function rowsPanel() {
  const { paging, rows: page } = seen;
  if (!paging) return false;
  const turn = (to, text, possible) => h('button', { type: 'button', 'data-turn': to, disabled: !possible }, text);
  const timed = page.rows?.some((r) => r.time);
  const row = (r) => ({
    key: r.key,
    cells: [h('code', {}, r.key), ...(timed ? [h('time', { datetime: r.time, title: r.time }, clock(r.time))] : []), [h('code', {}, r.value), r.note && h('div', { class: 'note' }, `${r.note}.`)]],
  });
  return section('Rows', [turn('reverse', paging.reverse ? 'From the first' : 'From the last', true), turn('back', 'Back', paging.trail.length > 0), turn('next', 'Next', page.next || page.waiting)],
    page.rows ? [
      quiet(`Page ${paging.trail.length + 1} of ${paging.name}, at index ${number(page.index)}, read at ${clock(page.at)}.`),
      page.rows.length > 0 ? table(timed ? ['Number', 'Time', 'Value'] : ['Key', 'Value'], page.rows.map(row), true) : quiet('There are no rows.'),
    ] : outcome(page));
}

const isRecord = (value) => value?.constructor === Object;

// marked shows a value of a change, and marks the fields in which the other value differs.
function marked(value, other) {
  if (value === undefined) return '';
  if (!isRecord(value) || !isRecord(other)) return h('code', {}, shortened(JSON.stringify(value)));
  const field = ([name, one], i) => {
    const text = JSON.stringify(one);
    return [i > 0 && ', ', h(text === JSON.stringify(other[name]) ? 'span' : 'mark', {}, `${JSON.stringify(name)}: ${shortened(text)}`)];
  };
  return h('code', {}, '{', Object.entries(value).map(field), '}');
}

function historyPanel(g) {
  const page = seen.changes?.changes ? seen.changes : seen.older; // the newer changes stay while older ones load
  const filter = (name, label) => h('input', { name, 'data-key': name, 'aria-label': label, placeholder: label, autocomplete: 'off', spellcheck: 'false' });
  const row = (c, i) => ({
    key: String(i),
    cells: [h('time', { datetime: c.time }, c.time), c.operation ?? '', c.token ?? '', c.table, h('code', {}, c.key ?? ''), c.kind, marked(c.old, c.new), marked(c.new, c.old)],
  });
  return section('Changes', command(`fleetctl history ${g.name === 'keep' ? '-- keep' : operand(g.name)}`),
    h('form', { id: 'history' }, filter('table', 'Table'), filter('key', 'Key'), filter('operation', 'Operation'), h('button', { type: 'submit', 'data-key': 'show' }, 'Show')),
    !seen.changes && quiet('The changes of an object whose type keeps history.'),
    page && [
      quiet(page.since ? `The history begins at ${page.since}, because ${page.cause}.` : 'The history is as old as the object.', ` It has ${bytes(page.bytes)}.`),
      page.changes.length > 0 ? table(['Time', 'Operation', 'Token', 'Table', 'Key', 'Change', 'Old', 'New'], page.changes.map(row), true) : quiet('No change matches.'),
    ],
    !seen.changes?.changes && outcome(seen.changes),
    seen.changes?.next && h('button', { type: 'button', id: 'read-older' }, 'Older changes'));
}
