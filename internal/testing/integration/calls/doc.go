// Package calls tests calls, transactions, global indexes and watches.
// Its fleets run in one process; see package testbed.
package calls
