package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/verdict"
)

// maxAnchors bounds the anchors of each trust list, so that the list stays within its size limit.
const maxAnchors = 8000

// MirrorOptions configures Mirror.
type MirrorOptions struct {
	HutongCommand  []string      // command line that runs hutong
	Lists, Anchors int           // number of provinces, and of anchors in each
	Events         int           // number of events in the other provinces
	Followers      int           // number of idle followers
	MemoryLimitMB  int           // of the mirror's cgroup, in millions of bytes
	HeadInterval   int           // seconds
	Duration       time.Duration // for each rate
	Progress       func(stage string)
}

type mirrorRun struct {
	*country
	*MirrorReport
	options       MirrorOptions
	headInterval  time.Duration
	mirrorCommand []string // runs hutong in the mirror's cgroup
	mirror        *localnet.Node
	proxy         *countingProxy // between the mirror and the node
	stopHeads     func() error
}

// MeasureMirror measures a node and its mirror, which are child processes.
func MeasureMirror(ctx context.Context, opts MirrorOptions) (*MirrorReport, error) {
	if err := validateRange("lists", 2, MaxProvinces, opts.Lists); err != nil {
		return nil, err
	}

	if err := validateRange("anchors", 1, maxAnchors, opts.Anchors); err != nil {
		return nil, err
	}

	if err := validateRange("events", 1000, MaxEvents, opts.Events); err != nil {
		return nil, err
	}

	if err := validateRange("followers", 1, 1000, opts.Followers); err != nil {
		return nil, err
	}

	if err := validateRange("limit-mb", 64, 1<<20, opts.MemoryLimitMB); err != nil {
		return nil, err
	}

	if err := validateRange("head-interval", 1, 120, opts.HeadInterval); err != nil {
		return nil, err
	}

	if opts.Duration < 100*time.Millisecond || opts.Duration > time.Hour {
		return nil, fmt.Errorf("--duration is %s, must be between 100ms and 1h", opts.Duration)
	}

	report := &MirrorReport{
		Bench:     "mirror",
		Lists:     opts.Lists,
		Anchors:   opts.Anchors,
		Events:    opts.Events,
		Followers: opts.Followers,
		Cores:     coreCount(),
	}
	run := &mirrorRun{
		MirrorReport:  report,
		options:       opts,
		headInterval:  time.Duration(opts.HeadInterval) * time.Second,
		mirrorCommand: opts.HutongCommand,
	}
	run.stopHeads = func() error { return nil }
	if group, err := newCgroup(opts.MemoryLimitMB * 1e6); err != nil {
		report.Notes = []string{fmt.Sprintf("without the cgroup (%v)", err)}
		opts.Progress(report.Notes[0])
	} else {
		defer os.Remove(string(group))
		run.mirrorCommand = slices.Concat(group.commandPrefix(), opts.HutongCommand)
		report.CgroupMB = opts.MemoryLimitMB
	}

	return report, withTempDir(func(dir string) error { return run.run(ctx, dir) })
}

func (m *mirrorRun) run(ctx context.Context, dir string) (err error) {
	m.options.Progress(fmt.Sprintf("creating %d trust lists of %d anchors", m.Lists, m.Anchors))
	if m.country, err = newCountry(dir, m.options); err != nil {
		return err
	}

	m.proxy = newCountingProxy(m.node.APIAddress())
	defer m.proxy.Close()
	defer func() {
		if m.mirror != nil {
			err = errors.Join(err, m.mirror.Stop())
		}

		err = errors.Join(err, m.stopHeads(), m.Close())
	}()

	for _, stage := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"an idle node", m.startNode},
		{"the download of the lists", m.fetchLists},
		{"writing the events", m.writeEvents},
		{"the download of the events", m.fetchEvents},
		{"verdicts", m.measureVerdicts},
		{"first verdicts", m.measureFirstVerdicts},
		{"revocations", m.measureRevocations},
		{"idle followers", m.measureIdle},
	} {
		m.options.Progress(stage.name)
		if err := stage.run(ctx); err != nil {
			return fmt.Errorf("measuring %s: %w", stage.name, err)
		}
	}

	m.evaluateAims()
	return nil
}

