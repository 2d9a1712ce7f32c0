//go:build integration

package main

import (
	"bytes"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// A node is stopped after stopMoments different delays. They start firstMoments apart and grow until
// the node is serving. A busy machine adds more, until the node has reached that point often enough.
const (
	stopMoments  = 14
	firstMoments = 3 * time.Millisecond
)

// assertStopsCleanly repeatedly starts a node with an empty data directory and sends SIGTERM after
// a growing delay, alternately once and repeatedly. The node must exit with 0. The signal may kill
// it only before it has written or logged anything.
func assertStopsCleanly(ts *testscript.TestScript, _ bool, args []string) {
	config := ts.MkAbs(args[0])
	data := ts.MkAbs(args[1])
	cleanExits := 0
	for i := 0; i < stopMoments || cleanExits < stopMoments/2; i++ {
		if i == 5*stopMoments {
			ts.Fatalf("%d of %d starts came far enough to end in order: the test shows nothing", cleanExits, i)
		}

		ts.Check(os.RemoveAll(data))
		delay := firstMoments * time.Duration(i+i*i/3)
		output, exit := stopAfter(ts, config, delay, i%2 == 1)
		_, statErr := os.Stat(data)
		switch status := exit.Sys().(syscall.WaitStatus); {
		case exit.Success():
			cleanExits++
		case !status.Signaled() || status.Signal() != syscall.SIGTERM:
			ts.Fatalf("SIGTERM %s after the start: %s, want exit code 0\n%s", delay, exit, output)
		case len(output) > 0 || statErr == nil:
			ts.Fatalf("SIGTERM %s after the start: %s although the node had begun, want exit code 0\n%s",
				delay, exit, output)
		}
	}
}

func stopAfter(
	ts *testscript.TestScript,
	config string,
	delay time.Duration,
	repeatSignal bool,
) (output []byte, exit *os.ProcessState) {
	var log bytes.Buffer
	path, err := exec.LookPath("hutong")
	ts.Check(err)
	c := exec.Command(path, "node", "run", "--config", config)
	c.Env = append(os.Environ(), "HUTONG_PASSPHRASE="+ts.Getenv("HUTONG_PASSPHRASE"))
	c.Stdout = &log
	c.Stderr = &log
	ts.Check(c.Start())
	ended := make(chan struct{})
	go func() {
		_ = c.Wait() // the exit status is in c.ProcessState
		close(ended)
	}()

	killTimer := time.AfterFunc(time.Minute, func() { _ = c.Process.Kill() })
	defer killTimer.Stop()

	next := time.NewTimer(delay)
	defer next.Stop()

	for {
		select {
		case <-ended:
			return log.Bytes(), c.ProcessState
		case <-next.C:
			_ = c.Process.Signal(syscall.SIGTERM) // it may be gone already
			if repeatSignal {
				next.Reset(time.Millisecond)
			}
		}
	}
}
