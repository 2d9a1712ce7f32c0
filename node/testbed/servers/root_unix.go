//go:build unix

package servers

import (
	"os"
	"os/exec"
	"syscall"
)

// dropRootPrivileges makes the user nobody own dir and run the commands, if this process runs as
// root. Databases refuse to run as root.
func dropRootPrivileges(dir string, commands ...*exec.Cmd) error {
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
