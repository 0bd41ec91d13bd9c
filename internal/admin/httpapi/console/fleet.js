// The first page: is anything wrong, where is everything, what is going on.

import { h } from './dom.js';
import { busiest, conflicts, dot, events, fewMoves, isUrgent, panel, problems, quiet, refused, slow, table, tag } from './parts.js';
import { anyShard, hasShards, leftOut, shardType } from './shards.js';
import { count, number, percent, rate, span } from './words.js';
import { isLarge, zones } from './zones.js';

const orders = { load: 'load', size: 'size', timers: 'timers' };

const order = (page) => orders[page.query.get('by')] ?? 'load';

export const questions = (page) => [`/v1/top?by=${order(page)}&limit=10&no_shards=true`,
  '/v1/balance', '/v1/balance/moves?limit=5', '/v1/history?limit=12', anyShard];

export function show(page, answer) {
  const status = answer('/v1/status')?.answer;
  if (!status) return panel('Fleet', answer('/v1/status'), () => []);
  if (status.joining) return joining(status);
  const [top, balance, moving, history] = questions(page).map(answer);
  const shards = hasShards(answer) && leftOut(`#/groups?type=${shardType}&by=${order(page) === 'size' ? 'size' : 'load'}`);
  return [
    summary(status, balance?.answer, top?.answer),
    isLarge(status) && zones(status), // short enough to come first, and it explains many problems at once
    status.problems.length > 0 && problems(status.problems),
    top?.answer?.refused?.length > 0 && panel('Refused', top, refused, h('span', { class: 'quiet' }, 'in the last minute')),
    !isLarge(status) && zones(status),
    status.background?.length > 0 && background(status.background),
    status.links?.length > 0 && network(status.links),
    top?.answer?.slow?.length > 0 && panel('Slow operations', top, slow, h('span', { class: 'quiet' }, 'in the last 2 minutes')),
    top?.answer?.conflicts?.length > 0 && panel('Transaction conflicts', top, conflicts, h('span', { class: 'quiet' }, 'in the last minute')),
    h('div', { class: 'columns' },
      panel('Busiest groups', top, (t) => [busiest(t), shards], h('div', { class: 'choice' }, Object.keys(orders).map((by) =>
        h('a', { href: `#/?by=${by}`, 'aria-current': by === order(page) && 'true' }, by)))),
      h('div', {},
        balance?.answer && balance.answer.state !== 'balanced' && panel('Moves', moving, (list) => [movesLeft(balance.answer), list.length > 0 && fewMoves(list)], h('a', { href: '#/moves' }, 'all')),
        panel('Events', history, events, h('a', { href: '#/events' }, 'more')))),
  ];
}

function joining(status) {
  return [h('section', { class: 'summary' }, h('h1', {}, dot('warn'), `Node ${status.node} has not joined a fleet yet`)), problems(status.problems)];
}

export const movesLeft = (balance) => h('p', { class: 'why' }, `${balance.why}.`);

const loads = []; // of the whole fleet, since the page was opened

function summary(status, balance, top) {
  const alive = status.nodes.filter((node) => node.alive).length;
  const zones = new Set(status.nodes.map((node) => node.zone)).size;
  const bad = status.problems.some(isUrgent);
  const load = (top?.total.commands_per_second ?? 0) + (top?.total.queries_per_second ?? 0);
  if (top && loads.at(-1)?.top !== top) loads.push({ top, load });
  if (loads.length > 90) loads.shift();
  const moves = { moving: `${number(balance?.left)} left${balance?.eta_seconds ? `, ${span(balance.eta_seconds)}` : ''}`, held: 'on hold', stuck: 'none would help' };
  const fact = (name, value, detail, tone = '') => h('div', { class: tone }, h('dt', {}, name), h('dd', {}, value), h('dd', { class: 'quiet' }, detail));
  return h('section', { class: 'summary', 'data-key': 'summary' },
    h('h1', {}, dot(bad ? 'bad' : status.problems.length || status.groups_at_risk ? 'warn' : 'ok'), status.problems.length ? count(status.problems.length, 'problem') : 'No problems'),
    h('dl', {},
      fact('Nodes', alive === status.nodes.length ? number(alive) : `${alive} of ${status.nodes.length}`, alive === status.nodes.length ? `alive, in ${count(zones, 'zone')}` : 'alive', alive < status.nodes.length && 'warn'),
      fact('Groups', number(status.groups), status.groups_without_leader ? `${number(status.groups_without_leader)} without a leader` : status.groups_unused ? `${number(status.groups_unused)} not used yet` : 'all have a leader', status.groups_without_leader > 0 && 'bad'),
      status.groups_at_risk > 0 && fact('At risk', count(status.groups_at_risk, 'group'), 'one failure from losing the majority', 'warn'),
      isLarge(status) && balance?.exposure && fact('Exposure', percent(balance.exposure.percent),
        h('a', { href: '#/moves' }, 'of two-node failures')),
      fact('Calls', [rate(load), h('small', {}, '/s')], sparkline()),
      fact('Moves', number(status.moves_in_flight), balance ? moves[balance.state] ?? balance.state : '')));
}

function sparkline() {
  const most = Math.max(...loads.map((l) => l.load), 1);
  const points = loads.map(({ load }, i) => `${((90 * i) / (loads.length - 1)).toFixed(1)},${(19 - (17 * load) / most).toFixed(1)}`);
  return h('svg', { class: 'spark', viewBox: '0 0 90 20', preserveAspectRatio: 'none', role: 'img', 'aria-label': 'calls since this page was opened' }, h('path', { d: points.length > 1 ? `M${points.join('L')}` : '' }));
}

function background(all) {
  const left = (b) => b.catch_up_seconds > 0 && ` (${span(b.catch_up_seconds)} left)`;
  const rows = all.slice(0, 10).map((b) => ({
    key: b.node,
    cells: [b.node, b.work.join(', '), b.gives_way ? 'gives way to calls' : 'full speed', b.catching_up ? [b.catching_up.join(', '), left(b)] : ''],
  }));
  return panel('Background work', { answer: rows }, () => table(['Node', 'Work', 'Pace', 'Catching up'], rows),
    rows.length < all.length && h('span', { class: 'quiet' }, `${rows.length} of ${all.length} nodes`));
}

const linkTones = { ok: 'ok', recovering: 'warn', lossy: 'warn' };

// network shows the round trips between all zones. Of more zones than fit, it prefers those whose links are not well.
function network(links) {
  const between = new Map(links.flatMap((l) => [[JSON.stringify([l.from, l.to]), l], [JSON.stringify([l.to, l.from]), l]]));
  const all = [...new Set([...links.filter((l) => l.state !== 'ok'), ...links].flatMap((l) => [l.from, l.to]))];
  const shown = all.slice(0, 8).sort();
  const trip = (ms) => ms > 0 && `${ms < 10 ? ms.toFixed(1) : number(ms)} ms `;
  const cell = (l) => (l ? [trip(1000 * l.round_trip_seconds), l.state !== 'ok' && tag(l.state, linkTones[l.state] ?? 'bad')] : h('span', { class: 'quiet' }, '–'));
  const rows = shown.map((from) => ({ key: from, cells: [from, ...shown.map((to) => cell(between.get(JSON.stringify([from, to]))))] }));
  return panel('Network', { answer: rows }, () => table(['Zone', ...shown.map((zone) => `to ${zone}`)], rows),
    h('span', { class: 'quiet' }, shown.length < all.length ? `round trips between ${shown.length} of ${all.length} zones` : 'round trips'));
}
