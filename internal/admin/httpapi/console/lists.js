// The pages with lists: groups, moves and events.

import { movesLeft } from './fleet.js';
import { h } from './dom.js';
import { command, events, groupLink, leader, moves, panel, quiet, table, tag } from './parts.js';
import { anyShard, hasShards, leftOut, shardType } from './shards.js';
import { bytes, count, number, percent, rate, words } from './words.js';

const pageSize = 50;
const orders = { size: 'the largest first', load: 'the busiest first' };

const orderOf = (page) => (Object.hasOwn(orders, page.query.get('by')) ? page.query.get('by') : '');

// link returns the address of the list of groups with other filters.
function link(page, changes) {
  const query = new URLSearchParams(page.query);
  query.delete('after');
  for (const [name, value] of Object.entries(changes)) value ? query.set(name, value) : query.delete(name);
  return `#/groups?${query}`;
}

// hidesShards reports whether the list would have shards although nobody has asked for them.
function hidesShards(page) {
  const prefix = page.query.get('prefix') ?? '';
  return !page.query.get('type') && shardType.startsWith(prefix) && !prefix.includes('.');
}

export const groups = {
  questions: (page) => {
    const query = new URLSearchParams(orderOf(page) ? { limit: pageSize, by: orderOf(page) } : { limit: pageSize + 1, load: true });
    for (const name of ['prefix', 'type', 'node', ...(orderOf(page) ? [] : ['after'])]) if (page.query.get(name)) query.set(name, page.query.get(name));
    return hidesShards(page) ? [`/v1/groups?${query}&no_shards=true`, anyShard] : [`/v1/groups?${query}`];
  },
  show: (page, answer) => {
    const filters = [['prefix', 'begins with'], ['type', 'type'], ['node', 'on node']].filter(([name]) => page.query.get(name));
    const all = answer('/v1/status')?.answer?.groups;
    const found = answer(groups.questions(page)[0]);
    const skipped = hidesShards(page) && hasShards(answer);
    return panel('Groups', found, (list) => [
      list.length === 0 ? quiet('No group matches.') : groupTable(list.slice(0, pageSize), page),
      orderOf(page) && quiet(`This list has at most ${pageSize} groups, and none ${orderOf(page) === 'load' ? 'that is idle or ' : ''}whose leader does not answer. `,
        h('a', { href: link(page, { by: '' }) }, 'List all by name')),
      skipped && leftOut(link(page, { type: shardType })),
      h('div', { class: 'pager' },
        page.query.get('after') && h('a', { href: link(page, {}) }, 'First page'),
        list.length > pageSize && h('a', { href: link(page, { after: list[pageSize - 1].name }), rel: 'next' }, 'Next page')),
    ], h('div', { class: 'filters' }, filters.length === 0 && all != null && h('span', { class: 'quiet' }, `${count(all, 'group')}${skipped ? ' including shards' : ''}, ${orders[orderOf(page)] ?? 'by name'}`),
      filters.map(([name, text]) => h('a', { class: 'filter', href: link(page, { [name]: '' }), title: 'Remove this filter' }, `${text} `, h('strong', {}, page.query.get(name)), ' ✕'))));
  },
};

// groupTable lists groups. On the page of all groups, its headings sort them.
export function groupTable(list, page) {
  const sorts = (text, by) => (page ? { text, link: link(page, { by }), current: orderOf(page) === by } : text);
  return table([sorts('Name', ''), 'Type', 'Leader', 'Members', sorts('#Size', 'size'), sorts('#Calls/s', 'load')], list.map((g) => ({
    key: g.name,
    cells: [
      groupLink(g.name),
      page ? h('a', { href: link(page, { type: g.type }), title: 'Only this type' }, g.type) : g.type,
      g.unused ? h('span', { class: 'quiet' }, 'not used yet') : leader(g),
      [g.members.join(' '), !g.unused && missing(g), g.at_risk && [' ', tag('at risk', 'warn')]],
      g.load ? bytes(g.load.bytes) : '–',
      g.load ? rate(g.load.commands_per_second + g.load.queries_per_second) : '–',
    ],
  })));
}

// missing says what differs from the members that the group should have.
function missing(g) {
  const come = g.target.filter((node) => !g.members.includes(node));
  if (come.length) return [' ', tag(`moving to ${come.join(' ')}`, 'warn')];
  return g.members.length < g.replicas && [' ', tag(`${g.members.length} of ${g.replicas}`, 'warn')];
}

const pauseOrResume = (balance) => balance.pause
  ? command('fleetctl balance resume', { text: 'Resume', path: 'balance/resume', question: 'Let groups move again?' })
  : command('fleetctl balance pause', { text: 'Pause', path: 'balance/pause', question: 'Let no move start until somebody resumes them? Lost members are not replaced meanwhile.' });

// exposure says what it would cost if two nodes failed at the same time.
const exposure = (e) => h('p', { class: 'why' }, e.fatal_pairs === 0
  ? 'No failure of two nodes would cost a group its majority.'
  : `${percent(e.percent)} of two-node failures would cost a majority: that of ` +
    `${count(Math.round(e.mean_groups), 'group')} on average, and of ${number(e.max_groups)} at most.`);

export const moving = {
  questions: () => ['/v1/balance', '/v1/balance/moves?limit=50', '/v1/balance/plan?limit=20'],
  show: (page, answer) => {
    const [balance, now, next] = moving.questions().map(answer);
    return [
      panel('Balance', balance, (b) => [
        movesLeft(b),
        b.holds.length > 0 && h('ul', { class: 'plain' }, b.holds.map((hold) => h('li', {}, tag(words(hold.hold)), ` ${count(hold.groups, 'group')}: ${hold.means}`))),
        b.exposure?.pairs > 0 && exposure(b.exposure),
        b.planner && quiet(`Node ${b.planner} plans. Lately ${count(b.done, 'group')} moved.`),
      ], balance?.answer && [tag(balance.answer.state, balance.answer.state === 'balanced' ? 'ok' : 'warn'), pauseOrResume(balance.answer)]),
      panel('Moving now', now, (list) => list.length === 0 ? quiet('Nothing moves.') : moves(list)),
      panel('Next', next, (list) => list.length === 0 ? quiet('Nothing has to move.') : table(['Group', 'Why', 'From → to', 'Waits for'], list.map((m) => ({
        key: m.group, cells: [groupLink(m.group), [tag(m.cause), ' ', m.reason], `${m.from.join(' ') || '–'} → ${m.to.join(' ') || '–'}`, m.held ?? ''],
      })), true)),
    ];
  },
};

export const happened = {
  questions: () => ['/v1/history?limit=200'],
  show: (page, answer) => panel('Events', answer('/v1/history?limit=200'), events, h('span', { class: 'quiet' }, 'of all nodes, the newest first')),
};
