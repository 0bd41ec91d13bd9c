//go:build linux || darwin

package fleets3

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// limitUnsent keeps the kernel from accepting megabytes that a slow uplink needs minutes to send. That time would look like a stall. Bytes
// in flight do not count, so fast connections are as fast as before.
func limitUnsent(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, 128<<10) // uploads also work without it
	})
}
