// Shows the state of a group, and runs its queries. Both wake the group and need a right of their own, so they wait for a click.

import { h } from './dom.js';
import { command, quiet, segment } from './parts.js';
import { bytes, clock, now, number, operand } from './words.js';

const mostShown = 200_000; // characters of JSON; more would slow the page down
const patience = 20_000; // milliseconds; the node gives up after 15 s

let session = null; // {token, changed}, see connect
let seen = {}; // of the open group: {name, types, state, query, result}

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

// inside returns the panels for a group.
export function inside(g) {
  if (['catalog', '.', '..'].includes(g.name)) return false; // a browser removes . and .. from a path
  seen.name = g.name;
  if (!seen.types || seen.types.error && now() - seen.types.at > 5000) request('types', 'types', (all) => ({ all }));
  return h('div', { class: 'columns', 'data-key': 'inside' }, statePanel(g), queryPanel(g));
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
