//go:build unix && !linux

package vfs

import "golang.org/x/sys/unix"

func (f osFile) datasync() error { return f.File.Sync() }

// reserve does nothing: the zeros that follow take the space.
func (f osFile) reserve(from, n int64) {}

// blockBytes returns the unit in which statfs counts blocks. macOS and FreeBSD have no Frsize, and their Bsize is that unit.
func blockBytes(s *unix.Statfs_t) int64 { return int64(s.Bsize) }
