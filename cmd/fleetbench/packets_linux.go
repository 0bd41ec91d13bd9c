package main

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// packetsSent returns how many packets with data each open TCP socket of this process has sent, by its inode.
// Retransmissions do not count.
func packetsSent() (map[uint64]uint32, error) {
	open, err := os.ReadDir("/proc/self/fd")
	sent := make(map[uint64]uint32)
	for _, entry := range open {
		fd, _ := strconv.Atoi(entry.Name())
		var file unix.Stat_t
		tcp, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil && unix.Fstat(fd, &file) == nil { // otherwise it is not a TCP socket, or was just closed
			sent[file.Ino] = tcp.Data_segs_out - tcp.Total_retrans
		}
	}
	return sent, err
}
