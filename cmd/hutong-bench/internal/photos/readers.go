package photos

import (
	"bytes"
	"context"
	_ "embed"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/older"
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
	out, err = older.Output(ctx, cmd)
	if cmd.ProcessState != nil {
		took = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	return out, took, err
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
	program, err := older.Build(ctx, commit, dir, map[string][]byte{
		"probe.go": bytes.Replace(probeSource, []byte("\npackage probe"), []byte("\npackage main"), 1), "probe_main.go": []byte(probeMain),
	}, "probe.go", "probe_main.go")
	return reader{commit, []string{program}}, err
}
