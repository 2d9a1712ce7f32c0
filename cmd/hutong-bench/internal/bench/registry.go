package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	manyWriters = 64 // commit single events concurrently
	restarts    = 3

	// Compactions count as finished when their metrics have not changed for quietFor. Fewer than
	// compactsFrom events stay in memory.
	quietFor     = 5 * time.Second
	quietWithin  = 3 * time.Minute
	compactsFrom = 100_000
)

// MaxEvents bounds the events of `hutong-bench registry`.
const MaxEvents = 20_000_000

// RegistryOptions configures Registry.
type RegistryOptions struct {
	Binary   string // program that runs the nodes
	Events   int    // in bulk batches, 1,000 to MaxEvents; single events are additional
	Progress func(stage string)
}

// A RegistryReport is the output of `hutong-bench registry`.
type RegistryReport struct {
	Bench   string          `json:"bench"`
	Figures RegistryFigures `json:"figures"`
	Ratios  RegistryRatios  `json:"ratios"`
}

// RegistryFigures are absolute results. Writes use HTTP to the leader. Look-ups run in this process
// on a stopped node's data directory.
type RegistryFigures struct {
	FsyncP50 float64 `json:"fsync_p50_us"` // a 4 KiB append with fsync in the leader's data directory
	FsyncP99 float64 `json:"fsync_p99_us"`

	CommitP50          float64 `json:"commit_p50_us"` // one event of one writer, signed by the operator
	CommitP99          float64 `json:"commit_p99_us"`
	AuthorityCommitP50 float64 `json:"authority_commit_p50_us"` // the same, signed by its authority
	AuthorityCommitP99 float64 `json:"authority_commit_p99_us"`

	Singles          float64 `json:"single_events_per_s"`           // many writers, signed by the operator
	AuthoritySingles float64 `json:"authority_single_events_per_s"` // many writers, each an authority that signs
	Bulk             float64 `json:"bulk_events_per_s"`             // batches of 4,096
	SmallBulk        float64 `json:"bulk_1000_events_per_s"`        // batches of 1,000

	PresentRate float64 `json:"lookup_present_per_s"` // subjects with an event, on all cores
	PresentP50  float64 `json:"lookup_present_p50_us"`
	PresentP99  float64 `json:"lookup_present_p99_us"`
	AbsentRate  float64 `json:"lookup_absent_per_s"` // subjects without an event
	AbsentP50   float64 `json:"lookup_absent_p50_us"`
	AbsentP99   float64 `json:"lookup_absent_p99_us"`

	RSS           float64 `json:"rss_mib"`               // of the largest node after the writes; 0 if unavailable
	PeakRSS       float64 `json:"rss_peak_mib"`          // its peak
	BytesPerEvent float64 `json:"bytes_per_event"`       // a node's whole data directory after the bulk batches
	StateBytes    float64 `json:"state_bytes_per_event"` // without the Raft log and its snapshots
	Compactions   float64 `json:"calm_s"`                // from the end of the bulk until compactions finished
	Restart       float64 `json:"restart_s"`             // from the start of the process until it is ready, median of 3

	SnapshotFigures

	Events      int `json:"events"` // in the final log, including single events
	Leaves      int `json:"leaves"` // batches in the final log
	Nodes       int `json:"nodes"`
	Cores       int `json:"cores"` // GOMAXPROCS; shared with the clients
	Writers     int `json:"writers"`
	BulkSenders int `json:"bulk_senders"`
}

// RegistryRatios divide a single writer's commit latency by the fsync latency measured between its
// commits.
type RegistryRatios struct {
	CommitP50          float64 `json:"commit_p50_over_fsync"` // median over median
	CommitP99          float64 `json:"commit_p99_over_fsync"` // 99th percentile over 99th percentile
	AuthorityCommitP50 float64 `json:"authority_commit_p50_over_fsync"`
	AuthorityCommitP99 float64 `json:"authority_commit_p99_over_fsync"`
}

