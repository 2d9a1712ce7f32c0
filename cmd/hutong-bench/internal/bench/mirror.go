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
	Hutong         []string      // command line that stands for hutong
	Lists, Anchors int           // provinces, and the anchors of each
	Events         int           // of the other provinces
	Followers      int           // idle ones
	LimitMB        int           // of the mirror's cgroup, in millions of bytes
	HeadInterval   int           // seconds
	Duration       time.Duration // for each rate
	Progress       func(stage string)
}

type mirrorRun struct {
	*country
	*MirrorReport
	options   MirrorOptions
	interval  time.Duration // between heads
	hutong    []string      // for the mirror, in its cgroup
	mirror    *localnet.Node
	wire      *meter // between the mirror and the node
	stopHeads func() error
}

// Mirror measures a node and its mirror, which are child processes.
func Mirror(ctx context.Context, o MirrorOptions) (*MirrorReport, error) {
	if err := inRange("lists", 2, MaxProvinces, o.Lists); err != nil {
		return nil, err
	}

	if err := inRange("anchors", 1, maxAnchors, o.Anchors); err != nil {
		return nil, err
	}

	if err := inRange("events", 1000, MaxEvents, o.Events); err != nil {
		return nil, err
	}

	if err := inRange("followers", 1, 1000, o.Followers); err != nil {
		return nil, err
	}

	if err := inRange("limit-mb", 64, 1<<20, o.LimitMB); err != nil {
		return nil, err
	}

	if err := inRange("head-interval", 1, 120, o.HeadInterval); err != nil {
		return nil, err
	}

	if o.Duration < 100*time.Millisecond || o.Duration > time.Hour {
		return nil, fmt.Errorf("--duration %s, want 100ms to 1h", o.Duration)
	}

	r := &MirrorReport{
		Bench:     "mirror",
		Lists:     o.Lists,
		Anchors:   o.Anchors,
		Events:    o.Events,
		Followers: o.Followers,
		Cores:     cores(),
	}
	m := &mirrorRun{
		MirrorReport: r,
		options:      o,
		interval:     time.Duration(o.HeadInterval) * time.Second,
		hutong:       o.Hutong,
	}
	m.stopHeads = func() error { return nil }
	if group, err := newCgroup(o.LimitMB * 1e6); err != nil {
		r.Notes = []string{fmt.Sprintf("without the cgroup (%v)", err)}
		o.Progress(r.Notes[0])
	} else {
		defer os.Remove(string(group))
		m.hutong = slices.Concat(group.enter(), o.Hutong)
		r.CgroupMB = o.LimitMB
	}

	return r, withTempDir(func(dir string) error { return m.run(ctx, dir) })
}

func (m *mirrorRun) run(ctx context.Context, dir string) (err error) {
	m.options.Progress(fmt.Sprintf("making %d trust lists of %d anchors", m.Lists, m.Anchors))
	if m.country, err = newCountry(dir, m.options); err != nil {
		return err
	}

	m.wire = newMeter(m.node.APIAddress())
	defer m.wire.Close()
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
		{"an idle node", m.startNode}, {"the download of the lists", m.fetchLists},
		{"writing the events", m.writeEvents}, {"the download of the events", m.fetchEvents}, {"verdicts", m.load},
		{"first verdicts", m.firstVerdicts}, {"revocations", m.revoke}, {"idle followers", m.idle},
	} {
		m.options.Progress(stage.name)
		if err := stage.run(ctx); err != nil {
			return fmt.Errorf("measuring %s: %w", stage.name, err)
		}
	}

	m.judge()
	return nil
}

func (m *mirrorRun) startNode(ctx context.Context) (err error) {
	runWith(m.node, m.options.Hutong...)
	for i := range m.others {
		if err := m.send(i, 0, 0); err != nil {
			return err
		}
	}

	m.stopHeads = sample.RunInBackground(
		func(ctx context.Context) error { return m.signHeads(ctx, m.interval) },
		func() error { return nil },
	)
	if m.NodeRSS, err = m.idleNode(ctx, m.interval); err != nil {
		return err
	}

	m.node.Config.Records.Off = true // the mirror has no home and keeps none, so both do the same work for a verdict
	if err := m.node.Stop(); err != nil {
		return err
	}

	if err := m.node.Configure(); err != nil {
		return err
	}

	if err := m.node.Start(); err != nil {
		return err
	}

	return nodetest.WaitReady(ctx, m.node)
}

// download waits until the new process of the mirror has the node's logs and has calmed down. It
// returns the costs since start.
func (m *mirrorRun) download(ctx context.Context, start time.Time) (d Download, err error) {
	if err := m.awaitData(ctx, m.mirror); err != nil {
		return d, err
	}

	d.Seconds = round(time.Since(start).Seconds(), 1)
	d.Wire = m.wire.bytes.Swap(0)
	if err := calm(ctx, m.mirror); err != nil {
		return d, err
	}

	pid := m.mirror.Process().Pid
	d.CPU = processorTime(pid).Seconds()
	d.PeakRSS = mib(memoryOf(pid).peak)
	d.Disk, err = diskBytes(m.mirror.DataDir())
	return d, err
}

// calm waits for a second in which n uses little CPU time, as after its compactions.
func calm(ctx context.Context, n *localnet.Node) error {
	return localnet.Retry(ctx, n.Name+" to calm down", syncWithin, func(ctx context.Context) error {
		used := processorTimeSince([]int{n.Process().Pid})
		if err := delay.Sleep(ctx, time.Second); err != nil {
			return err
		}

		return require(used() < 100*time.Millisecond, "it is busy")
	}, n)
}

