//go:build !unix

package servers

import "os/exec"

// dropRootPrivileges does nothing on a system without root.
func dropRootPrivileges(string, ...*exec.Cmd) error { return nil }
