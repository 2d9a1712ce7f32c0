//go:build !unix

package servers

import "os/exec"

// withoutRoot does nothing on a system without root.
func withoutRoot(string, ...*exec.Cmd) error { return nil }
