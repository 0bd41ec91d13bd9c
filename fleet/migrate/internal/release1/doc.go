// Package release1 reads the data folders of release 1, and finds the last state of each group in them.
//
// The shared log and the configurations of Raft have the same bytes today, so today's readers read them. This package has what
// changed since: headers and bodies of snapshots, entries, sessions, the catalog, the encoding of values, and the type kv. It
// must decide every command as release 1 did, so none of it follows changes of the engine.
package release1
