//go:build unix && !linux

package localnet

import "syscall"

// childAttributes puts a node in its own process group, so that Ctrl-C reaches only the parent,
// which then stops the nodes gracefully.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
