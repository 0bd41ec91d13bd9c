// Package worst sends a node the worst input that its HTTP API and the stream of clients allow, in size, count, nesting and slowness. The node is
// a process of its own, with the heap limit that it would set in a container of 1 GiB. It must stay within that, and go on serving others.
package worst