func (m *mirrorRun) fetchLists(ctx context.Context) (err error) {
	start := time.Now()
	m.mirror, err = m.StartMirror("mirror", func(n *localnet.Node) { runWith(n, m.hutong...) }, m.wire.URL)
	if err != nil {
		return err
	}

	m.ListsDownload, err = m.download(ctx, start)
	return errors.Join(err, m.mirror.Stop())
}

func (m *mirrorRun) writeEvents(ctx context.Context) error {
	for i := range m.others {
		from := i * m.Events / len(m.others)
		to := (i + 1) * m.Events / len(m.others)
		if err := ctx.Err(); err != nil {
			return err
		}

		if err := m.send(i, uint64(from), to-from); err != nil {
			return err
		}
	}

	m.options.Progress("the node accepts them")
	if err := m.awaitData(ctx, m.node); err != nil {
		return err
	}

	return calm(ctx, m.node)
}

func (m *mirrorRun) fetchEvents(ctx context.Context) (err error) {
	start := time.Now()
	if err := m.mirror.Start(); err != nil {
		return err
	}

	d := &m.EventsDownload
	if *d, err = m.download(ctx, start); err != nil {
		return err
	}

	events := float64(m.Events)
	m.WirePerEvent = round(float64(d.Wire)/events, 1)
	m.DiskPerEvent = round(float64(d.Disk-m.ListsDownload.Disk)/events, 1)
	m.EventsPerCPU = round(ratio(events, d.CPU), 0)
	a := m.others[0].Authorities[0] // of the first event
	claims := a.Claims()
	claims.Handle = handleAt(0)
	return awaitVerdict(ctx, m.mirror, a.Encode(claims), expectRevoked)
}

func expectRevoked(v *verdict.Verdict) error { return expectInvalid(v, verdict.CredentialRevoked) }

// load asks the node and the mirror about a code of each anchor, and then about the codes of the
// busy issuers.
func (m *mirrorRun) load(ctx context.Context) error {
	err := (&server{address: m.node.APIAddress()}).withClients(func(node *server) error {
		return (&server{address: m.mirror.APIAddress()}).withClients(func(mirror *server) (err error) {
			servers := [2]*server{node, mirror}
			if m.Cold, err = m.rates(ctx, servers, m.all, 0); err == nil {
				m.Busy, err = m.rates(ctx, servers, m.busy, m.options.Duration)
			}

			return err
		})
	})

	m.MirrorRSS = mib(memoryOf(m.mirror.Process().Pid).peak)
	m.options.Progress(fmt.Sprintf("per CPU second: node %.0f, mirror %.0f with at most %.0f MiB",
		m.Busy.NodePerCPU, m.Busy.MirrorPerCPU, m.MirrorRSS))
	return errors.Join(err, m.mirror.CheckAlive())
}

// rates lets the node and the mirror take turns. After a warm-up each is asked for d. If d is 0,
// each is asked once about every code.
func (m *mirrorRun) rates(ctx context.Context, servers [2]*server, codes []*document, d time.Duration) (Rates, error) {
	var asked [2]atomic.Int64
	var loads [2]*workload
	for i, s := range servers {
		loads[i] = newWorkload(clients, 1, func(worker int) func() error {
			return func() error { return s.clients[worker].expectValid(codes[int(asked[i].Add(1))%len(codes)]) }
		})
	}

	// until takes short turns, so that no connection is closed as idle.
	until := func(verdicts int) (err error) {
		for err == nil && min(asked[0].Load(), asked[1].Load()) < int64(verdicts) {
			behind := loads[0]
			if asked[1].Load() < asked[0].Load() {
				behind = loads[1]
			}

			err = behind.turn(200 * time.Millisecond)
			if err == nil {
				err = ctx.Err()
			}
		}

		return err
	}

	measure := func() error { return until(len(codes)) }
	if d > 0 {
		const passes = 3 // a key gets its table after 64 verifications
		if err := until(passes * len(codes)); err != nil {
			return Rates{}, err
		}

		measure = func() error { return alternate(ctx, d, loads[:]...) }
	}

	perCPU := func(n *localnet.Node, asked *atomic.Int64) func() float64 {
		used := processorTimeSince([]int{n.Process().Pid})
		before := asked.Load()
		return func() float64 { return round(ratio(float64(asked.Load()-before), used().Seconds()), 0) }
	}

	node := perCPU(m.node, &asked[0])
	mirror := perCPU(m.mirror, &asked[1])
	err := measure()
	return Rates{Node: loads[0].rate(), Mirror: loads[1].rate(), NodePerCPU: node(), MirrorPerCPU: mirror()}, err
}

// firstVerdicts times restarts of the mirror, and `verify --registry` on the folder of the running
// mirror.
func (m *mirrorRun) firstVerdicts(ctx context.Context) (err error) {
	middle := func(measure func() (Start, error)) (Start, error) {
		var wall, cpu []float64
		for range restarts {
			s, err := measure()
			if err != nil {
				return s, err
			}

			wall = append(wall, s.Seconds)
			cpu = append(cpu, s.CPU)
		}

		return Start{median(wall), median(cpu)}, nil
	}

	if m.Restart, err = middle(func() (Start, error) { return restart(ctx, m.mirror, m.busy[0]) }); err != nil {
		return err
	}

	m.Verify, err = middle(func() (Start, error) {
		return m.verifyOffline(ctx, m.mirror.DataDir(), m.options.Hutong...)
	})

	m.FirstVerdict = max(m.Restart.Seconds, m.Verify.Seconds)
	return err
}
