// The pages of one group and of one node.

import { h } from './dom.js';
import { inside } from './inside.js';
import { groupTable } from './lists.js';
import { command, dot, events, facts, groupLink, isUrgent, leader, nodeLink, panel, problems, quiet, segment, table, tag } from './parts.js';
import { anyShard, hasShards } from './shards.js';
import { bytes, count, number, operand, progress, rate, since } from './words.js';
import { pendingWork } from './work.js';
import { nodeState } from './zones.js';

export const group = {
  questions: (page) => [`/v1/groups/${segment(page.thing)}`, `/v1/groups/${segment(page.thing)}/explain`, `/v1/history?group=${encodeURIComponent(page.thing)}&limit=30`],
  show: (page, answer) => {
    const [status, explanation, history] = group.questions(page).map(answer);
    const title = (tone, ...more) => h('h1', {}, dot(tone), h('span', { class: 'name' }, page.thing), ...more);
    if (!status?.answer) return [h('section', { class: 'summary' }, title('off')), panel('Members', status, () => [])];
    const g = status.answer;
    const { state, data } = inside(g, page);
    if (g.unused) {
      return [h('section', { class: 'summary', 'data-key': 'summary' }, title('off', ' ', tag(g.type)),
        facts([['State', 'not used yet: it gets its members with its first command'], ['Replicas', number(g.replicas)]])), state, data];
    }
    const ledger = g.pending?.ledger;
    const urgent = g.problems.some(isUrgent); // then the problems come first, since the group may not answer
    return [
      h('section', { class: 'summary', 'data-key': 'summary' },
        title((!g.leader && !g.elects_when_called) || urgent ? 'bad' : g.problems.length || g.at_risk || g.members.some((m) => m.unresponsive) ? 'warn' : 'ok', ' ', tag(g.type)),
        facts([
          ['Leader', [leader(g), g.leader && g.preferred && g.preferred !== g.leader && h('span', { class: 'quiet' }, ` should be ${g.preferred}`)]],
          ['At risk', g.at_risk && tag('one failure from losing its majority', 'warn')],
          ['Calls', `${rate(g.load.commands_per_second)} commands/s, ${rate(g.load.queries_per_second)} queries/s`],
          ['Size', bytes(g.load.bytes)],
          ['Activity', g.unloaded ? 'asleep, on disk only' : g.asleep ? 'asleep' : 'awake'], ['Recovered', g.recovered],
          ['Keys', ledger?.keys > 0 && `${number(ledger.keys)} of ${number(ledger.max_keys)}`],
        ])),
      urgent && problems(g.problems),
      state,
      pendingWork(g),
      ledger && owed(ledger, g.name),
      !urgent && g.problems.length > 0 && problems(g.problems),
      data,
      panel('Members', status, () => members(g), h('span', { class: 'quiet' }, raft(g))),
      h('div', { class: 'columns' },
        h('div', {}, size(g), panel('Why here', explanation, why, command(`fleetctl balance explain ${operand(g.name)}`))),
        panel('Elections and moves', history, (list) => events(list, g.name))),
    ];
  },
};

// size explains the one size that all pages show for a group.
function size(g) {
  const saved = Math.min(g.snapshot_size, g.load.bytes);
  const part = (name, n, means) => ({ key: name, cells: [name, bytes(n).replace(' ', '\u00a0'), h('span', { class: 'quiet' }, means)] });
  return panel('Size', { answer: g }, () => [
    h('p', { class: 'why' }, `Each replica stores about ${bytes(g.load.bytes)}.`),
    table(['Part', '#Size', 'What it is'], [
      part('Saved', saved, 'The state, tables, indexes and history in the last snapshot, and any rows on disk'),
      part('Log', g.load.bytes - saved, 'The changes since that snapshot, including values that were overwritten'),
    ]),
  ]);
}

const caughtUp = 250; // entries that a member may lack while its group can rely on it

const raft = (g) => [`term ${number(g.term)}`, `commit index ${number(g.commit)}`,
  g.pending?.ledger?.decisions > 0 && `${count(g.pending.ledger.decisions, 'decision')} kept`].filter(Boolean).join(', ');

function members(g) {
  return table(['Node', 'Zone', 'Role', '#Applied', '#Lag', ''], g.members.map((m) => ({
    key: m.member_id,
    cells: [
      nodeLink(m.node), m.zone, m.role === 'leader' ? tag('leader', 'ok') : m.role, ...[m.applied, m.lag].map((n) => (m.lag_unknown ? 'unknown' : number(n))),
      m.failed ? [tag('failed', 'bad'), ` ${m.failed}`] : m.receiving ? [tag('receiving the state', 'warn'), m.copy ? ` ${progress(m.copy)}` : ''] : m.unresponsive ? tag('does not answer', 'bad') : m.lag > caughtUp && tag('catching up', 'warn'),
    ],
  })));
}

// owed shows the transaction that holds a group, and the messages that it has sent.
const owed = (l, name) => [
  l.lock && panel('Lock', { answer: l.lock }, (lock) => [
    h('p', { class: 'why' }, `A transaction has held the group for ${since(lock.since)}. `, lock.hold ? 'Its function is still running, and the hold ends after about a second.' : lock.coordinator === name ? 'This group decides.' : ['It waits for the decision of ', groupLink(lock.coordinator), '.']),
    quiet(`Transaction ${lock.transaction}`),
  ]),
  l.messages > 0 && panel('Messages', { answer: l }, () => table(['To', 'First command', '#Not acknowledged'], l.receivers.map((r) => ({
    key: r.group, cells: [groupLink(r.group), r.operation, number(r.messages)],
  }))), h('span', { class: 'quiet' }, number(l.messages))),
];

