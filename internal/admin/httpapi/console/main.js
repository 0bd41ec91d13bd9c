// Shows the page that the address names, and keeps it current.

import { act } from './acts.js';
import { h, update } from './dom.js';
import * as fleet from './fleet.js';
import { readHistory, readHistoryOfRow } from './history.js';
import { findKey, index, indexes } from './indexes.js';
import * as inside from './inside.js';
import { groups, happened, moving } from './lists.js';
import { allowActs, copy } from './parts.js';
import * as reads from './reads.js';
import * as rows from './rows.js';
import { Stream } from './stream.js';
import { group, node } from './things.js';
import { work } from './work.js';
import { clock, count, now } from './words.js';

const pages = { '': fleet, groups, moves: moving, events: happened, group, node, indexes, index, work };
const links = [['', 'Fleet'], ['groups', 'Groups'], ['moves', 'Moves'], ['events', 'Events'], ['indexes', 'Indexes'], ['work', 'Work']];

const main = document.getElementById('main');
const search = document.getElementById('search');
const stored = `raftfleet-token ${location.pathname}`; // for this fleet and tab only, and never a cookie, which other sites could use

// pageOf reads an address such as #/groups?prefix=order or #/group/NAME.
function pageOf(hash) {
  const [path, query] = hash.replace(/^#\/?/, '').split(/\?(.*)/s);
  const [name, thing = ''] = path.split(/\/(.*)/s);
  return { name: Object.hasOwn(pages, name) ? name : '', thing: decoded(thing), query: new URLSearchParams(query) };
}

function decoded(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // typed by hand
  }
}

let page = pageOf(location.hash);
const stream = new Stream(render, () => sessionStorage.getItem(stored));
reads.connect(stream.token, render);

function open() {
  const before = page;
  page = pageOf(location.hash);
  if (document.activeElement !== search) search.value = page.query.get('prefix') ?? '';
  stream.follow(['/v1/status', ...pages[page.name].questions(page)]);
  const other = before.name !== page.name || before.thing !== page.thing;
  if (other) {
    main.replaceChildren();
    reads.forget();
  }
  render();
  if (other) scrollTo(0, 0);
}

function render() {
  allowActs(stream.role === 'all');
  inside.allowStates(stream.seesStates);
  const status = stream.answers['/v1/status']?.answer;
  const problems = status?.problems.length ?? 0;
  const content = stream.failure?.status === 401 ? login() : pages[page.name].show(page, (question) => stream.answers[question]);
  update(main, h('main', { id: 'main', tabindex: '-1', class: stream.live || !stream.heard ? '' : 'old' }, content));
  update(document.getElementById('nav'), h('nav', { id: 'nav', 'aria-label': 'Pages' }, links.map(([name, text], i) =>
    h('a', { href: `#/${name}`, title: `Press ${i + 1}`, 'aria-current': page.name === name && 'page' }, text, name === '' && problems > 0 && h('span', { class: 'badge' }, String(problems))))));
  connection(status);
  document.title = `${problems ? `(${problems}) ` : ''}${page.thing || (links.find(([name]) => name === page.name)?.[1] ?? page.name)} · raftfleet`;
}

// connection says whether what the page shows is current, and where else to look.
function connection(status) {
  const live = stream.live;
  update(document.getElementById('state'), h('div', { id: 'state', role: 'status' },
    h('span', { class: `dot ${live ? 'ok pulse' : stream.heard ? 'bad' : 'off'}` }), live ? 'live' : stream.heard ? 'old data' : 'connecting', status && h('span', { class: 'quiet' }, ` from ${status.node}`)));
  const notice = document.getElementById('notice');
  if (live || !stream.failure && !stream.heard || stream.failure?.status === 401) {
    notice.replaceChildren();
    return;
  }
  const others = (status?.nodes ?? []).filter((n) => n.alive && n.admin && n.name !== status.node).slice(0, 5);
  update(notice, h('div', { id: 'notice', role: 'alert' }, h('p', {},
    h('strong', {}, stream.heard ? `What you see is from ${clock(stream.heard + now() - Date.now())}. ` : ''),
    `No connection${status ? ` to node ${status.node}` : ''}: ${stream.failure?.error ?? 'it does not answer'}. ${stream.failure?.remedy ? `${stream.failure.remedy}. ` : ''}Trying again.`,
    others.length > 0 && [' Look from another node: ', others.map((n) => [h('a', { href: `${location.protocol}//${n.admin}/${location.hash}` }, n.name), ' '])])));
}

function login() {
  const wrong = sessionStorage.getItem(stored);
  return h('form', { id: 'login', class: 'panel' },
    h('h1', {}, 'This node asks for a token'),
    h('p', {}, wrong ? 'The node does not accept the last one.' : 'It is one of those in the file that fleetd run got with --admin-token-file. This tab keeps it until you close it.'),
    h('label', {}, 'Token ', h('input', { name: 'token', type: 'password', autocomplete: 'off', required: true, autofocus: true })),
    h('button', { type: 'submit' }, 'Look at the fleet'));
}

document.addEventListener('submit', (event) => {
  event.preventDefault();
  if (event.target.id === 'query') return inside.runQuery(event.target);
  if (event.target.id === 'find-rows') return rows.searchRows(event.target);
  if (event.target.id === 'find-key') return findKey(event.target);
  if (event.target.id === 'history') return readHistory(event.target);
  reads.forget();
  sessionStorage.setItem(stored, new FormData(event.target).get('token').trim());
  stream.reconnect();
});

document.addEventListener('click', (event) => {
  const button = event.target.closest('button');
  if (button?.dataset.copy) copy(button, render);
  if (button?.dataset.path) act(button, sessionStorage.getItem(stored));
  if (button?.id === 'read-state') inside.readState();
  if (button?.id === 'read-tables') inside.readTables();
  if (button?.id === 'read-older') readHistory();
  if (button?.dataset.table) rows.openTable(button.dataset.table);
  if (button?.dataset.open) rows.openRow(Number(button.dataset.open));
  if (button?.dataset.of) readHistoryOfRow(button.dataset.of, button.dataset.changes);
  if (button?.dataset.turn) rows.turnPage(button.dataset.turn);
});

document.addEventListener('change', (event) => {
  if (event.target.matches('#query select')) inside.chooseQuery(event.target.value);
});

let typing = 0; // the timer that waits for the end of a word, so that not every letter asks the node

function find() {
  clearTimeout(typing);
  typing = 0;
  const query = new URLSearchParams(page.name === 'groups' ? page.query : '');
  query.delete('after');
  query.set('prefix', search.value);
  const address = `#/groups?${query}`;
  if (page.name === 'groups') history.replaceState(null, '', address);
  else history.pushState(null, '', address);
  open();
}

search.addEventListener('input', () => {
  clearTimeout(typing);
  typing = setTimeout(find, 150);
});

document.addEventListener('keydown', (event) => {
  const inField = event.target.matches('input, select');
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.key === 'Escape' && inField) event.target.blur();
  if (event.key === 'Enter' && event.target === search) {
    if (typing) return find(); // the list is of what was typed before
    search.blur();
    main.querySelector('tbody a')?.click();
  }
  if (inField) return;
  if (event.key === '/') {
    event.preventDefault();
    search.select();
  }
  const link = links[Number(event.key) - 1];
  if (link) location.hash = `#/${link[0]}`;
});

addEventListener('hashchange', open);
setInterval(render, 1000); // times go on, and silence shows
open();
