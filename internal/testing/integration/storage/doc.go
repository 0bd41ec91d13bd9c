// Package storage tests backups, restores, rewinds, scans, edits and damaged disks.
// Its fleets run in one process; see package testbed.
package storage