// Registry measures a cluster of three processes.
func Registry(ctx context.Context, o RegistryOptions) (*RegistryReport, error) {
	if err := inRange("events", 1000, MaxEvents, o.Events); err != nil {
		return nil, err
	}

	o.Progress(fmt.Sprintf(
		"%d nodes, %d events in batches of %d and %d by %d authorities, then single events by %d writers, on %d cores",
		clusterNodes, o.Events, statuslog.MaxEvents, smallBatch, bulkSenders, manyWriters, cores(),
	))
	f := RegistryFigures{Nodes: clusterNodes, Cores: cores(), Writers: manyWriters, BulkSenders: bulkSenders}
	err := withCluster(ctx, o.Binary, manyWriters, func(c *cluster) error {
		m := &registryRun{cluster: c, options: o, figures: &f}
		for _, stage := range []struct {
			name string
			run  func(context.Context) error
		}{
			{"bulk", m.writeBulk},
			{"compactions", m.waitCompactions},
			{"one writer", m.writeAlone},
			{"single events", m.writeSingles},
			{"memory and restart", m.restart},
			{"look-ups", m.lookUp},
			{"snapshot", m.snapshot},
		} {
			o.Progress(stage.name)
			if err := stage.run(ctx); err != nil {
				return fmt.Errorf("measuring %s: %w", stage.name, err)
			}
		}

		return nil
	})

	return &RegistryReport{
		Bench:   "registry",
		Figures: f,
		Ratios: RegistryRatios{
			CommitP50:          round(f.CommitP50/f.FsyncP50, 1),
			CommitP99:          round(f.CommitP99/f.FsyncP99, 1),
			AuthorityCommitP50: round(f.AuthorityCommitP50/f.FsyncP50, 1),
			AuthorityCommitP99: round(f.AuthorityCommitP99/f.FsyncP99, 1),
		},
	}, err
}

type registryRun struct {
	*cluster
	options RegistryOptions
	figures *RegistryFigures
}

// throughput measures one kind of write and waits until all nodes have applied it.
func (m *registryRun) throughput(
	ctx context.Context,
	senders []*trusttest.Authority,
	total, size int,
) (float64, error) {
	rate, err := m.writer.throughput(ctx, m.own, senders, total, size)
	if err != nil {
		return 0, err
	}

	return rate, m.waitReplicated(ctx)
}

// writeBulk writes half of the events in large batches and half in small ones, and then measures a
// running node's disk usage.
func (m *registryRun) writeBulk(ctx context.Context) (err error) {
	f := m.figures
	n := m.options.Events
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	go func() {
		for delay.Sleep(ctx, 5*time.Second) == nil {
			m.options.Progress(fmt.Sprintf("bulk, %d of %d events written", m.writer.events.Load(), n))
		}
	}()

	if f.Bulk, err = m.throughput(ctx, m.signers[:bulkSenders], n-n/2, statuslog.MaxEvents); err != nil {
		return err
	}

	if f.SmallBulk, err = m.throughput(ctx, m.signers[:bulkSenders], n/2, smallBatch); err != nil {
		return err
	}

	dir := m.own.Nodes[0].DataDir()
	all, err := diskBytes(dir)
	state, stateErr := diskBytes(filepath.Join(dir, "state"))
	f.BytesPerEvent = round(float64(all)/float64(n), 1)
	f.StateBytes = round(float64(state)/float64(n), 1)
	return errors.Join(err, stateErr)
}

// waitCompactions waits until the compactions caused by the bulk have finished, so that they do not
// affect the single events.
func (m *registryRun) waitCompactions(ctx context.Context) error {
	if m.options.Events < compactsFrom {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, quietWithin)
	defer cancel()

	start := time.Now()
	changed := start
	var last []float64
	for time.Since(changed) < quietFor {
		time.Sleep(200 * time.Millisecond)
		debt, err := readMetrics(ctx, m.own.Nodes, "hutong_state_compaction_debt_bytes", "hutong_state_l0_files")
		if err != nil {
			return err
		}

		if !slices.Equal(debt, last) {
			last = debt
			changed = time.Now()
		}
	}

	m.figures.Compactions = round(changed.Sub(start).Seconds(), 1)
	return nil
}

