//go:build release

package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// pausedAuditShare makes the background audit pause after its first piece of work, so that it does
// not count towards an operation.
const pausedAuditShare = 1e-6

// A meter records the resources that a process uses for an operation that is repeated.
type meter struct {
	wallTimes, cpuTimes latencies
	peakMemory          int64
}

// start starts to measure a running process. The returned function ends the measurement.
func (m *meter) start(n *localnet.Node) (stop func()) {
	// Reset the peak resident memory. If this fails, the peak covers the whole life of the process.
	pid := n.Process().Pid
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)

	startedAt := time.Now()
	cpuUsed := startCPUTimer([]int{pid})
	return func() {
		m.wallTimes = append(m.wallTimes, time.Since(startedAt))
		m.cpuTimes = append(m.cpuTimes, cpuUsed())
		m.peakMemory = max(m.peakMemory, memoryOf(pid).peak)
	}
}

// report calls reportUsage and adds the median duration, if anything was measured.
func (m *meter) report(b *testing.B, name string) {
	if len(m.wallTimes) > 0 {
		b.ReportMetric(median(m.wallTimes).Seconds(), name+"-sec")
		m.reportUsage(b, name)
	}
}

// reportUsage reports the median CPU time and the highest resident memory. Their units start with
// name.
func (m *meter) reportUsage(b *testing.B, name string) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(m.cpuTimes).Seconds(), name+"-cpu-sec")
	if m.peakMemory > 0 {
		b.ReportMetric(float64(m.peakMemory), name+"-peak-B")
	}
}

func pidsOf(nodes []*localnet.Node) (pids []int) {
	for _, n := range nodes {
		pids = append(pids, n.Process().Pid)
	}

	return pids
}

// waitForIdle waits for at most a minute until the processes are idle, so that compactions and the
// remaining work of one operation do not count towards the next.
func waitForIdle(nodes ...*localnet.Node) {
	const window = 100 * time.Millisecond
	tick := time.Tick(window)
	for range time.Minute / window {
		cpuUsed := startCPUTimer(pidsOf(nodes))
		<-tick
		if cpuUsed() < window/25 {
			return
		}
	}
}

// pollGently repeats check until it passes, and fails if n exits. The pauses grow, because each
// attempt adds to the CPU time that is being measured.
func pollGently(b *testing.B, n *localnet.Node, what string, check func(context.Context) error) {
	b.Helper()
	timeout := shortOr(time.Minute, 30*time.Minute) + time.Duration(*eventsFlag)*200*time.Microsecond
	startedAt := time.Now()
	err := localnet.Retry(b.Context(), n.Name+" "+what, timeout, func(ctx context.Context) error {
		err := check(ctx)
		if err != nil {
			_ = delay.Sleep(ctx, min(20*time.Millisecond+time.Since(startedAt)/8, time.Second)) // Retry checks ctx
		}

		return err
	}, n)
	if err != nil {
		b.Fatal(err)
	}
}

// waitForHistory waits until a node has described a trust list in the coordinator's history of
// changes, and has examined all other lists and batches. A node spends at most a twentieth of the
// time on each province's history, so after a large list this takes minutes.
func waitForHistory(b *testing.B, n *localnet.Node, l *list.Document) {
	pollGently(b, n, "to update the history of changes", func(ctx context.Context) error {
		changes, err := n.Client.CountryChanges(ctx, "")
		switch {
		case err != nil:
			return err
		case len(changes.Behind) > 0:
			return fmt.Errorf("the history is behind for %v", changes.Behind)
		case !slices.ContainsFunc(changes.History, func(e api.HistoryEntry) bool { return e.Digest == l.Digest }):
			return errors.New("the trust list is missing from the history")
		}

		return nil
	})
}
