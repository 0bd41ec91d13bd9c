//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
)

// inside is an environment variable that is set for the process that runs the test. It is in a mount namespace of its own, so that its
// volumes disappear with it, and if the user is not root, in a user namespace where it may do everything.
const inside = "FLEETCHAOS_INSIDE"

func enclosed() bool { return os.Getenv(inside) != "" }

// enclose runs this program again in its namespaces and returns its exit status. With offline, it also gets a network
// namespace.
func enclose(args []string, offline bool) (status int, err error) {
	runtime.LockOSThread() // the system kills the child when the thread that started it ends
	defer runtime.UnlockOSThread()
	cmd := exec.Command("/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL, Setpgid: true}
	if offline {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWNET
	}
	if os.Getuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	if err := cmd.Start(); err != nil {
		return 2, fmt.Errorf("create namespaces: %w: run it as root, or allow user namespaces; in a container, allow what --cap-add SYS_ADMIN --cap-add NET_ADMIN --device /dev/net/tun allows", err)
	}
	go func() {
		for s := range signals {
			cmd.Process.Signal(s)
		}
	}()
	err = cmd.Wait()
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.Exited() {
		return exit.ExitCode(), nil
	}
	if err != nil {
		return 1, fmt.Errorf("the test ended early: %w", err)
	}
	return 0, nil
}

// volumeBytes is the size of the volume of each node.
const volumeBytes = 128 << 20

// mountVolume mounts a volume of its own on the folder of a node, in memory.
func mountVolume(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := syscall.Mount("fleetchaos", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=700", volumeBytes)); err != nil {
		return fmt.Errorf("mount a volume on %s: %w: run it as root", dir, err)
	}
	return nil
}

// keepMountsPrivate makes sure that the volumes are seen only by this process and its nodes.
func keepMountsPrivate() error {
	return syscall.Mount("none", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, "")
}
