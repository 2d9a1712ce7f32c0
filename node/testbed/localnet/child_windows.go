package localnet

import (
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/windows"
)

// childAttributes puts a node in its own process group, so that Ctrl-C reaches only the parent,
// which then stops the nodes gracefully.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
}

// askToStop sends Ctrl-Break to a child's process group, which Go delivers as os.Interrupt. It
// fails without a console.
func askToStop(p *os.Process) error {
	var sendErr error

	// The handle keeps the ID from being reused. There is no handle once the process has been
	// waited for.
	err := p.WithHandle(func(uintptr) {
		sendErr = windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(p.Pid))
	})
	if err != nil {
		return err
	}

	return sendErr
}

// wasKilled reports whether os.Process.Kill may have ended a process. Windows records only the exit
// code that Kill sets.
func wasKilled(exit *exec.ExitError) bool { return exit.ExitCode() == 1 }
