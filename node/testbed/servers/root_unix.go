//go:build unix

package servers

import (
	"os"
	"os/exec"
	"syscall"
)

// withoutRoot gives dir to the user nobody and has the commands run as that user, if this process
// is root. Databases refuse root.
func withoutRoot(dir string, commands ...*exec.Cmd) error {
	const nobody = 65534
	if os.Geteuid() != 0 {
		return nil
	}

	for _, cmd := range commands {
		cmd.Dir = dir
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}

	return os.Chown(dir, nobody, nobody)
}
