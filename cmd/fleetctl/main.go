// Command fleetctl inspects and changes a fleet. It uses the admin API of one node. It does not matter which one.
//
//	fleetctl status             the fleet, its nodes and its problems
//	fleetctl node ls|show|drain|undrain|forget|check|wait|scrub
//	fleetctl group ls|show|members|add|scale|place|rm|transfer|recover
//	fleetctl balance status|plan|moves|skew|explain|whatif|pause|resume|limits
//	fleetctl catalog recover
//	fleetctl backup create|ls|inspect|verify|restore
//	fleetctl archive ls|rm
//	fleetctl erase                       what was deleted, from the files of all nodes
//	fleetctl certs DIR NODE…             certificates, keys and tokens
//	fleetctl gossip members
//	fleetctl call  GROUP OP [JSON]
//	fleetctl query GROUP OP [JSON]
//	fleetctl watch GROUP OP [JSON]       the result, and each new one
//	fleetctl sql [QUERY]                 on all objects, or on a backup
//	fleetctl export | import
//	fleetctl row get|put|delete
//	fleetctl log inspect|verify DIR      of a stopped node
//	fleetctl top | events [-f] | doctor | version | completion
//
// Results go to stdout, everything else to stderr. On a terminal they are tables; elsewhere their columns are separated by
// tabs. -o json prints the fields of the admin API.
//
// Exit codes: 0 done, 1 error, 2 usage, 3 unreachable, 4 not found, 5 unhealthy or
// check failed, 6 refused, 7 outcome unknown, 130 interrupted.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/term"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal cancels the command. A second one ends the process at once.
	context.AfterFunc(ctx, stop)
	if !signal.Ignored(syscall.SIGHUP) { // so a backup cleans up when its terminal is closed, and goes on under nohup
		ctx, _ = signal.NotifyContext(ctx, syscall.SIGHUP) // never stopped: both the shell and the kernel send one
	}
	width, _, _ := term.GetSize(int(os.Stdout.Fd())) // 0 if it is no terminal
	os.Exit(execute(ctx, &app{
		in: os.Stdin, out: os.Stdout, errs: os.Stderr,
		inTerminal:  term.IsTerminal(int(os.Stdin.Fd())),
		outTerminal: term.IsTerminal(int(os.Stdout.Fd())),
		errTerminal: term.IsTerminal(int(os.Stderr.Fd())),
		width:       width,
		env:         os.Getenv,
		poll:        time.Second,
	}, os.Args[1:]))
}
