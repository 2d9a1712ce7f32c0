package patrol

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
)

//go:embed phone.js
var phoneScript []byte

// An engine is a directory with the WebAssembly of one build.
type engine struct{ dir string }

// output runs a program. An error includes the end of its messages.
func output(ctx context.Context, program string, args ...string) ([]byte, error) {
	out, err := exec.CommandContext(ctx, program, args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s: %w: %s", program, err, bytes.TrimSpace(exit.Stderr[max(0, len(exit.Stderr)-600):]))
	}
	return out, err
}

// build compiles the source around the working directory.
func (e engine) build(ctx context.Context) error {
	_, err := output(ctx, "go", "run", "github.com/hutong-project/hutong/cmd/hutong-wasm/generate", "-fast", "-o", e.dir)
	return err
}

// checkOut takes the files of the baseline from git.
func (e engine) checkOut(ctx context.Context) error {
	for _, name := range []string{"verdict.wasm.br", "wasm_exec.js"} {
		content, err := output(ctx, "git", "show", baseline+":node/console/static/patrol/"+name)
		if err != nil {
			return err
		}
		if err := e.write(name, content); err != nil {
			return err
		}
	}
	return nil
}

func (e engine) write(name string, content []byte) error {
	path := filepath.Join(e.dir, name)
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600))
}

// measure gives a node's answers to one process, and opens the stored pack in another. The baseline does the same work in both, so it
// needs only the second.
func (e engine) measure(ctx context.Context, answers [][]byte, c checks, old bool) (t Times, _ error) {
	text, err := json.Marshal(c)
	err = errors.Join(err, e.write("checks.json", text), e.write("phone.js", phoneScript))
	for i, answer := range answers {
		err = errors.Join(err, e.write(filepath.Join("answers", strconv.Itoa(i)), answer))
	}
	if err != nil {
		return t, err
	}
	steps := []string{"install", "open"}
	if old {
		steps = []string{"baseline"}
	}
	for _, step := range steps {
		out, err := output(ctx, "node", filepath.Join(e.dir, "phone.js"), step)
		if err != nil {
			return t, err
		}
		if err := json.Unmarshal(out, &t); err != nil {
			return t, err
		}
	}
	return t, nil
}
