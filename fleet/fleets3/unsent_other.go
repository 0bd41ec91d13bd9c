//go:build !linux && !darwin

package fleets3

import "syscall"

func limitUnsent(_, _ string, _ syscall.RawConn) error { return nil }
