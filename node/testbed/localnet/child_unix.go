//go:build unix

package localnet

import (
	"os"
	"os/exec"
	"syscall"
)

// askToStop asks a child process to shut down.
func askToStop(p *os.Process) error { return p.Signal(syscall.SIGTERM) }

// wasKilled reports whether os.Process.Kill ended a process.
func wasKilled(exit *exec.ExitError) bool {
	return exit.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
}