func (m *mirrorRun) startNode(ctx context.Context) (err error) {
	setNodeCommand(m.node, m.options.HutongCommand...)
	for i := range m.otherProvinces {
		if err := m.publishProvince(i, 0, 0); err != nil {
			return err
		}
	}

	m.stopHeads = sample.RunInBackground(
		func(ctx context.Context) error { return m.signHeads(ctx, m.headInterval) },
		func() error { return nil },
	)
	if m.NodeRSS, err = m.measureIdleNode(ctx, m.headInterval); err != nil {
		return err
	}

	// The mirror has no home province and keeps no usage records. Turn them off so that both do the
	// same work for a verdict.
	m.node.Config.Records.Off = true
	if err := m.node.Stop(); err != nil {
		return err
	}

	if err := m.node.WriteConfig(); err != nil {
		return err
	}

	if err := m.node.Start(); err != nil {
		return err
	}

	return nodetest.WaitForReady(ctx, m.node)
}

// measureDownload waits until the new process of the mirror has the node's logs and is idle. It
// returns the costs since start.
func (m *mirrorRun) measureDownload(ctx context.Context, start time.Time) (cost DownloadCost, err error) {
	if err := m.awaitData(ctx, m.mirror); err != nil {
		return cost, err
	}

	cost.Seconds = round(time.Since(start).Seconds(), 1)
	cost.Wire = m.proxy.byteCount.Swap(0)
	if err := waitUntilIdle(ctx, m.mirror); err != nil {
		return cost, err
	}

	pid := m.mirror.Process().Pid
	cost.CPU = cpuTimeOf(pid).Seconds()
	cost.PeakRSS = mib(memoryOf(pid).peak)
	cost.Disk, err = diskBytes(m.mirror.DataDir())
	return cost, err
}

// waitUntilIdle waits for a second in which n uses little CPU time, as after its compactions.
func waitUntilIdle(ctx context.Context, n *localnet.Node) error {
	return localnet.Retry(ctx, n.Name+" to become idle", syncTimeout, func(ctx context.Context) error {
		cpuUsed := startCPUTimer([]int{n.Process().Pid})
		if err := delay.Sleep(ctx, time.Second); err != nil {
			return err
		}

		return require(cpuUsed() < 100*time.Millisecond, "the process is still busy")
	}, n)
}

func (m *mirrorRun) fetchLists(ctx context.Context) (err error) {
	start := time.Now()
	m.mirror, err = m.StartMirror("mirror",
		func(n *localnet.Node) { setNodeCommand(n, m.mirrorCommand...) }, m.proxy.URL)
	if err != nil {
		return err
	}

	m.ListsDownload, err = m.measureDownload(ctx, start)
	return errors.Join(err, m.mirror.Stop())
}

func (m *mirrorRun) writeEvents(ctx context.Context) error {
	for i := range m.otherProvinces {
		from := i * m.Events / len(m.otherProvinces)
		to := (i + 1) * m.Events / len(m.otherProvinces)
		if err := ctx.Err(); err != nil {
			return err
		}

		if err := m.publishProvince(i, uint64(from), to-from); err != nil {
			return err
		}
	}

	m.options.Progress("waiting for the node to accept the events")
	if err := m.awaitData(ctx, m.node); err != nil {
		return err
	}

	return waitUntilIdle(ctx, m.node)
}

func (m *mirrorRun) fetchEvents(ctx context.Context) (err error) {
	start := time.Now()
	if err := m.mirror.Start(); err != nil {
		return err
	}

	cost := &m.EventsDownload
	if *cost, err = m.measureDownload(ctx, start); err != nil {
		return err
	}

	events := float64(m.Events)
	m.WirePerEvent = round(float64(cost.Wire)/events, 1)
	m.DiskPerEvent = round(float64(cost.Disk-m.ListsDownload.Disk)/events, 1)
	m.EventsPerCPU = round(ratio(events, cost.CPU), 0)
	authority := m.otherProvinces[0].Authorities[0] // signed the first event
	claims := authority.Claims()
	claims.Handle = handleAt(0)
	return awaitVerdict(ctx, m.mirror, authority.Encode(claims), expectRevoked)
}

func expectRevoked(v *verdict.Verdict) error { return expectInvalid(v, verdict.CredentialRevoked) }