const why = (e) => [
  h('p', { class: 'why' }, e.reason || `Placed on ${e.target.join(', ')} when the group was added`, ` (${since(e.since)} ago).`),
  e.next && h('p', {}, `Next: ${e.next}.`, e.held && ` It waits: ${e.held}.`),
  e.usage && h('p', { class: 'why' }, `It is placed by its ${[e.usage.bytes && 'size', e.usage.calls_per_second && 'load'].filter(Boolean).join(' and ')}.`),
  e.candidates.some((c) => c.usage) && candidates(e.candidates),
];

// candidates shows the nodes of a group, and the first others by rank.
const candidates = (all) => table(['Node', '#Its bytes', '#Its calls/s', 'Why'], [...all.filter((c) => c.member), ...all.filter((c) => !c.member).slice(0, 5)].map((c) => ({
  key: c.node, cells: [nodeLink(c.node), bytes(c.usage?.bytes ?? 0).replace(' ', '\u00a0'), rate(c.usage?.calls_per_second), c.why],
})), true);

// usage returns the facts about the bytes and calls that placement has given to a node.
function usage(n) {
  if (!n?.usage) return [];
  const ofQuota = (ratio) => (ratio ? `, ${number(100 * ratio)} % of its quota` : '');
  return [
    ['Bytes', n.usage.bytes > 0 && bytes(n.usage.bytes) + ofQuota(n.bytes_ratio)],
    ['Calls', n.usage.calls_per_second > 0 && `${rate(n.usage.calls_per_second)}/s${ofQuota(n.calls_ratio)}`],
    ['Disk', n.usage.reserve_bytes > 0 && `${bytes(n.usage.free_bytes ?? 0)} free; members leave below ${bytes(n.usage.reserve_bytes)}`],
  ];
}

// inPath names a node in the path of a request. A browser removes . and .. from a path, however they are escaped.
const inPath = (n) => (n.name === '.' || n.name === '..' ? n.id : segment(n.name));

const undrain = (n) => command(`fleetctl node undrain ${operand(n.name)}`, {
  text: 'Use again', path: `nodes/${inPath(n)}/undrain`, question: `Let node ${n.name} have members again?`,
});

const groupsShown = 20;

const groupsOn = (name) => `/v1/groups?${new URLSearchParams({ node: name, limit: groupsShown, load: true, no_shards: true })}`;

export const node = {
  questions: (page) => [`/v1/nodes/${segment(page.thing)}/check`, `/v1/nodes/${segment(page.thing)}/drain`, '/v1/balance/skew',
    groupsOn(page.thing), anyShard],
  show: (page, answer) => {
    const status = answer('/v1/status');
    const [check, drain, skew, groups] = node.questions(page).map(answer);
    if (!status?.answer) return panel('Node', status, () => []);
    const n = status.answer.nodes.find((one) => one.name === page.thing || one.id === page.thing);
    if (!n) return quiet(`The fleet has no node ${page.thing}.`);
    const [tone, state] = nodeState(n);
    const own = status.answer.problems.filter((p) => p.thing === n.name);
    return [
      h('section', { class: 'summary', 'data-key': 'summary' },
        h('h1', {}, dot(tone), h('span', { class: 'name' }, n.name), ' ', tag(state, tone)),
        facts([
          ['Zone', n.zone], ['Members', `${number(n.members)}, ${number(n.leaders)} lead their group`], ['In this state for', since(n.since)], ['Because', n.reason],
          ...usage(skew?.answer?.nodes.find((one) => one.node === n.name)),
          ['Weight', n.weight !== 1 && number(n.weight)], ['Address', n.addr], ['Admin API', n.admin], ['Id', n.id],
          ...Object.entries(n.labels ?? {}).map(([label, value]) => [label, value]),
        ])),
      own.length > 0 && problems(own),
      n.state === 'draining' && panel('Drain', drain, (d) => [
        h('p', { class: 'why' }, d.done ? 'The node is empty: it can be stopped.' : `${count(d.members, 'member')} and ${count(d.leaders, 'leader')} still have to leave.`),
        [...(d.blocked ?? []), ...(d.later ?? [])].slice(0, 10).map((text) => h('p', {}, text)),
      ], undrain(n)),
      n.alive && panel('If it stopped now', check, (c) => [
        h('p', { class: 'why' }, c.at_risk > 0 ? h('strong', { class: 'bad' }, `${count(c.at_risk, 'group')} would lose the quorum.`) : 'Every group would keep its quorum.', c.leaders > 0 && ` ${count(c.leaders, 'group')} would elect another leader.`),
        c.problems?.map((p) => h('p', { class: 'why' }, h('strong', { class: 'bad' }, 'It could not reconnect: '), p.reason)),
        c.groups.length > 0 && table(['Group', 'Why'], c.groups.slice(0, 10).map((g) => ({ key: g.group, cells: [g.group, g.reason] }))),
      ], n.state === 'active' ? command(`fleetctl node drain ${operand(n.name)}`, {
        text: 'Drain', path: `nodes/${inPath(n)}/drain`, question: `Move all members away from node ${n.name}, so that it can be stopped?`,
      }) : n.state === 'inactive' && undrain(n)),
      panel('Its groups', groups, (list) => (list.length === 0 ? quiet(hasShards(answer) ? 'It has no members, apart from any shards of global indexes.' : 'It has no members.')
        : groupTable(list)), h('a', { href: `#/groups?node=${encodeURIComponent(n.name)}` }, 'all')),
    ];
  },
};
