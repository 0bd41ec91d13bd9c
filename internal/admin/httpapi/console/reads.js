// Reads what is inside a group, and keeps the answers. Such reads wake the group and need a right of their own, so they wait for a click.
// Only a small state is read when its page opens.

import { h } from './dom.js';
import { quiet } from './parts.js';
import { now, number } from './words.js';

export const mostShown = 200_000; // characters of JSON; more would slow the page down
export const pageRows = 20;
const patience = 20_000; // milliseconds; the node gives up after 15 s

let session = null; // {token, changed}, see connect
export let seen = {}; // of the open group: {name, page, types, state, query, result, tables, search, rows, opened, filter, changes, older}, or of an index: {page, hits}

// connect says where the token is, and what to call when there is more to show.
export function connect(token, changed) {
  session = { token, changed };
}

export const changed = () => session.changed();

// forget drops what was read, when another page opens or another token is given.
export function forget() {
  seen = {};
}

// request sets seen[key] to {waiting}, and then to {at} with {error} or with what take makes of the answer.
export async function request(key, path, take, body) {
  const into = seen;
  const waiting = { waiting: true };
  into[key] = waiting;
  queueMicrotask(changed); // it may be called while the page is drawn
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
  changed();
}

// exact keeps the digits of integers that a number of JavaScript would round, in browsers that can.
const exact = (_, value, context) => (Number.isInteger(value) && !Number.isSafeInteger(value) && JSON.rawJSON ? JSON.rawJSON(context.source) : value);

export const section = (title, aside, ...body) => h('section', { class: 'panel inside', 'data-key': title, 'aria-label': title },
  h('div', { class: 'head' }, h('h2', {}, title), h('div', { class: 'aside' }, aside)), body);

// outcome shows what a request has brought. about returns the lines above its JSON.
export function outcome(o, about) {
  if (!o) return false;
  if (o.waiting) return quiet('Loading …');
  if (o.error) return h('p', { class: 'failed', role: 'alert' }, o.error);
  return [about(o), h('pre', { tabindex: '0' }, o.text), o.cut && quiet(`These are the first ${number(mostShown)} characters. fleetctl prints all.`)];
}
