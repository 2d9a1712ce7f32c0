package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/testbed/localnet"
)

func (r *ageRun) recordCost(operation string, wall, cpu time.Duration, peakMemory int64) {
	if r.costsByOperation[operation] == nil {
		r.operations = append(r.operations, operation)
	}

	cost := AgeCost{Wall: milliseconds(wall), CPU: milliseconds(cpu), Peak: mib(peakMemory)}
	r.costsByOperation[operation] = append(r.costsByOperation[operation], cost)
	if r.options.Large { // Report the cost now, because a later step may fail an hour from now.
		r.options.Progress(fmt.Sprintf("  %-54s %s", operation, cost.describe()))
	}
}

// startMeter starts to measure a running process. Calling the returned function records the cost so
// far.
func (r *ageRun) startMeter(operation string, n *localnet.Node) (record func()) {
	if n == r.mirror {
		operation += ": mirror"
	}

	// Reset the peak resident memory. If this fails, the peak covers the whole life of the process.
	pid := n.Process().Pid
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)

	startedAt := time.Now()
	cpuUsed := startCPUTimer([]int{pid})
	return func() { r.recordCost(operation, time.Since(startedAt), cpuUsed(), memoryOf(pid).peak) }
}

// measure calls work and, if it succeeds, records the resources that n used in the meantime.
func (r *ageRun) measure(operation string, n *localnet.Node, work func() error) error {
	record := r.startMeter(operation, n)
	if err := work(); err != nil {
		return fmt.Errorf("%s: %w", operation, err)
	}

	record()
	return nil
}

// measureCommand runs and measures a hutong command under the same memory limit as the node.
func (r *ageRun) measureCommand(ctx context.Context, operation string, args ...string) error {
	hutongCommand, err := r.newHutongCommandLine(agedNodeMemory)
	if err != nil {
		return err
	}

	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, hutongCommand[0], slices.Concat(hutongCommand[1:], args)...)
	cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+r.Operator, "HUTONG_LANG=en")
	cmd.Stdout = &out
	cmd.Stderr = &out
	startedAt := time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}

	exitCh := make(chan error)
	go func() { exitCh <- cmd.Wait() }()

	// The peak is polled, because the peak in a child's resource usage starts at the parent's
	// value.
	var peakMemory int64
	for tick := time.Tick(10 * time.Millisecond); ; {
		select {
		case <-tick:
			peakMemory = max(peakMemory, memoryOf(cmd.Process.Pid).peak)
		case err := <-exitCh:
			cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			r.recordCost(operation+": command", time.Since(startedAt), cpu, peakMemory)
			if err != nil {
				return fmt.Errorf("%w: %s", err, &out)
			}

			return nil
		}
	}
}

// awaitIdle waits for at most a minute until the processes are idle, so that compactions and the
// remaining work of one operation do not count towards the next. A large run keeps its background
// work, and does not wait.
func (r *ageRun) awaitIdle(ctx context.Context) {
	if r.options.Large {
		return
	}

	var pids []int
	for _, n := range r.servers() {
		pids = append(pids, n.Process().Pid)
	}

	const window = 100 * time.Millisecond
	for range time.Minute / window {
		cpuUsed := startCPUTimer(pids)
		err := delay.Sleep(ctx, window)
		if err != nil || cpuUsed() < window/25 {
			return
		}
	}
}

// await repeats check until it passes or n exits. The pauses grow, because each attempt adds to the
// CPU time that is being measured. A long wait reports its reason each minute.
func (r *ageRun) await(ctx context.Context, description string, n *localnet.Node, check func() error) error {
	startedAt := time.Now()
	reportedAt := startedAt
	timeout := syncTimeout + time.Duration(r.Log.Events)*100*time.Microsecond
	// The node uses only a small share of a core to examine batches.
	timeout += time.Duration(r.Log.Singles) * time.Millisecond
	return localnet.Retry(ctx, description, timeout, func(ctx context.Context) error {
		err := check()
		if err == nil {
			return nil
		}

		if time.Since(reportedAt) > time.Minute {
			r.options.Progress(fmt.Sprintf("  waiting for %s: %v", description, err))
			reportedAt = time.Now()
		}

		return errors.Join(err, delay.Sleep(ctx, min(20*time.Millisecond+time.Since(startedAt)/4, time.Second)))
	}, n, r.node)
}
