package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	hostileTogether = 2               // concurrent attacks while latencies are measured
	hostileIdle     = 3 * time.Second // how long the idle cluster is measured
	hostileWithin   = 3 * time.Minute // for the whole benchmark
)

// A HostileReport is the output of `hutong-bench hostile`.
type HostileReport struct {
	Bench string       `json:"bench"`
	Idle  HostileWaits `json:"calm"` // without attacks
	Rows  []HostileRow `json:"things"`
	Nodes int          `json:"nodes"`
	Cores int          `json:"cores"` // GOMAXPROCS; shared with the clients
}

// HostileWaits are the longest latencies of ordinary requests.
type HostileWaits struct {
	Revocation float64 `json:"revocation_ms"` // until the receipt of a local event
	Code       float64 `json:"code_ms"`       // until the verdict on a code, at the attacked node
}

// A HostileRow is the result for one kind of attack.
type HostileRow struct {
	Name    string  `json:"name"`
	Bytes   int     `json:"bytes"`
	CPU     float64 `json:"cpu_s"`  // of all nodes, for one attack
	Outcome string  `json:"answer"` // summary of the response
	HostileWaits
}

type hostileRun struct {
	*cluster
	leader   *client.Client
	inbox    string  // the directory that the first node follows
	idle     float64 // cores that the idle cluster uses
	attacker *attacker
	flooded  map[trust.Subject]bool
	ctx      context.Context // for building attacks
}

// Hostile sends a cluster of three processes the most expensive inputs that an untrusted client, an
// authority, an operator or another province can send. It measures their CPU time and how long they
// delay other requests.
func Hostile(ctx context.Context, binary string, progress func(stage string)) (*HostileReport, error) {
	ctx, cancel := context.WithTimeout(ctx, hostileWithin)
	defer cancel()

	report := &HostileReport{Bench: "hostile", Nodes: clusterNodes, Cores: cores()}
	progress(fmt.Sprintf("starting %d nodes", clusterNodes))
	return report, withCluster(ctx, binary, 1, func(c *cluster) error {
		progress(fmt.Sprintf("building a province with %d authorities", hostileForeign))
		h, err := newHostileRun(ctx, c, hostileForeign)
		if err != nil {
			return err
		}

		progress("idle")
		rest := func() error { return delay.Sleep(ctx, hostileIdle) }
		cpu, err := h.cpuDuring(rest)
		if err != nil {
			return err
		}

		h.idle = cpu / hostileIdle.Seconds()
		if report.Idle, err = h.waitsDuring(ctx, rest); err != nil {
			return fmt.Errorf("measuring the idle cluster: %w", err)
		}

		for _, kind := range hostileKinds {
			progress(kind.name)
			row, err := h.measure(ctx, kind)
			if errors.Is(ctx.Err(), context.DeadlineExceeded) { // on a busy machine, still report the earlier rows
				row = HostileRow{Name: kind.name, Outcome: "not measured: timed out"}
			} else if err != nil {
				return fmt.Errorf("measuring %s: %w", kind.name, err)
			}

			report.Rows = append(report.Rows, row)
		}

		return nil
	}, followInbox)
}

// followInbox gives each node a directory for the data of the attacking province.
func followInbox(cfg *config.Config) { cfg.Federation.Directory = "inbox-" + cfg.Node }

// newHostileRun admits an attacking province with the given number of anchors.
func newHostileRun(ctx context.Context, c *cluster, anchors int) (*hostileRun, error) {
	h := &hostileRun{cluster: c, attacker: newAttacker(c.World, anchors), flooded: map[trust.Subject]bool{}, ctx: ctx}
	leader, err := c.own.WaitForLeader(ctx)
	if err != nil {
		return nil, err
	}

	h.leader = leader.Client
	first := c.own.Nodes[0]
	h.inbox = filepath.Join(filepath.Dir(first.ConfigFile), first.Config.Federation.Directory)
	return h, c.PublishNational(ctx)
}

