package localnet

import "syscall"

// childAttributes puts a node in its own process group, so that Ctrl-C reaches only the parent,
// which then stops the nodes gracefully. The kernel kills the node if the parent dies.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
