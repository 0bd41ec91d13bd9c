// Shows the state and the tables of a group, and runs its queries.

import { h } from './dom.js';
import { historyPanel } from './history.js';
import { command, quiet, segment, table, tag } from './parts.js';
import { changed, mostShown, outcome, request, section, seen } from './reads.js';
import { followAddress, rowsPanel } from './rows.js';
import { bytes, clock, count, now, number, operand, since } from './words.js';

function formatted(value) {
  const text = JSON.stringify(value, null, 2);
  return { text: text.slice(0, mostShown), cut: text.length > mostShown };
}

export function readState() {
  request('state', `groups/${segment(seen.name)}/state`, ({ state, ...about }) => ({ ...about, ...formatted(state) }));
}

export function chooseQuery(name) {
  Object.assign(seen, { query: name, result: null });
  changed();
}

export function runQuery(form) {
  const fields = new FormData(form);
  request('result', `groups/${segment(seen.name)}/query/${segment(fields.get('query'))}`, formatted, fields.get('argument') ?? '');
}

export function readTables() {
  request('tables', `groups/${segment(seen.name)}/rows`, ({ tables }) => ({ all: tables }));
}

const smallState = 256 * 1024; // bytes of a group whose state is read without a click

let states = false; // the token allows reading them

export const allowStates = (allowed) => {
  states = allowed;
};

// inside returns the panels for a group: its state and queries, and its tables and history.
export function inside(g, page) {
  if (['catalog', '.', '..'].includes(g.name)) return {}; // a browser removes . and .. from a path
  seen.name = g.name;
  followAddress(page);
  if (!seen.types || seen.types.error && now() - seen.types.at > 5000) request('types', 'types', (all) => ({ all }));
  if (states && !seen.state && isSmall(g)) readState();
  return {
    state: h('div', { class: 'columns', 'data-key': 'inside' }, statePanel(g), queryPanel(g)),
    data: [tablesPanel(g), rowsPanel(), historyPanel(g)],
  };
}

// isSmall reports whether a group's state is known to be small. Tables are no part of the state.
function isSmall(g) {
  const rows = (g.pending?.tables ?? []).reduce((sum, t) => sum + t.bytes, 0);
  return g.unused || (Boolean(g.leader || g.elects_when_called) && g.snapshot_size - rows <= smallState && g.load.bytes - rows <= 16 * smallState);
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
    all?.length > 0 ? table(['Name', 'Kind', '#Rows', '#Live data', 'Indexes and consumers'], all.map(row), true) : quiet(all ? 'The group has none.' : 'The group is on disk only.'));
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
