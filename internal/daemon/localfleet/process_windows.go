package localfleet

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// children is a job object that is never closed. Windows closes it when this process ends, and then kills the processes in it.
var children = sync.OnceValues(func() (windows.Handle, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return 0, err
	}
	jobLimits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&jobLimits)), uint32(unsafe.Sizeof(jobLimits)))
	return job, err
})

// jobLimits is global because its address is passed as a number, which would be wrong after a stack has moved.
var jobLimits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION

// startChild starts a process that dies with this one.
func startChild(cmd *exec.Cmd) error {
	job, err := children()
	if err != nil {
		return fmt.Errorf("create a job object: %w", err)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
	if err := cmd.Start(); err != nil {
		return err
	}
	var unassigned error
	err = cmd.Process.WithHandle(func(h uintptr) { unassigned = windows.AssignProcessToJobObject(job, windows.Handle(h)) })
	if err = errors.Join(err, unassigned); err != nil {
		cmd.Process.Kill()
		cmd.Wait()
		return fmt.Errorf("add the process to a job object: %w", err)
	}
	return nil
}

// terminate asks the process to stop in order. A Go program receives Ctrl+Break as os.Interrupt.
func (p *process) terminate() error {
	if !p.running() {
		return os.ErrProcessDone
	}
	return windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(p.pid()))
}

// Pause fails, since Windows has no SIGSTOP.
func (n *Node) Pause() error {
	return fmt.Errorf("localfleet: pause node %s: %w", n.Name, errors.ErrUnsupported)
}

// Continue fails, as Pause does.
func (n *Node) Continue() error {
	return fmt.Errorf("localfleet: continue node %s: %w", n.Name, errors.ErrUnsupported)
}
