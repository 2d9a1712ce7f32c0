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
	concurrentWriters = 64 // each commits single events
	restartCount      = 3

	// Compactions count as finished when their metrics have not changed for compactionQuietPeriod.
	// Fewer than minEventsToCompact events stay in memory.
	compactionQuietPeriod = 5 * time.Second
	compactionTimeout     = 3 * time.Minute
	minEventsToCompact    = 100_000
)

// MaxEvents bounds the events of `hutong-bench registry`.
const MaxEvents = 20_000_000

// RegistryOptions configures MeasureRegistry.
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

// RegistryFigures are absolute results. Writes use HTTP to the leader. Lookups run in this process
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
	PeakRSS       float64 `json:"rss_peak_mib"`          // that node's peak
	BytesPerEvent float64 `json:"bytes_per_event"`       // a node's whole data directory after the bulk batches
	StateBytes    float64 `json:"state_bytes_per_event"` // without the Raft log and its snapshots
	Compactions   float64 `json:"calm_s"`                // from the end of the bulk writes until compactions finished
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

// MeasureRegistry measures a cluster of three processes.
func MeasureRegistry(ctx context.Context, opts RegistryOptions) (*RegistryReport, error) {
	if err := validateRange("events", 1000, MaxEvents, opts.Events); err != nil {
		return nil, err
	}

	opts.Progress(fmt.Sprintf("%d nodes, %d events in batches of %d and %d by %d authorities, then single events by %d writers, on %d cores",
		clusterSize, opts.Events, statuslog.MaxEvents, smallBatchSize, bulkSenders, concurrentWriters, coreCount()))
	results := RegistryFigures{
		Nodes:       clusterSize,
		Cores:       coreCount(),
		Writers:     concurrentWriters,
		BulkSenders: bulkSenders,
	}
	err := withCluster(ctx, opts.Binary, concurrentWriters, func(c *cluster) error {
		run := &registryRun{cluster: c, options: opts, figures: &results}
		for _, stage := range []struct {
			name string
			run  func(context.Context) error
		}{
			{"bulk", run.writeBulk},
			{"compactions", run.waitCompactions},
			{"one writer", run.writeSequentially},
			{"single events", run.writeSingles},
			{"memory and restart", run.measureRestart},
			{"lookups", run.measureLookups},
			{"snapshot", run.measureSnapshot},
		} {
			opts.Progress(stage.name)
			if err := stage.run(ctx); err != nil {
				return fmt.Errorf("measuring %s: %w", stage.name, err)
			}
		}

		return nil
	})

	return &RegistryReport{
		Bench:   "registry",
		Figures: results,
		Ratios: RegistryRatios{
			CommitP50:          round(results.CommitP50/results.FsyncP50, 1),
			CommitP99:          round(results.CommitP99/results.FsyncP99, 1),
			AuthorityCommitP50: round(results.AuthorityCommitP50/results.FsyncP50, 1),
			AuthorityCommitP99: round(results.AuthorityCommitP99/results.FsyncP99, 1),
		},
	}, err
}

type registryRun struct {
	*cluster
	options RegistryOptions
	figures *RegistryFigures
}

// measureThroughput measures one kind of write and waits until all nodes have applied it.
func (r *registryRun) measureThroughput(
	ctx context.Context,
	senders []*trusttest.Authority,
	eventCount, batchSize int,
) (float64, error) {
	rate, err := r.writer.measureThroughput(ctx, r.localCluster, senders, eventCount, batchSize)
	if err != nil {
		return 0, err
	}

	return rate, r.waitReplicated(ctx)
}