// measure sends one input to measure its CPU time, and then several concurrently to measure the
// delay of other requests.
func (h *hostileRun) measure(ctx context.Context, kind hostileKind) (row HostileRow, err error) {
	first := kind.build(h)
	row = HostileRow{Name: kind.name, Bytes: first.size}
	row.CPU, err = h.cpuDuring(func() (err error) {
		if row.Outcome, err = first.outcome(ctx); err == nil && kind.replicated {
			err = h.waitApplied(ctx)
		}

		return err
	})
	if err != nil {
		return row, err
	}

	var all []attack
	for range hostileTogether {
		all = append(all, kind.build(h))
	}

	row.HostileWaits, err = h.waitsDuring(ctx, func() error {
		return localnet.Parallel(all, func(a attack) error {
			_, err := a.outcome(ctx)
			return err
		})
	})

	return row, err
}

// waitApplied waits until all nodes have applied the entries that the leader has applied.
func (h *hostileRun) waitApplied(ctx context.Context) error {
	leader, err := h.leader.Node(ctx)
	if err != nil {
		return err
	}

	return h.Await(ctx, "to catch up", localnet.Timeout, func(n *localnet.Node, ctx context.Context) error {
		state, err := n.Client.Node(ctx)
		if err == nil && state.Applied < leader.Applied {
			err = errors.New("it is behind")
		}

		return err
	})
}

// waitsDuring sends revocations and verification requests repeatedly while work runs, and returns
// their longest latencies.
func (h *hostileRun) waitsDuring(ctx context.Context, work func() error) (waits HostileWaits, err error) {
	var group errgroup.Group
	var done atomic.Bool
	probe := func(longest *float64, request func() error) {
		group.Go(func() error {
			for ; ; time.Sleep(time.Millisecond) {
				start := time.Now()
				err := request()
				*longest = max(*longest, round(milliseconds(time.Since(start)), 1))
				if err != nil || done.Load() {
					return err
				}
			}
		})
	}

	code := codeWithFields(10)
	probe(&waits.Revocation, func() error {
		return h.writer.send(ctx, h.leader, &push{by: h.operated, first: h.writer.reserve(1), events: 1})
	})

	probe(&waits.Code, func() error {
		v, err := h.leader.Verify(ctx, verdict.Request{Credential: string(code)})
		if err != nil {
			return err
		}

		return require(!v.HasFinding(verdict.TooCostly), "a small code is rejected as too costly")
	})

	err = work()
	done.Store(true)
	err = errors.Join(err, group.Wait())
	return waits, err
}

// cpuDuring returns the CPU seconds that all nodes use while work runs, minus their idle usage.
func (h *hostileRun) cpuDuring(work func() error) (float64, error) {
	total := func() (sum time.Duration) {
		for _, n := range h.own.Nodes {
			sum += processorTime(n.Process().Pid)
		}

		return sum
	}

	start := time.Now()
	before := total()
	err := work()
	return round(max(0, (total()-before).Seconds()-h.idle*time.Since(start).Seconds()), 3), err
}

// Print writes the report as a table.
func (r *HostileReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%-28s %10s %7s %12s %9s  %s\n", "", "bytes", "CPU s", "revocation", "code", "outcome")
	row := func(name string, size int, cpu float64, waits HostileWaits, answer string) {
		fmt.Fprintf(w, "%-28s %10d %7.2f %9.1f ms %6.1f ms  %s\n",
			name, size, cpu, waits.Revocation, waits.Code, answer)
	}

	row("idle", 0, 0, r.Idle, "")
	for i := range r.Rows {
		t := &r.Rows[i]
		row(t.Name, t.Bytes, t.CPU, t.HostileWaits, t.Outcome)
	}

	fmt.Fprintf(
		w,
		"\nCPU of all %d nodes for one input; longest latencies with %d inputs in flight; %d cores, shared with the clients.\n",
		r.Nodes,
		hostileTogether,
		r.Cores,
	)
}
