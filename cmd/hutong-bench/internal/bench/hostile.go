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
	concurrentAttacks   = 2               // while latencies are measured
	hostileIdleDuration = 3 * time.Second // how long the idle cluster is measured
	hostileTimeout      = 3 * time.Minute // for the whole benchmark
)

// A HostileReport is the output of `hutong-bench hostile`.
type HostileReport struct {
	Bench string           `json:"bench"`
	Idle  HostileLatencies `json:"calm"` // without attacks
	Rows  []HostileRow     `json:"things"`
	Nodes int              `json:"nodes"`
	Cores int              `json:"cores"` // GOMAXPROCS; shared with the clients
}

// HostileLatencies are the longest latencies of ordinary requests.
type HostileLatencies struct {
	Revocation float64 `json:"revocation_ms"` // until the receipt of a local event
	Code       float64 `json:"code_ms"`       // until the verdict on a code, at the attacked node
}

// A HostileRow is the result for one kind of attack.
type HostileRow struct {
	Name    string  `json:"name"`
	Bytes   int     `json:"bytes"`
	CPU     float64 `json:"cpu_s"`  // of all nodes, for one attack
	Outcome string  `json:"answer"` // summary of the response
	HostileLatencies
}

type hostileRun struct {
	*cluster
	leader          *client.Client
	inboxDir        string  // the directory that the first node follows
	idleCores       float64 // cores that the idle cluster uses
	attacker        *attacker
	floodedSubjects map[trust.Subject]bool
	ctx             context.Context // for building attacks
}

// MeasureHostile sends a cluster of three processes the most expensive inputs that an untrusted
// client, an authority, an operator or another province can send. It measures their CPU time and
// how long they delay other requests.
func MeasureHostile(ctx context.Context, binary string, progress func(stage string)) (*HostileReport, error) {
	ctx, cancel := context.WithTimeout(ctx, hostileTimeout)
	defer cancel()

	report := &HostileReport{Bench: "hostile", Nodes: clusterSize, Cores: coreCount()}
	progress(fmt.Sprintf("starting %d nodes", clusterSize))
	return report, withCluster(ctx, binary, 1, func(c *cluster) error {
		progress(fmt.Sprintf("building a province with %d authorities", attackerAnchors))
		run, err := newHostileRun(ctx, c, attackerAnchors)
		if err != nil {
			return err
		}

		progress("idle")
		stayIdle := func() error { return delay.Sleep(ctx, hostileIdleDuration) }
		cpu, err := run.measureCPU(stayIdle)
		if err != nil {
			return err
		}

		run.idleCores = cpu / hostileIdleDuration.Seconds()
		if report.Idle, err = run.measureLatencies(ctx, stayIdle); err != nil {
			return fmt.Errorf("measuring the idle cluster: %w", err)
		}

		for _, kind := range attackKinds {
			progress(kind.name)
			row, err := run.measure(ctx, kind)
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
func newHostileRun(ctx context.Context, c *cluster, anchorCount int) (*hostileRun, error) {
	h := &hostileRun{
		cluster:         c,
		attacker:        newAttacker(c.World, anchorCount),
		floodedSubjects: map[trust.Subject]bool{},
		ctx:             ctx,
	}
	leader, err := c.localCluster.WaitForLeader(ctx)
	if err != nil {
		return nil, err
	}

	h.leader = leader.Client
	firstNode := c.localCluster.Nodes[0]
	h.inboxDir = filepath.Join(filepath.Dir(firstNode.ConfigFile), firstNode.Config.Federation.Directory)
	return h, c.PublishNational(ctx)
}

// measure sends one input to measure its CPU time, and then several concurrently to measure the
// delay of other requests.
func (h *hostileRun) measure(ctx context.Context, kind attackKind) (row HostileRow, err error) {
	firstAttack := kind.build(h)
	row = HostileRow{Name: kind.name, Bytes: firstAttack.size}
	row.CPU, err = h.measureCPU(func() (err error) {
		row.Outcome, err = firstAttack.run(ctx)
		if err != nil {
			return err
		}

		if kind.isReplicated {
			return h.waitApplied(ctx)
		}

		return nil
	})
	if err != nil {
		return row, err
	}

	var attacks []attack
	for range concurrentAttacks {
		attacks = append(attacks, kind.build(h))
	}

	row.HostileLatencies, err = h.measureLatencies(ctx, func() error {
		return localnet.Parallel(attacks, func(a attack) error {
			_, err := a.run(ctx)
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

	return h.WaitForAllNodes(ctx, "to catch up", localnet.Timeout, func(n *localnet.Node, ctx context.Context) error {
		state, err := n.Client.Node(ctx)
		if err != nil {
			return err
		}

		if state.Applied < leader.Applied {
			return errors.New("the node is behind the leader")
		}

		return nil
	})
}

// measureLatencies sends revocations and verification requests repeatedly while work runs, and
// returns their longest latencies.
func (h *hostileRun) measureLatencies(
	ctx context.Context,
	work func() error,
) (maxLatencies HostileLatencies, err error) {
	var group errgroup.Group
	var done atomic.Bool
	probe := func(maxLatency *float64, request func() error) {
		group.Go(func() error {
			for ; ; time.Sleep(time.Millisecond) {
				start := time.Now()
				err := request()
				*maxLatency = max(*maxLatency, round(milliseconds(time.Since(start)), 1))
				if err != nil {
					return err
				}

				if done.Load() {
					return nil
				}
			}
		})
	}

	code := codeWithFields(10)
	probe(&maxLatencies.Revocation, func() error {
		return h.writer.send(
			ctx,
			h.leader,
			&push{authority: h.operatedAuthority, firstHandle: h.writer.reserveHandles(1), eventCount: 1},
		)
	})

	probe(&maxLatencies.Code, func() error {
		v, err := h.leader.Verify(ctx, verdict.Request{Credential: string(code)})
		if err != nil {
			return err
		}

		return require(!v.HasFinding(verdict.TooCostly), "a small code was rejected as too costly")
	})

	err = work()
	done.Store(true)
	err = errors.Join(err, group.Wait())
	return maxLatencies, err
}

// measureCPU returns the CPU seconds that all nodes use while work runs, minus their idle usage.
func (h *hostileRun) measureCPU(work func() error) (float64, error) {
	total := func() (sum time.Duration) {
		for _, n := range h.localCluster.Nodes {
			sum += cpuTimeOf(n.Process().Pid)
		}

		return sum
	}

	start := time.Now()
	cpuBefore := total()
	err := work()
	return round(max(0, (total()-cpuBefore).Seconds()-h.idleCores*time.Since(start).Seconds()), 3), err
}

// Print writes the report as a table.
func (r *HostileReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%-28s %10s %7s %12s %9s  %s\n", "", "bytes", "CPU s", "revocation", "code", "outcome")
	printRow := func(name string, size int, cpu float64, maxLatencies HostileLatencies, outcome string) {
		fmt.Fprintf(w, "%-28s %10d %7.2f %9.1f ms %6.1f ms  %s\n",
			name, size, cpu, maxLatencies.Revocation, maxLatencies.Code, outcome)
	}

	printRow("idle", 0, 0, r.Idle, "")
	for i := range r.Rows {
		row := &r.Rows[i]
		printRow(row.Name, row.Bytes, row.CPU, row.HostileLatencies, row.Outcome)
	}

	fmt.Fprintf(w,
		"\nCPU of all %d nodes for one input; longest latencies with %d inputs in flight; %d cores, shared with the clients.\n",
		r.Nodes, concurrentAttacks, r.Cores)
}