// writeBulk writes half of the events in large batches and half in small ones, and then measures a
// running node's disk usage.
func (r *registryRun) writeBulk(ctx context.Context) (err error) {
	f := r.figures
	eventCount := r.options.Events
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	go func() {
		for delay.Sleep(ctx, 5*time.Second) == nil {
			r.options.Progress(fmt.Sprintf("bulk, %d of %d events written", r.writer.ackedEvents.Load(), eventCount))
		}
	}()

	f.Bulk, err = r.measureThroughput(ctx, r.signers[:bulkSenders], eventCount-eventCount/2, statuslog.MaxEvents)
	if err != nil {
		return err
	}

	if f.SmallBulk, err = r.measureThroughput(ctx, r.signers[:bulkSenders], eventCount/2, smallBatchSize); err != nil {
		return err
	}

	dir := r.localCluster.Nodes[0].DataDir()
	totalBytes, err := diskBytes(dir)
	stateBytes, stateErr := diskBytes(filepath.Join(dir, "state"))
	f.BytesPerEvent = round(float64(totalBytes)/float64(eventCount), 1)
	f.StateBytes = round(float64(stateBytes)/float64(eventCount), 1)
	return errors.Join(err, stateErr)
}

// waitCompactions waits until the compactions caused by the bulk writes have finished, so that they
// do not affect the single events.
func (r *registryRun) waitCompactions(ctx context.Context) error {
	if r.options.Events < minEventsToCompact {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, compactionTimeout)
	defer cancel()

	start := time.Now()
	changedAt := start
	var previousDebt []float64
	for time.Since(changedAt) < compactionQuietPeriod {
		time.Sleep(200 * time.Millisecond)
		debt, err := readMetrics(ctx, r.localCluster.Nodes, "hutong_state_compaction_debt_bytes",
			"hutong_state_l0_files")
		if err != nil {
			return err
		}

		if !slices.Equal(debt, previousDebt) {
			previousDebt = debt
			changedAt = time.Now()
		}
	}

	r.figures.Compactions = round(changedAt.Sub(start).Seconds(), 1)
	return nil
}

// writeSequentially commits up to 300 pairs of single events sequentially, one signed by the
// operator and one by an authority. Before each pair it appends 4 KiB to a file in the leader's
// data directory and syncs it, as a baseline.
func (r *registryRun) writeSequentially(ctx context.Context) error {
	leader, err := r.localCluster.WaitForLeader(ctx)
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
	pairCount := min(300, r.options.Events/30)
	operatorPushes := r.writer.preparePushes([]*trusttest.Authority{r.operatedAuthority}, pairCount, 1)
	var fsync, byOperator, byAuthority latencies
	for i, authorityPush := range r.writer.preparePushes(r.signers[:1], pairCount, 1) {
		err := errors.Join(
			fsync.measure(func() error {
				_, err := file.Write(block)
				return errors.Join(err, file.Sync())
			}),
			byOperator.measure(func() error { return r.writer.send(ctx, leader.Client, operatorPushes[i]) }),
			byAuthority.measure(func() error { return r.writer.send(ctx, leader.Client, authorityPush) }),
		)
		if err != nil {
			return err
		}
	}

	f := r.figures
	f.FsyncP50, f.FsyncP99 = fsync.percentiles(time.Microsecond, 0)
	f.CommitP50, f.CommitP99 = byOperator.percentiles(time.Microsecond, 0)
	f.AuthorityCommitP50, f.AuthorityCommitP99 = byAuthority.percentiles(time.Microsecond, 0)
	return nil
}

// writeSingles makes many writers commit up to 100 single events each, signed first by the operator
// and then by the writers themselves.
func (r *registryRun) writeSingles(ctx context.Context) (err error) {
	f := r.figures
	total := concurrentWriters * min(100, r.options.Events/200)
	f.Singles, err = r.measureThroughput(
		ctx,
		slices.Repeat([]*trusttest.Authority{r.operatedAuthority}, concurrentWriters),
		total,
		1,
	)
	if err != nil {
		return err
	}

	f.AuthoritySingles, err = r.measureThroughput(ctx, r.signers, total, 1)
	f.Events = int(r.writer.ackedEvents.Load())
	f.Leaves = int(r.writer.leafCount())
	return err
}

