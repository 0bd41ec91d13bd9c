//go:build !linux || race

package wire

import "net"

// withRawIO changes connections only on Linux. The race detector would not see raw system calls.
func withRawIO(conn net.Conn) net.Conn { return conn }
