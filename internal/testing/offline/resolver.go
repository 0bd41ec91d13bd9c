package offline

import (
	"context"
	"encoding/binary"
	"io"
	"net"
)

// ReplaceResolver gives the process a name server in memory, which knows no name. The file of hosts still counts, and so does localhost.
// Call it before the tests run.
func ReplaceResolver() {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go deny(server)
		return client, nil
	}}
}

// deny answers one question as over TCP, with "no such name" (RFC 1035, sections 4.1.1 and 4.2.2).
func deny(conn net.Conn) {
	defer conn.Close()
	const headerBytes, isAnswer, recursionAvailable, noSuchName = 12, 0x80, 0x80, 3
	var size [2]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return
	}
	message := make([]byte, binary.BigEndian.Uint16(size[:]))
	if _, err := io.ReadFull(conn, message); err != nil || len(message) < headerBytes {
		return
	}
	message[2], message[3] = message[2]|isAnswer, recursionAvailable|noSuchName
	_, _ = conn.Write(append(size[:], message...)) // the client may have given up
}
