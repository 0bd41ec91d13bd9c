//go:build !linux

package main

import "errors"

func packetsSent() (map[uint64]uint32, error) { return nil, errors.New("counting packets needs Linux") }