// measureVerdicts asks the node and the mirror about a code of each anchor, and then about the
// codes of the busy issuers.
func (m *mirrorRun) measureVerdicts(ctx context.Context) error {
	err := (&server{address: m.node.APIAddress()}).withClients(func(node *server) error {
		return (&server{address: m.mirror.APIAddress()}).withClients(func(mirror *server) (err error) {
			servers := [2]*server{node, mirror}
			m.Cold, err = m.measureRates(ctx, servers, m.anchorCodes, 0)
			if err != nil {
				return err
			}

			m.Busy, err = m.measureRates(ctx, servers, m.busyCodes, m.options.Duration)
			return err
		})
	})

	m.MirrorRSS = mib(memoryOf(m.mirror.Process().Pid).peak)
	m.options.Progress(fmt.Sprintf("per CPU second: node %.0f, mirror %.0f with at most %.0f MiB",
		m.Busy.NodePerCPU, m.Busy.MirrorPerCPU, m.MirrorRSS))
	return errors.Join(err, m.mirror.CheckAlive())
}

// measureRates measures the node and the mirror alternately. After a warm-up, each receives
// requests for the given duration. If duration is 0, each verifies every code once.
func (m *mirrorRun) measureRates(
	ctx context.Context,
	servers [2]*server,
	codes []*document,
	duration time.Duration,
) (VerdictRates, error) {
	var requestCounts [2]atomic.Int64
	var workloads [2]*workload
	for i, s := range servers {
		workloads[i] = newWorkload(clientCount, 1, func(worker int) func() error {
			return func() error { return s.clients[worker].expectValid(codes[int(requestCounts[i].Add(1))%len(codes)]) }
		})
	}

	// runUntil takes short turns, so that no connection is closed as idle.
	runUntil := func(verdictCount int) (err error) {
		for err == nil && min(requestCounts[0].Load(), requestCounts[1].Load()) < int64(verdictCount) {
			slowerWorkload := workloads[0]
			if requestCounts[1].Load() < requestCounts[0].Load() {
				slowerWorkload = workloads[1]
			}

			err = slowerWorkload.runTurn(200 * time.Millisecond)
			if err == nil {
				err = ctx.Err()
			}
		}

		return err
	}

	measure := func() error { return runUntil(len(codes)) }
	if duration > 0 {
		// A first pass loads the anchors of all codes.
		if err := runUntil(len(codes)); err != nil {
			return VerdictRates{}, err
		}

		measure = func() error { return runAlternately(ctx, duration, workloads[:]...) }
	}

	startRateMeter := func(n *localnet.Node, requestCount *atomic.Int64) func() float64 {
		cpuUsed := startCPUTimer([]int{n.Process().Pid})
		initialCount := requestCount.Load()
		return func() float64 { return round(ratio(float64(requestCount.Load()-initialCount), cpuUsed().Seconds()), 0) }
	}

	nodeRate := startRateMeter(m.node, &requestCounts[0])
	mirrorRate := startRateMeter(m.mirror, &requestCounts[1])
	err := measure()
	return VerdictRates{
		Node:         workloads[0].rate(),
		Mirror:       workloads[1].rate(),
		NodePerCPU:   nodeRate(),
		MirrorPerCPU: mirrorRate(),
	}, err
}

// measureFirstVerdicts times restarts of the mirror, and `verify --registry` on the data directory
// of the running mirror.
func (m *mirrorRun) measureFirstVerdicts(ctx context.Context) (err error) {
	measureMedian := func(measure func() (StartupCost, error)) (StartupCost, error) {
		var wall, cpu []float64
		for range restartCount {
			s, err := measure()
			if err != nil {
				return s, err
			}

			wall = append(wall, s.Seconds)
			cpu = append(cpu, s.CPU)
		}

		return StartupCost{median(wall), median(cpu)}, nil
	}

	m.Restart, err = measureMedian(func() (StartupCost, error) { return measureRestart(ctx, m.mirror, m.busyCodes[0]) })
	if err != nil {
		return err
	}

	m.Verify, err = measureMedian(func() (StartupCost, error) {
		return m.measureOfflineVerify(ctx, m.mirror.DataDir(), m.options.HutongCommand...)
	})

	m.FirstVerdict = max(m.Restart.Seconds, m.Verify.Seconds)
	return err
}
