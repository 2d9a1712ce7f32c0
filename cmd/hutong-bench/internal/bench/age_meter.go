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

func (r *ageRun) record(operation string, wall, cpu time.Duration, peak int64) {
	if r.costs[operation] == nil {
		r.operations = append(r.operations, operation)
	}

	cost := AgeCost{Wall: milliseconds(wall), CPU: milliseconds(cpu), Peak: mib(peak)}
	r.costs[operation] = append(r.costs[operation], cost)
	if r.options.Large { // a later step may fail, an hour from now
		r.options.Progress(fmt.Sprintf("  %-54s %s", operation, cost.describe()))
	}
}

// meter starts to measure a running process. Calling the result records the cost so far.
func (r *ageRun) meter(operation string, n *localnet.Node) (record func()) {
	if n == r.mirror {
		operation += ": mirror"
	}

	// This resets the peak of resident memory. If it fails, the peak is that since the start.
	pid := n.Process().Pid
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)

	began := time.Now()
	used := processorTimeSince([]int{pid})
	return func() { r.record(operation, time.Since(began), used(), memoryOf(pid).peak) }
}

// measure records what work costs n, unless it fails.
func (r *ageRun) measure(operation string, n *localnet.Node, work func() error) error {
	record := r.meter(operation, n)
	if err := work(); err != nil {
		return fmt.Errorf("%s: %w", operation, err)
	}

	record()
	return nil
}

// command measures a command of hutong within the node's memory.
func (r *ageRun) command(ctx context.Context, operation string, args ...string) error {
	hutong, err := r.hutong(agedNodeMemory)
	if err != nil {
		return err
	}

	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, hutong[0], slices.Concat(hutong[1:], args)...)
	cmd.Env = append(os.Environ(), "HUTONG_TOKEN="+r.Operator, "HUTONG_LANG=en")
	cmd.Stdout = &out
	cmd.Stderr = &out
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}

	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()

	var peak int64 // polled, because the peak in a child's resource usage starts at its parent's
	for tick := time.Tick(10 * time.Millisecond); ; {
		select {
		case <-tick:
			peak = max(peak, memoryOf(cmd.Process.Pid).peak)
		case err := <-ended:
			cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			r.record(operation+": command", time.Since(began), cpu, peak)
			if err != nil {
				return fmt.Errorf("%w: %s", err, &out)
			}

			return nil
		}
	}
}

// settle waits for at most a minute until the processes are idle, so that compactions and the rest of
// one operation do not count for the next. A large run keeps its background work, and does not wait.
func (r *ageRun) settle(ctx context.Context) {
	if r.options.Large {
		return
	}

	var pids []int
	for _, n := range r.verifiers() {
		pids = append(pids, n.Process().Pid)
	}

	const window = 100 * time.Millisecond
	for range time.Minute / window {
		used := processorTimeSince(pids)
		err := delay.Sleep(ctx, window)
		if err != nil || used() < window/25 {
			return
		}
	}
}

// await repeats check until it passes or n exits. The pauses grow, because each attempt adds to the
// CPU time that is being measured. A long wait reports its reason each minute.
func (r *ageRun) await(ctx context.Context, what string, n *localnet.Node, check func() error) error {
	began := time.Now()
	reported := began
	within := syncWithin + time.Duration(r.Log.Events)*100*time.Microsecond
	within += time.Duration(r.Log.Singles) * time.Millisecond // the node examines batches at a small share of a core
	return localnet.Retry(ctx, what, within, func(ctx context.Context) error {
		err := check()
		if err == nil {
			return nil
		}

		if time.Since(reported) > time.Minute {
			r.options.Progress(fmt.Sprintf("  waiting for %s: %v", what, err))
			reported = time.Now()
		}

		return errors.Join(err, delay.Sleep(ctx, min(20*time.Millisecond+time.Since(began)/4, time.Second)))
	}, n, r.node)
}
