// Package nodes tests how nodes join, leave, balance their groups and report problems.
// Its fleets run in one process; see package testbed.
package nodes
