package photos

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A reader is a program that takes files as arguments, and prints `FILE QRCode "TEXT"` for each code.
type reader struct {
	name    string
	command []string
}

// read returns the texts by file, and the CPU time of the process without that of its start. Files are relative to dir.
func (r reader) read(ctx context.Context, dir string, files []string) (texts map[string]string, took time.Duration, err error) {
	_, start, err := r.run(ctx, dir, nil)
	if start == 0 && err != nil { // without files, ZXingReader starts and then fails
		return nil, 0, err
	}
	out, took, err := r.run(ctx, dir, files)
	texts = map[string]string{}
	for line := range strings.Lines(out) {
		if file, text, ok := strings.Cut(line, ` QRCode "`); ok {
			texts[file] = strings.TrimSuffix(text, "\"\n")
		}
	}
	return texts, took - start, err
}

func (r reader) run(ctx context.Context, dir string, files []string) (out string, took time.Duration, err error) {
	cmd := exec.CommandContext(ctx, r.command[0], slices.Concat(r.command[1:], files)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOMAXPROCS=1") // or idle cores would add their collector's time
	out, err = output(ctx, cmd)
	if cmd.ProcessState != nil {
		took = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	return out, took, err
}

// output runs a command. An error includes the end of its messages.
func output(ctx context.Context, cmd *exec.Cmd) (string, error) {
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, bytes.TrimSpace(exit.Stderr[max(0, len(exit.Stderr)-400):]))
	}
	return string(out), cmp.Or(ctx.Err(), err)
}

//go:embed probe/probe.go
var probeSource []byte

const probeMain = `package main

import "os"

func main() {
	if err := Run(os.Args[1:]); err != nil {
		panic(err)
	}
}
`

// buildOld compiles the probe with a commit of the repository around the working directory. It works in dir, which must exist.
func buildOld(ctx context.Context, commit, dir string) (reader, error) {
	in := func(dir, program string, args ...string) (string, error) {
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Dir = dir
		return output(ctx, cmd)
	}
	root, err := in("", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return reader{}, err
	}
	if _, err := in(strings.TrimSpace(root), "git", "archive", "--prefix=source/", "-o", filepath.Join(dir, "source.tar"), "--", commit); err != nil {
		return reader{}, err
	}
	if _, err := in(dir, "tar", "-xf", "source.tar"); err != nil {
		return reader{}, err
	}
	source, program := filepath.Join(dir, "source"), filepath.Join(dir, "old")
	if err := errors.Join(
		os.WriteFile(filepath.Join(source, "probe.go"), bytes.Replace(probeSource, []byte("\npackage probe"), []byte("\npackage main"), 1), 0o600),
		os.WriteFile(filepath.Join(source, "probe_main.go"), []byte(probeMain), 0o600),
	); err != nil {
		return reader{}, err
	}
	_, err = in(source, "go", "build", "-o", program, "probe.go", "probe_main.go")
	return reader{commit, []string{program}}, err
}
