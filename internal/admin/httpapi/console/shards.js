// The shards of global indexes are groups too. A fleet can have many, so lists leave them out unless they are asked for.

export const shardType = 'raftfleet.index';

// afterShards sorts after the names of all shards, which are adjacent.
export const afterShards = `${shardType}/\u{10ffff}`;

export const isShard = (g) => g.type === shardType;

export const withoutShards = (list) => list.filter((g) => !isShard(g));

// rankedRoom is how many more groups a ranking is asked for, so that it is still full without its shards.
export const rankedRoom = 100;

// skipShards takes the answer for a page of groups by name, and the one for the page that follows the shards. It returns the first as
// if there were no shards, or nothing while an answer that it needs is missing.
export function skipShards(page, rest) {
  const first = page?.answer?.findIndex(isShard) ?? -1;
  if (first < 0) return page;
  return rest?.answer ? { answer: [...page.answer.slice(0, first), ...rest.answer], skipped: true } : rest;
}
