// Parts that several pages use.

import { h } from './dom.js';
import { clock, count, latency, number, progress, rate, bytes, since, words } from './words.js';

// segment escapes a name for the path of a question or of a page.
export const segment = (name) => (name === '.' || name === '..' ? name.replaceAll('.', '%2E') : encodeURIComponent(name));

export const groupLink = (name) => h('a', { class: 'name', href: `#/group/${encodeURIComponent(name)}` }, name);

// rowAddress returns the address of a group's page with a search for rows: {table, index, key, from, reverse}.
export const rowAddress = (name, search) =>
  `#/group/${encodeURIComponent(name)}?${new URLSearchParams(Object.entries(search).filter(([, value]) => value))}`;

export const nodeLink = (name) => h('a', { class: 'name', href: `#/node/${encodeURIComponent(name)}` }, name);

export const dot = (tone) => h('span', { class: `dot ${tone}`, 'aria-hidden': 'true' });

export const tag = (text, tone = '') => h('span', { class: `tag ${tone}` }, text);

export const quiet = (...text) => h('p', { class: 'quiet' }, ...text);

// leader shows who leads a group. A group that sleeps needs no leader.
export const leader = (g) => (g.leader ? nodeLink(g.leader) : g.elects_when_called ? h('span', { class: 'quiet' }, 'elected when called') : tag('no leader', 'bad'));

// panel shows the answer to a question under a heading: show returns its elements.
export function panel(title, answer, show, aside) {
  let body = quiet('Loading …');
  if (answer?.error) body = h('p', { class: 'failed' }, answer.error.error, answer.error.remedy && ` — ${answer.error.remedy}`);
  else if (answer) body = show(answer.answer);
  return h('section', { class: 'panel', 'data-key': title, 'aria-label': title }, h('div', { class: 'head' }, h('h2', {}, title), h('div', { class: 'aside' }, aside)), body);
}

// table shows rows of cells, {key, cells}. A heading that begins with "#" is that of numbers. If it is wide, each row becomes a list of
// its cells where there is little room. A heading that sorts the table is {text, link, current}.
export function table(columns, rows, wide) {
  const headings = columns.map((column) => column.text ?? column);
  const head = (text, { link, current }) => (typeof link === 'string' ? h('a', { href: link, class: 'sorts', 'aria-current': current && 'true' }, text) : text);
  const numeric = headings.map((heading) => heading.startsWith('#'));
  const cell = (content, i) => h('td', { class: numeric[i] && 'number', 'data-label': headings[i].replace('#', '') }, content);
  return h('div', { class: 'scroll' }, h('table', { class: wide && 'wide' },
    h('thead', {}, h('tr', {}, headings.map((heading, i) => h('th', { scope: 'col', class: numeric[i] && 'number' }, head(heading.replace('#', ''), columns[i]))))),
    h('tbody', {}, rows.map((row) => h('tr', { 'data-key': row.key }, row.cells.map(cell))))));
}

// facts shows pairs of a name and a value, without those that have no value.
export const facts = (pairs) => h('dl', { class: 'facts' }, pairs.filter(([, value]) => value != null && value !== '' && value !== false)
  .map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value))));

let acts = false; // the token allows changes

export const allowActs = (allowed) => {
  acts = allowed;
};

// address is this page as fleetctl takes it. It has the port, since that of fleetctl is 7900, and the path prefix of a proxy.
function address() {
  const secure = location.protocol === 'https:';
  const prefix = location.pathname.replace(/\/$/, '');
  return `${secure || prefix ? `${location.protocol}//` : ''}${location.hostname}:${location.port || (secure ? 443 : 80)}${prefix}`;
}

// command shows a command with a button that copies it. The copy names this node, so that it works in a shell on this machine. If the
// token allows it, another button runs the command: run has its text, the path of the request, and the question to ask before.
export function command(text, run) {
  const here = address();
  const whole = ['127.0.0.1:7900', 'localhost:7900'].includes(here) ? text : text.replace(/^fleetctl /, `fleetctl --addr ${here} `);
  const done = copied === whole;
  return h('span', { class: 'command' }, h('code', {}, text),
    h('button', { type: 'button', class: done && 'done', 'data-copy': whole, title: `Copy: ${whole}` }, done ? 'Copied' : 'Copy'),
    run && acts && h('button', { type: 'button', 'data-path': run.path, 'data-question': run.question }, run.text));
}

let copied = '';

// copy puts a text on the clipboard. Browsers allow it only over HTTPS and on this machine; elsewhere it selects the text.
export async function copy(button, changed) {
  const text = button.dataset.copy;
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    getSelection().selectAllChildren(button.parentElement.querySelector('code'));
    return;
  }
  copied = text;
  changed();
  setTimeout(() => {
    copied = '';
    changed();
  }, 1500);
}

// urgent are the kinds of problems that stop commands or endanger data.
const urgent = new Set(['node_isolated', 'no_quorum', 'no_leader', 'catalog_no_leader', 'member_failed', 'members_differ', 'disk_full', 'data_removed', 'identity', 'not_joined', 'calls_failing', 'rewind_waits']);

export const isUrgent = (problem) => urgent.has(problem.kind);

// causes are kinds of problems that explain others. They come first.
const causes = ['node_isolated', 'link_broken', 'link_lossy', 'catalog_no_leader', 'disk_full', 'node_unreachable', 'node_dead', 'repair_held'];