// measureRestart records the nodes' memory, and then times a follower from the start of its process
// until it is ready. It leaves all nodes stopped.
func (r *registryRun) measureRestart(ctx context.Context) error {
	f := r.figures
	for _, n := range r.localCluster.Nodes {
		usage := memoryOf(n.Process().Pid)
		f.RSS = max(f.RSS, mib(usage.resident))
		f.PeakRSS = max(f.PeakRSS, mib(usage.peak))
	}

	leader, err := r.localCluster.WaitForLeader(ctx)
	if err != nil {
		return err
	}

	follower := r.localCluster.Nodes[(slices.Index(r.localCluster.Nodes, leader)+1)%clusterSize]
	var durations latencies
	for range restartCount {
		if err := follower.Stop(); err != nil {
			return err
		}

		start := time.Now()
		if err := follower.Start(); err != nil {
			return err
		}

		if err := localnet.Retry(ctx, "the restarted node",
			localnet.Timeout, follower.CheckReady, r.localCluster.Nodes...); err != nil {
			return err
		}

		durations = append(durations, time.Since(start))
	}

	f.Restart, _ = durations.percentiles(time.Second, 3)
	return r.Close()
}

// measureSnapshot measures a snapshot of a stopped node's state.
func (r *registryRun) measureSnapshot(context.Context) (err error) {
	stateStore, err := openStore(filepath.Join(r.localCluster.Nodes[0].DataDir(), "state"))
	if err != nil {
		return err
	}

	defer func() { err = errors.Join(err, stateStore.Close()) }()

	f := &r.figures.SnapshotFigures
	rssBefore := selfMemory().resident
	start := time.Now()
	if err := stateStore.Sync(); err != nil {
		return err
	}

	f.Take = time.Since(start).Seconds()
	start = time.Now()
	checkpoint, err := stateStore.Checkpoint()
	if err != nil {
		return err
	}

	_, err = checkpoint.WriteTo(io.Discard)
	f.Send = time.Since(start).Seconds()
	f.SentBytes = checkpoint.Header().Size
	f.RSS = mib(max(0, selfMemory().resident-rssBefore))
	return errors.Join(err, checkpoint.Remove())
}

// Print writes the report as a table of at most 80 columns.
func (r *RegistryReport) Print(w io.Writer) {
	f := r.Figures
	ratios := r.Ratios
	fmt.Fprintf(w, "%-43s %9s %9s %7s %8s\n", "", "p50 µs", "p99 µs", "p50/×", "p99/×")
	printLatency := func(label string, p50, p99, p50Ratio, p99Ratio float64) {
		fmt.Fprintf(w, "%-43s %9.0f %9.0f %7.1f %8.1f\n", label, p50, p99, p50Ratio, p99Ratio)
	}

	printLatency("fsync of a 4 KiB append (baseline, ×)", f.FsyncP50, f.FsyncP99, 1, 1)
	printLatency("one event, one writer, operator signs", f.CommitP50, f.CommitP99, ratios.CommitP50, ratios.CommitP99)
	printLatency("one event, one writer, authority signs",
		f.AuthorityCommitP50, f.AuthorityCommitP99, ratios.AuthorityCommitP50, ratios.AuthorityCommitP99)
	fmt.Fprintf(w, "\n%-43s %9s %9s %7s\n", "", "rate /s", "p50 µs", "p99 µs")
	printRate := func(label string, perSecond float64) { fmt.Fprintf(w, "%-43s %9.0f\n", label, perSecond) }
	printRate(fmt.Sprintf("single events, %d writers, operator signs", f.Writers), f.Singles)
	printRate(fmt.Sprintf("single events, %d writers, authorities sign", f.Writers), f.AuthoritySingles)
	printRate(fmt.Sprintf("events in batches of %d, %d authorities", statuslog.MaxEvents, f.BulkSenders), f.Bulk)
	printRate(fmt.Sprintf("events in batches of %d, %d authorities", smallBatchSize, f.BulkSenders), f.SmallBulk)
	fmt.Fprintf(w, "%-43s %9.0f %9.1f %7.1f\n",
		"lookups of a subject with an event", f.PresentRate, f.PresentP50, f.PresentP99)
	fmt.Fprintf(w, "%-43s %9.0f %9.1f %7.1f\n",
		"lookups of a subject without an event", f.AbsentRate, f.AbsentP50, f.AbsentP99)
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
