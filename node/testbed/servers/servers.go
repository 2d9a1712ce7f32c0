// Package servers starts the programs that a province already runs, so that tests run against the
// real software: Debian's OpenLDAP, PostgreSQL, MariaDB, Derby, nginx and Tinyproxy. Each listens on a
// free port of 127.0.0.1 and keeps its files in a temporary directory, which Close removes.
package servers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// ErrNotInstalled is returned when a server's program is not on this machine.
var ErrNotInstalled = errors.New("not installed")

// StartForTest starts a server for the duration of a test. If the server is not installed, it calls
// tier.SkipOrFail.
func StartForTest[S interface{ Close() error }](t testing.TB, start func(context.Context) (S, error)) S {
	t.Helper()
	server, err := start(t.Context())
	if errors.Is(err, ErrNotInstalled) {
		tier.SkipOrFail(t, err.Error())
	}

	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := server.Close(); err != nil {
			t.Error(err)
		}
	})

	return server
}

// findProgram returns the path of a program, from PATH or else from the directories that match a
// pattern.
func findProgram(program, debianPackage string, patterns ...string) (string, error) {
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
	dir        string
	cmd        *exec.Cmd
	stopSignal os.Signal // asks the server to exit immediately
	checkReady func(context.Context) error
	exited     chan struct{}
}

// startProcess starts cmd, which must stay in the foreground, and waits until checkReady succeeds.
// It takes ownership of dir even if it fails.
func startProcess(
	ctx context.Context,
	dir string,
	cmd *exec.Cmd,
	stopSignal os.Signal,
	checkReady func(context.Context) error,
) (*process, error) {
	logFile, err := os.Create(filepath.Join(dir, "output.log"))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	defer logFile.Close()

	cmd.Stdout = logFile
	cmd.Stderr = logFile
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	p := &process{dir: dir, cmd: cmd, stopSignal: stopSignal, checkReady: checkReady, exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // if the server exits, checkReady reports the error
		close(p.exited)
	}()

	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()

	for {
		if err = checkReady(ctx); err == nil {
			return p, nil
		}

		select {
		case <-time.After(50 * time.Millisecond):
			continue
		case <-p.exited:
		case <-ctx.Done():
		}

		output, _ := os.ReadFile(logFile.Name())
		return nil, errors.Join(fmt.Errorf("starting %s: %w\n%s", filepath.Base(cmd.Path), err, output), p.Close())
	}
}

// newListeningCheck returns a check for startProcess that succeeds once address accepts connections.
func newListeningCheck(address string) func(context.Context) error {
	return func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}

		return conn.Close()
	}
}

// Close stops the server and removes its files.
func (p *process) Close() error {
	p.terminate()
	return os.RemoveAll(p.dir)
}

func (p *process) terminate() {
	_ = p.cmd.Process.Signal(p.stopSignal) // the process may have exited already
	select {
	case <-p.exited:
	case <-time.After(10 * time.Second):
		_ = p.cmd.Process.Kill()
		<-p.exited
	}
}
