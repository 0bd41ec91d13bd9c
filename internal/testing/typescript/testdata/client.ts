// node client.js URL URL URL calls three nodes, of which the last holds only one watch. api.d.ts is generated from their OpenAPI description.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { EventSource } from 'eventsource';
import createClient from 'openapi-fetch';
import type { paths } from './api.js';

const nodes = process.argv.slice(2);
const [a, b] = nodes.map((baseUrl) => createClient<paths>({ baseUrl }));
const named = (name: string) => ({ path: { name } });

async function ok<T>(call: Promise<{ data?: T; error?: unknown }>): Promise<T> {
  const { data, error } = await call;
  assert.equal(error, undefined);
  return data as T;
}

// Each type has a get of its own, with its own argument and result.
async function operations() {
  await ok(a.POST('/v1/groups/{name}', { params: named('visits'), body: { type: 'counter', replicas: 3 } }));
  await ok(a.POST('/v1/types/counter/groups/{name}/call/add', { params: named('visits'), body: 5 }));
  const sum: number = await ok(b.POST('/v1/types/counter/groups/{name}/query/get', { params: named('visits'), body: {} }));
  assert.equal(sum, 5);

  const params = named('user/ann');
  await ok(a.POST('/v1/types/kv/groups/{name}/call/put', { params, body: { key: 'color', value: 'blue' } }));
  const item = await ok(b.POST('/v1/types/kv/groups/{name}/query/get', { params, body: { key: 'color' } }));
  assert.equal(item.value, 'blue');
  const list = await ok(b.POST('/v1/types/kv/groups/{name}/query/list', { params, body: { prefix: 'none' } }));
  assert.equal(list.items.length, 0);
  // @ts-expect-error: that is the argument of another type
  const wrong = await a.POST('/v1/types/kv/groups/{name}/query/get', { params, body: 5 });
  assert.equal(wrong.error?.kind, 'invalid');

  const page = await ok(a.POST('/v1/types/wiki%2Fpage/groups/{name}/query/get', { params: named('home'), body: {} }));
  const empty: typeof page = { words: null, links: null, image: null, next: null };
  assert.deepEqual(page, empty);
}

async function administration() {
  const groups = await ok(a.GET('/v1/groups', { params: { query: { type: 'counter', limit: 10 } } }));
  assert.deepEqual(groups.map((g) => g.name), ['visits']);
  await ok(a.DELETE('/v1/groups/{name}', { params: { ...named('visits'), query: { keep: false }, header: { 'Raftfleet-Admin': '1' } } }));
}

async function locks() {
  const params = named('report');
  const acquire = (owner: string, wait_ms = 0) => ok(a.POST('/v1/types/lock/groups/{name}/call/acquire', { params, body: { owner, ttl_ms: 3600_000, wait_ms } }));
  const release = async (token: string) => (await ok(b.POST('/v1/types/lock/groups/{name}/call/release', { params, body: { token } }))).released;
  const ann = await acquire('ann');
  for (const wait of [0, 10]) {
    const lost = await acquire('bob', wait);
    assert.deepEqual([lost.acquired, lost.owner, await release(lost.token)], [false, 'ann', false]);
  }
  const bob = acquire('bob', 50_000);
  assert.ok(await release(ann.token));
  assert.ok((await bob).token > ann.token);
}

async function queues() {
  const params = named('mails');
  const receive = async (wait_ms: number) => (await ok(b.POST('/v1/types/queue/groups/{name}/call/receive', { params, body: { wait_ms } }))).messages;
  assert.deepEqual([await receive(10), await receive(0)], [[], []]);
  const messages = receive(50_000);
  await ok(a.POST('/v1/types/queue/groups/{name}/call/push', { params, body: { body: 'to: ann', delay_ms: 50 } }));
  assert.equal((await messages)[0].body, 'to: ann');
}

async function transactions() {
  const header = { 'Idempotency-Key': 'order-17' };
  const add = (body: string) => a.POST('/v1/types/wiki%2Fpage/groups/{name}/call/add_word', { params: { ...named('start'), header }, body });
  assert.deepEqual([await ok(add('one')), await ok(add('one'))], [['one'], ['one']]);
  assert.equal((await add('two')).response.status, 422);

  const steps = ['left', 'right'].map((group) => ({ group, type: 'wiki/page', operation: 'add_word', argument: group }));
  for (const node of [a, b]) {
    const { results } = await ok(node.POST('/v1/transactions', { params: { header }, body: { steps } }));
    assert.deepEqual(results, [['left'], ['right']]);
  }
}

// The second watcher is refused at first, and connects again by itself.
async function watches() {
  const url = `${nodes[2]}/v1/types/kv/groups/user%2Fann/watch/get?arg=${encodeURIComponent('{"key":"color"}')}`;
  const next = async (source: EventSource, event: string) => JSON.parse((await once(source, event))[0].data);
  const first = new EventSource(url);
  assert.equal((await next(first, 'message')).value, 'blue');
  const second = new EventSource(url);
  assert.equal((await next(second, 'retry')).kind, 'overloaded');
  first.close();
  assert.equal((await next(second, 'message')).value, 'blue');
  second.close();
}

for (const part of [operations, administration, locks, queues, transactions, watches]) await part();
