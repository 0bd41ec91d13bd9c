// The nodes of each zone, on the first page.

import { h } from './dom.js';
import { dot, isUrgent, nodeLink, tag } from './parts.js';
import { count, number, since, words } from './words.js';

// isLarge says whether a fleet has too many nodes to list them all at once. fleetctl status has the same limit.
export const isLarge = (status) => status.nodes.length > 20;

const troubledShown = 5; // in each zone of a large fleet
const tones = ['bad', 'warn', 'off', 'ok']; // the worst first

// zones shows the nodes of each zone. The bars compare their members; the dark part are those that lead.
export function zones(status) {
  const byZone = Map.groupBy(status.nodes, (node) => node.zone);
  const most = Math.max(...status.nodes.map((node) => node.members), 1);
  const sum = (nodes, what) => nodes.reduce((all, node) => all + node[what], 0);
  const list = (entries) => h('ul', {}, entries.map((entry) => row(entry, status.catalog, most)));
  const cards = [...byZone.keys()].sort().map((zone) => {
    const nodes = byZone.get(zone);
    const lost = nodes.every((node) => !node.alive);
    const load = `${count(sum(nodes, 'members'), 'member')}, ${number(sum(nodes, 'leaders'))} lead`;
    const entries = nodes.map((node) => entryOf(node, isLarge(status) ? status.problems : []));
    return h('div', { class: `zone${lost ? ' lost' : ''}`, 'data-key': zone },
      h('div', { class: 'head' }, h('h2', {}, zone), h('span', { class: 'quiet' }, lost ? 'no node is heard' : load)),
      isLarge(status) ? digest(entries, list) : list(entries));
  });
  return h('section', { class: 'zones', 'data-key': 'zones', 'aria-label': 'Nodes by zone' }, cards);
}

// entryOf describes a node by its state or, if it is active, by a problem such as a full disk. Nodes with the same
// label are counted together.
function entryOf(node, problems) {
  const [tone, state] = nodeState(node);
  const own = tone === 'ok' ? problems.filter((p) => p.thing === node.name) : [];
  const problem = own.find(isUrgent) ?? own[0];
  if (problem) {
    return { node, tone: isUrgent(problem) ? 'bad' : 'warn', state: words(problem.kind), label: words(problem.kind) };
  }
  return { node, tone, state, label: tone === 'ok' ? 'healthy' : state.replace(/ (for|until) .*/, '') };
}

// digest counts the nodes of a zone by their state, and lists the first ones with trouble. The others open on a click.
function digest(entries, list) {
  const sorted = entries.toSorted((a, b) => tones.indexOf(a.tone) - tones.indexOf(b.tone));
  const shown = sorted.filter((entry) => entry.tone !== 'ok').slice(0, troubledShown);
  const rest = sorted.slice(shown.length);
  const counts = [...Map.groupBy(sorted, (entry) => entry.label)]
    .map(([label, alike]) => tag(`${number(alike.length)} ${label}`, alike[0].tone));
  return [
    h('p', { class: 'counts' }, counts),
    list(shown),
    rest.length > 0 && h('details', { 'data-key': 'rest' },
      h('summary', {}, count(rest.length, shown.length ? 'more node' : 'node')), list(rest)),
  ];
}

function row({ node, tone, state }, catalog, most) {
  const title = `${count(node.members, 'member')}, ${number(node.leaders)} lead their group`;
  return h('li', { 'data-key': node.id },
    h('span', { class: 'who' },
      dot(tone), nodeLink(node.name), catalogMark(catalog, node.name), tone !== 'ok' && tag(state, tone)),
    h('span', { class: 'bar', '--members': node.members / most, '--leaders': node.leaders / most, title }),
    h('span', { class: 'number' }, number(node.members)),
    h('span', { class: 'number quiet' }, `${number(node.leaders)} lead`));
}

// catalogMark marks the nodes that vote in the catalog, which says where all groups belong.
function catalogMark(catalog, name) {
  if (!catalog.voters.includes(name)) return false;
  const leads = name === catalog.leader;
  return h('span', { class: 'catalog', title: leads ? 'leads the catalog' : 'votes in the catalog' }, leads ? '◆' : '◇');
}

// nodeState returns the tone and the words for the state of a node.
export function nodeState(node) {
  if (node.state === 'dead') return ['bad', 'dead'];
  if (!node.alive && node.state !== 'inactive') return ['bad', `not heard for ${since(node.since)}`];
  if (node.state === 'suspect') return ['warn', 'back again'];
  return [{ active: 'ok', inactive: 'off' }[node.state] ?? 'warn', node.drained ? `${node.state} until undrained` : node.state];
}
