//go:build integration

package localnet

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// startShellScriptAsNode starts a node whose program is a shell script.
func startShellScriptAsNode(t *testing.T, script string) *Node {
	t.Helper()
	dir := t.TempDir()
	n := &Node{Name: "n", Binary: filepath.Join(dir, "node"), ConfigFile: filepath.Join(dir, "node.yaml")}
	if err := errors.Join(os.WriteFile(n.Binary, []byte("#!/bin/sh\n"+script), 0o700), n.Start()); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = n.Stop() })
	return n
}

func TestRetryReportsAnUnexpectedExit(t *testing.T) {
	n := startShellScriptAsNode(t, "echo disk full; exit 75")
	err := Retry(t.Context(), "nothing", Timeout, func(context.Context) error { return io.EOF }, n)
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		t.Fatalf("Retry() = %v, want an ExitError", err)
	}

	if got := exit.ExitCode(); got != 75 {
		t.Errorf("exit code = %v, want 75", got)
	}

	if !strings.Contains(err.Error(), "disk full") {
		t.Errorf("Retry() = %v, want an error that quotes the log", err)
	}

	if n.Kill() == nil {
		t.Error("Kill() of a failed node = nil, want an error")
	}

	if n.Stop() == nil {
		t.Error("Stop() of a failed node = nil, want an error")
	}
}

func TestKillAndRestart(t *testing.T) {
	n := startShellScriptAsNode(t, "exec sleep 600")
	if n.Start() == nil {
		t.Error("Start() of a running node = nil, want an error")
	}

	if err := errors.Join(n.Kill(), n.CheckAlive(), n.Stop(), n.Start()); err != nil {
		t.Fatalf("killing and restarting = %v, want nil", err)
	}

	if n.Stop() == nil {
		t.Error("Stop() of a process that does not handle SIGTERM = nil, want an error")
	}
}

func TestRetryGivesUp(t *testing.T) {
	err := Retry(t.Context(), "nothing", Timeout, func(context.Context) error { return Permanent(io.EOF) })
	if err != io.EOF {
		t.Errorf("Retry(a permanent error) = %v, want %v", err, io.EOF)
	}

	err = Retry(t.Context(), "nothing", time.Millisecond, func(context.Context) error { return io.EOF })
	if !errors.Is(err, io.EOF) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Retry(a lasting error) = %v, want the timeout and the last error", err)
	}
}