// problems shows problems with their remedies: the causes, then the urgent ones. Of many that are alike, it shows two.
export function problems(list) {
  const rank = (p) => (causes.includes(p.kind) ? causes.indexOf(p.kind) : isUrgent(p) ? 10 : 20);
  const kinds = Map.groupBy([...list].sort((a, b) => rank(a) - rank(b)), (p) => p.kind);
  return h('ul', { class: 'problems', 'data-key': 'problems', 'aria-label': 'Problems' }, [...kinds.values()].map((alike) => {
    const shown = alike.slice(0, alike.length > 4 ? 2 : 4);
    const rest = alike.slice(shown.length);
    return [shown.map(problem), rest.length > 0 && h('li', { 'data-key': `more ${rest[0].kind}`, class: isUrgent(rest[0]) && 'urgent' },
      h('div', { class: 'what' }, h('strong', {}, `${number(rest.length)} more`), kindOf(rest[0])), h('p', { class: 'names' }, rest.map((p) => (p.thing === 'groups' ? p.reason : p.thing)).join(', ')))];
  }));
}

const kindOf = (p) => tag(words(p.kind), isUrgent(p) ? 'bad' : 'warn');

function problem(p) {
  const [before, after] = p.command && p.remedy.includes(p.command) ? split(p.remedy, p.command) : [p.remedy, ''];
  return h('li', { 'data-key': `${p.kind} ${p.thing} ${p.reason.slice(0, 40)}`, class: isUrgent(p) && 'urgent' },
    h('div', { class: 'what' }, h('strong', {}, p.thing), kindOf(p), p.since && h('span', { class: 'quiet' }, `for ${since(p.since)}`)),
    h('p', {}, p.reason),
    p.remedy && h('p', { class: 'remedy' }, before, p.command && command(p.command), after));
}

function split(text, at) {
  const i = text.indexOf(at);
  return [text.slice(0, i), text.slice(i + at.length)];
}

// events shows events, without links to the group that the page is about.
export const events = (list, about) => list.length === 0 ? quiet('Nothing has happened since the nodes started.') : h('ol', { class: 'events' }, list.map((e) =>
  h('li', { 'data-key': `${e.time} ${e.seq} ${e.kind}` }, h('time', { datetime: e.time, title: e.time }, clock(e.time)),
    h('div', {}, h('strong', {}, words(e.kind)), ' ', e.node && nodeLink(e.node), ' ', e.group && e.group !== about && groupLink(e.group), h('span', { class: 'quiet' }, ` ${e.detail}`)))));

export const moves = (list) => table(['Group', 'Why', 'From → to', 'Step', '#Lag', '#Since'], list.map((m) => ({
  key: m.group,
  cells: [groupLink(m.group), [tag(m.cause), ' ', m.reason], `${m.from.join(' ') || '–'} → ${m.to.join(' ') || '–'}`, m.blocked || (m.copy ? `${m.step}: ${progress(m.copy)}` : m.step), m.lag ? number(m.lag) : '', since(m.since)],
})), true);

// fewMoves shows moves where there is little room.
export const fewMoves = (list) => h('ol', { class: 'events' }, list.map((m) => h('li', { 'data-key': m.group },
  h('div', {}, groupLink(m.group), ` ${m.from.join(' ')} → ${m.to.join(' ')} `, h('span', { class: 'quiet' }, m.copy ? `${m.reason}; ${progress(m.copy)}` : m.reason)))));

// busiest shows the answer to /v1/top.
export const busiest = (top) => top.groups.length === 0 ? quiet('None now. Groups that are on disk only are left out.') : table(['Group', 'Leader', '#Commands/s', '#Queries/s', '#Size', '#Timers'], top.groups.map((g) => ({
  key: g.group, cells: [groupLink(g.group), nodeLink(g.leader), rate(g.commands_per_second), rate(g.queries_per_second), bytes(g.bytes), number(g.timers)],
})));

// slow shows the slowest operations, from the answer to /v1/top.
export const slow = (top) => table(['Operation', 'Group', 'Node', 'Spent on', '#Slowest', '#Slow calls'], top.slow.map((o) => ({
  key: JSON.stringify([o.type, o.operation, o.kind, !o.slowest.attempts]),
  cells: [[tag(o.kind), ` ${o.type} ${o.operation}`], groupLink(o.slowest.group), nodeLink(o.slowest.node), spentOn(o.slowest), latency(o.slowest.seconds), number(o.calls)],
})), true);

// spentOn names the phases that took at least a twentieth of a call, the longest first.
function spentOn(c) {
  const phases = ['code', 'lock', 'disk', 'quorum', 'queue'].map((name) => [name, c[`${name}_seconds`]])
    .filter(([, s]) => s >= c.seconds / 20).sort((a, b) => b[1] - a[1]).map(([name, s]) => `${name} ${latency(s)}`);
  return [c.attempts ? count(c.attempts, 'attempt') : phases.join(', '),
    c.rows_read + c.rows_written > 0 && `${count(c.rows_read, 'row')} read, ${number(c.rows_written)} written`, c.unanswered && 'no answer'].filter(Boolean).join('; ');
}

// conflicts shows the objects that have made transaction functions run again, from the answer to /v1/top.
export const conflicts = (top) => table(['Group', '#Retries'], top.conflicts.map((c) => ({
  key: c.group ?? '',
  cells: [c.group ? groupLink(c.group) : '(others)', number(c.retries)],
})), true);

// refused shows whose calls the nodes have refused, from the answer to /v1/top.
export const refused = (top) => table(['Group', 'Token', 'Node', 'No room in', '#Calls'], top.refused.map((r) => ({
  key: JSON.stringify([r.group, r.token, r.node, r.reason]),
  cells: [!r.group ? '–' : r.group.startsWith('/v1/') ? r.group : groupLink(r.group), r.token || '–', nodeLink(r.node), r.reason, number(r.calls)],
})), true);