// writeAlone commits up to 300 pairs of single events sequentially, one signed by the operator and
// one by an authority. Before each pair it appends 4 KiB to a file in the leader's data directory
// and syncs it, as a baseline.
func (m *registryRun) writeAlone(ctx context.Context) error {
	leader, err := m.own.WaitForLeader(ctx)
	if err != nil {
		return err
	}

	file, err := os.OpenFile(filepath.Join(leader.DataDir(), "baseline"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()

	block := make([]byte, 4096)
	pairs := min(300, m.options.Events/30)
	operated := m.writer.plan([]*trusttest.Authority{m.operated}, pairs, 1)
	var fsync, byOperator, byAuthority latencies
	for i, signed := range m.writer.plan(m.signers[:1], pairs, 1) {
		err := errors.Join(
			fsync.time(func() error {
				_, err := file.Write(block)
				return errors.Join(err, file.Sync())
			}),
			byOperator.time(func() error { return m.writer.send(ctx, leader.Client, operated[i]) }),
			byAuthority.time(func() error { return m.writer.send(ctx, leader.Client, signed) }),
		)
		if err != nil {
			return err
		}
	}

	f := m.figures
	f.FsyncP50, f.FsyncP99 = fsync.percentiles(time.Microsecond, 0)
	f.CommitP50, f.CommitP99 = byOperator.percentiles(time.Microsecond, 0)
	f.AuthorityCommitP50, f.AuthorityCommitP99 = byAuthority.percentiles(time.Microsecond, 0)
	return nil
}

// writeSingles makes many writers commit up to 100 single events each, signed first by the operator
// and then by the writers themselves.
func (m *registryRun) writeSingles(ctx context.Context) (err error) {
	f := m.figures
	total := manyWriters * min(100, m.options.Events/200)
	f.Singles, err = m.throughput(ctx, slices.Repeat([]*trusttest.Authority{m.operated}, manyWriters), total, 1)
	if err != nil {
		return err
	}

	f.AuthoritySingles, err = m.throughput(ctx, m.signers, total, 1)
	f.Events = int(m.writer.events.Load())
	f.Leaves = int(m.writer.leaves())
	return err
}

// restart records the nodes' memory, and then times a follower from the start of its process until
// it is ready. It leaves all nodes stopped.
func (m *registryRun) restart(ctx context.Context) error {
	f := m.figures
	for _, n := range m.own.Nodes {
		usage := memoryOf(n.Process().Pid)
		f.RSS = max(f.RSS, mib(usage.resident))
		f.PeakRSS = max(f.PeakRSS, mib(usage.peak))
	}

	leader, err := m.own.WaitForLeader(ctx)
	if err != nil {
		return err
	}

	n := m.own.Nodes[(slices.Index(m.own.Nodes, leader)+1)%clusterNodes]
	var took latencies
	for range restarts {
		if err := n.Stop(); err != nil {
			return err
		}

		start := time.Now()
		if err := n.Start(); err != nil {
			return err
		}

		if err := localnet.Retry(ctx, "the restarted node", localnet.Timeout, n.CheckReady, m.own.Nodes...); err != nil {
			return err
		}

		took = append(took, time.Since(start))
	}

	f.Restart, _ = took.percentiles(time.Second, 3)
	return m.Close()
}

// snapshot measures a snapshot of a stopped node's state.
func (m *registryRun) snapshot(context.Context) (err error) {
	s, err := openStore(filepath.Join(m.own.Nodes[0].DataDir(), "state"))
	if err != nil {
		return err
	}

	defer func() { err = errors.Join(err, s.Close()) }()

	f := &m.figures.SnapshotFigures
	before := ownMemory().resident
	start := time.Now()
	if err := s.Sync(); err != nil {
		return err
	}

	f.Take = time.Since(start).Seconds()
	start = time.Now()
	c, err := s.Checkpoint()
	if err != nil {
		return err
	}

	_, err = c.WriteTo(io.Discard)
	f.Send = time.Since(start).Seconds()
	f.SentBytes = c.Header().Size
	f.RSS = mib(max(0, ownMemory().resident-before))
	return errors.Join(err, c.Remove())
}

// Print writes the report as a table of at most 80 columns.
func (r *RegistryReport) Print(w io.Writer) {
	f := r.Figures
	q := r.Ratios
	fmt.Fprintf(w, "%-43s %9s %9s %7s %8s\n", "", "p50 µs", "p99 µs", "p50/×", "p99/×")
	latency := func(what string, p50, p99, over50, over99 float64) {
		fmt.Fprintf(w, "%-43s %9.0f %9.0f %7.1f %8.1f\n", what, p50, p99, over50, over99)
	}

	latency("fsync of a 4 KiB append (baseline, ×)", f.FsyncP50, f.FsyncP99, 1, 1)
	latency("one event, one writer, operator signs", f.CommitP50, f.CommitP99, q.CommitP50, q.CommitP99)
	latency(
		"one event, one writer, authority signs",
		f.AuthorityCommitP50,
		f.AuthorityCommitP99,
		q.AuthorityCommitP50,
		q.AuthorityCommitP99,
	)
	fmt.Fprintf(w, "\n%-43s %9s %9s %7s\n", "", "rate /s", "p50 µs", "p99 µs")
	rate := func(what string, perSecond float64) { fmt.Fprintf(w, "%-43s %9.0f\n", what, perSecond) }
	rate(fmt.Sprintf("single events, %d writers, operator signs", f.Writers), f.Singles)
	rate(fmt.Sprintf("single events, %d writers, authorities sign", f.Writers), f.AuthoritySingles)
	rate(fmt.Sprintf("events in batches of %d, %d authorities", statuslog.MaxEvents, f.BulkSenders), f.Bulk)
	rate(fmt.Sprintf("events in batches of %d, %d authorities", smallBatch, f.BulkSenders), f.SmallBulk)
	fmt.Fprintf(w, "%-43s %9.0f %9.1f %7.1f\n",
		"look-ups of a subject with an event", f.PresentRate, f.PresentP50, f.PresentP99)
	fmt.Fprintf(w, "%-43s %9.0f %9.1f %7.1f\n",
		"look-ups of a subject without an event", f.AbsentRate, f.AbsentP50, f.AbsentP99)
	fmt.Fprintf(w, "\n%-43s %9.0f, at most %.0f\n", "memory of a node, MiB", f.RSS, f.PeakRSS)
	fmt.Fprintf(w, "%-43s %9.0f, of which state %.0f\n",
		"bytes per event in the data directory", f.BytesPerEvent, f.StateBytes)
	fmt.Fprintf(w, "%-43s %9.1f\n", "seconds of compactions after the bulk", f.Compactions)
	fmt.Fprintf(w, "%-43s %9.2f\n", "seconds from a node's start until ready", f.Restart)
	fmt.Fprintf(w, "\n%d events in %d batches at the end; every response was checked.\n", f.Events, f.Leaves)
	fmt.Fprintf(w, "%d nodes and their clients on the same %d cores.\n", f.Nodes, f.Cores)
}

// SnapshotFigures is the cost of a Raft snapshot, measured on a stopped node's data directory.
type SnapshotFigures struct {
	Take      float64 `json:"snapshot_s"`             // making the state durable, which a node does every 8,192 entries
	Send      float64 `json:"snapshot_send_s"`        // reading the whole state as the archive for a lagging node
	SentBytes uint64  `json:"snapshot_bytes"`         // of that archive
	RSS       float64 `json:"snapshot_extra_rss_mib"` // memory growth during both; 0 if unavailable
}
