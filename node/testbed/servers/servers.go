// Package servers starts the programs that a province already runs, so that tests meet the real
// ones: Debian's OpenLDAP, PostgreSQL, MariaDB and nginx. Each listens on a free port of 127.0.0.1
// and keeps its files in a temporary directory, which Close removes.
package servers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// ErrNotInstalled is returned when a server's program is not on this machine.
var ErrNotInstalled = errors.New("not installed")

// ForTest starts a server for the length of a test. If the server is not installed, it calls
// tier.Lacks.
func ForTest[S interface{ Close() error }](t testing.TB, start func(context.Context) (S, error)) S {
	t.Helper()
	s, err := start(t.Context())
	if errors.Is(err, ErrNotInstalled) {
		tier.SkipOrFail(t, err.Error())
	}

	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})

	return s
}

// find returns the path of a program, from PATH or else from the directories that match a pattern.
func find(program, debianPackage string, patterns ...string) (string, error) {
	if path, err := exec.LookPath(program); err == nil {
		return path, nil
	}

	for _, pattern := range append(patterns, "/usr/sbin") {
		if paths, _ := filepath.Glob(filepath.Join(pattern, program)); len(paths) > 0 {
			return paths[len(paths)-1], nil
		}
	}

	return "", fmt.Errorf("%s, which is %w: install the package %s", program, ErrNotInstalled, debianPackage)
}

// A process is a running server.
type process struct {
	dir   string
	cmd   *exec.Cmd
	stop  os.Signal // asks the server to end at once
	ended chan struct{}
}

// run starts cmd, which must stay in the foreground, and waits until ready succeeds. The process
// owns dir, also if run fails.
func run(
	ctx context.Context,
	dir string,
	cmd *exec.Cmd,
	stop os.Signal,
	ready func(context.Context) error,
) (*process, error) {
	log, err := os.Create(filepath.Join(dir, "output.log"))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	defer log.Close()

	cmd.Stdout = log
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	p := &process{dir: dir, cmd: cmd, stop: stop, ended: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // a server that ends is reported by ready
		close(p.ended)
	}()

	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()

	for {
		if err = ready(ctx); err == nil {
			return p, nil
		}

		select {
		case <-time.After(50 * time.Millisecond):
			continue
		case <-p.ended:
		case <-ctx.Done():
		}

		output, _ := os.ReadFile(log.Name())
		return nil, errors.Join(fmt.Errorf("starting %s: %w\n%s", filepath.Base(cmd.Path), err, output), p.Close())
	}
}

// Close stops the server and removes its files.
func (p *process) Close() error {
	p.end()
	return os.RemoveAll(p.dir)
}

func (p *process) end() {
	_ = p.cmd.Process.Signal(p.stop) // it may have ended already
	select {
	case <-p.ended:
	case <-time.After(10 * time.Second):
		_ = p.cmd.Process.Kill()
		<-p.ended
	}
}
