package chaos

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"syscall"
	"time"
)

// slowDownDisk delays each sync of a node for a while, by up to twice the Raft heartbeat timeout.
// strace holds the system calls back, which works on every file system. The fault counts only if a
// sync was delayed.
func (t *injector) slowDownDisk(ctx context.Context) error {
	n, isLeader := t.pickVictim(ctx)
	if !n.faultMu.TryLock() {
		return nil
	}

	defer n.faultMu.Unlock()

	if err := n.CheckAlive(); err != nil {
		return err
	}

	delay := raftHeartbeat/10 + time.Duration(t.rng.Int64N(int64(2*raftHeartbeat)))
	var trace bytes.Buffer
	strace := exec.Command(
		"strace", "-f", "-qq", "-p", strconv.Itoa(n.Process().Pid), "-e", "signal=none",
		"-e", "trace=fsync,fdatasync",
		"-e", fmt.Sprint("inject=fsync,fdatasync:delay_enter=", delay.Microseconds()),
	)

	// On start-up, strace forks a child that probes the kernel. An early signal must terminate that
	// child too, or Wait never sees the end of the trace.
	strace.Stderr = &trace
	strace.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := strace.Start(); err != nil {
		return fmt.Errorf("slowing the disk of node %s: %w", n.Name, err)
	}

	sleepRandom(ctx, t.rng, t.maxFaultMillis, 2*t.maxFaultMillis)
	// The signal makes strace detach. An error shows up as a trace without delays.
	_ = syscall.Kill(-strace.Process.Pid, syscall.SIGTERM)
	_ = strace.Wait()
	if bytes.Contains(trace.Bytes(), []byte("(DELAYED)")) {
		t.recordFault(faultSlowDisk, isLeader)
	}

	return nil
}
