// Package older compiles an older commit of Hutong, so that a benchmark can compare with it. It needs git, tar and go, and a clone as the
// working directory.
package older

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Output runs a command that was made with ctx. An error includes the end of its messages.
func Output(ctx context.Context, cmd *exec.Cmd) (string, error) {
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, bytes.TrimSpace(exit.Stderr[max(0, len(exit.Stderr)-400):]))
	}
	return string(out), cmp.Or(ctx.Err(), err)
}

// Build adds files to the source of a commit, compiles the targets, and returns the program's path. It works in dir, which must exist.
func Build(ctx context.Context, commit, dir string, added map[string][]byte, targets ...string) (string, error) {
	in := func(dir, program string, args ...string) (string, error) {
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Dir = dir
		return Output(ctx, cmd)
	}
	root, err := in("", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return "", err
	}
	if _, err := in(strings.TrimSpace(root), "git", "archive", "--prefix=source/", "-o", filepath.Join(dir, "source.tar"), "--", commit); err != nil {
		return "", err
	}
	if _, err := in(dir, "tar", "-xf", "source.tar"); err != nil {
		return "", err
	}
	source, program := filepath.Join(dir, "source"), filepath.Join(dir, "old")
	for name, content := range added {
		if err := os.WriteFile(filepath.Join(source, name), content, 0o600); err != nil {
			return "", err
		}
	}
	// With -trimpath, the build cache also serves the next temporary directory.
	_, err = in(source, "go", append([]string{"build", "-trimpath", "-o", program}, targets...)...)
	return program, err
}
