// The shards of global indexes are groups too. A fleet can have many, so lists leave them out unless they are asked for.

import { h } from './dom.js';
import { quiet } from './parts.js';

export const shardType = 'raftfleet.index';

// anyShard is a question whose answer is empty if the fleet has no shards.
export const anyShard = `/v1/groups?prefix=${shardType}/&limit=1`;

export const hasShards = (answer) => answer(anyShard)?.answer?.length > 0;

export const leftOut = (href) => quiet('The shards of global indexes are left out. ', h('a', { href }, 'List the shards'));
