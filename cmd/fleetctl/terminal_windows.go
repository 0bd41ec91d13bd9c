package main

import (
	"os"

	"golang.org/x/sys/windows"
)

// A Windows console prints escape sequences as text unless it is told to interpret them.
func init() {
	for _, f := range []*os.File{os.Stdout, os.Stderr} {
		var mode uint32
		if console := windows.Handle(f.Fd()); windows.GetConsoleMode(console, &mode) == nil {
			_ = windows.SetConsoleMode(console, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) // all versions that Go supports have it
		}
	}
}
