//go:build release

package benchmarks

import (
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const mirrorMemoryLimit = 512e6 // bytes

// forEachCountry runs benchmark for each size, with a mirror that has all trust lists but no events.
func forEachCountry(b *testing.B, benchmark func(b *testing.B, m *mirroredCountry, eventCount int)) {
	listCount := shortOr(3, 31)
	anchorsPerList := shortOr(20, 2000)
	for _, eventCount := range selectEventCounts(shortOr(10_000, 500_000)) {
		b.Run(fmt.Sprintf("lists=%d/anchors=%d/events=%d", listCount, anchorsPerList, eventCount), func(b *testing.B) {
			c := startSimulatedCountry(b, listCount, anchorsPerList)
			benchmark(b, startMirrorOf(b, c), eventCount)
		})
	}
}

// BenchmarkMirrorDownload lets a mirror fetch the revocations of many provinces. It reports the bytes
// per event on the wire and on disk, and the events accepted per CPU second. The mirror then judges a
// code of every anchor: uncached-mirror/node is its rate per CPU second over that of the node, and
// peak-B is its highest memory until then.
func BenchmarkMirrorDownload(b *testing.B) {
	forEachCountry(b, func(b *testing.B, m *mirroredCountry, eventCount int) {
		listBytes := trusttest.Must(diskBytes(m.mirror.DataDir()))
		wireBytes := m.downloadEvents(b, eventCount)
		eventBytes := trusttest.Must(diskBytes(m.mirror.DataDir())) - listBytes

		pid := m.mirror.Process().Pid
		b.ReportMetric(float64(wireBytes)/float64(eventCount), "wire-B/event")
		b.ReportMetric(float64(eventBytes)/float64(eventCount), "disk-B/event")
		b.ReportMetric(float64(eventCount)/cpuTimeOf(pid).Seconds(), "events/cpu-s")

		nodeCPU := verifyEachOnce(b, m.node, m.anchorCodes)
		mirrorCPU := verifyEachOnce(b, m.mirror, m.anchorCodes)
		b.ReportMetric(nodeCPU.Seconds()/mirrorCPU.Seconds(), "uncached-mirror/node")
		b.ReportMetric(float64(memoryOf(pid).peak), "peak-B")
		b.ReportMetric(0, "ns/op")
	})
}

// BenchmarkMirror measures a mirror that has caught up.
//
//   - stage=verdicts: verdicts per CPU second over HTTP, on codes of eight issuers in each province.
//     mirror/node is that figure over the node's.
//   - stage=revocation: seconds from the node's receipt to the mirror's verdict. Without a pause, a
//     revocation follows the previous head at once, and so waits longest for the next.
//   - stage=restart and stage=offline: seconds from the start of the mirror, or of `hutong verify
//     --registry` on its data directory, to the first verdict.
//   - stage=idle: the bytes per second that an idle mirror exchanges, and the share of a core that its
//     upstream uses, with the mirror alone and with 100 more followers.
func BenchmarkMirror(b *testing.B) {
	forEachCountry(b, func(b *testing.B, m *mirroredCountry, eventCount int) {
		m.downloadEvents(b, eventCount)

		b.Run("stage=verdicts", m.measureVerdicts)
		for _, pause := range []time.Duration{500 * time.Millisecond, 0} {
			b.Run(fmt.Sprint("stage=revocation/pause=", pause), func(b *testing.B) { m.timeRevocations(b, pause) })
		}

		b.Run("stage=restart", m.timeRestarts)
		b.Run("stage=offline", m.timeOfflineVerdicts)
		b.Run("stage=idle", m.measureIdleFollowers)
	})
}

// A mirroredCountry is a simulated country whose node has a mirror, which is also a process.
type mirroredCountry struct {
	*simulatedCountry
	mirror *localnet.Node
	proxy  *countingProxy // between the mirror and the node
}

// startMirrorOf starts a mirror and waits until it has caught up and is idle. If a cgroup is
// available, the mirror is killed when it exceeds mirrorMemoryLimit.
func startMirrorOf(b *testing.B, c *simulatedCountry) *mirroredCountry {
	limit := func(n *localnet.Node) {
		if err := limitMemory(b, n, mirrorMemoryLimit); err != nil {
			b.Logf("the mirror runs without a memory limit: %v", err)
		}
	}

	proxy := startCountingProxy(b, c.node.APIAddress())
	mirror := trusttest.Must(c.StartMirror("mirror", limit, proxy.URL))
	closeAtEnd(b, mirror.Stop)

	c.waitForData(b, mirror)
	waitForIdle(mirror)
	return &mirroredCountry{simulatedCountry: c, mirror: mirror, proxy: proxy}
}

// downloadEvents publishes events while the mirror is stopped, and lets a new process of the mirror
// fetch them. It returns once that process is idle.
func (m *mirroredCountry) downloadEvents(b *testing.B, eventCount int) (wireBytes int64) {
	stopNode(b, m.mirror)
	m.publishEvents(b, eventCount)
	waitForIdle(m.node)

	m.proxy.byteCount.Store(0)
	startNode(b, m.mirror)
	m.waitForData(b, m.mirror)
	wireBytes = m.proxy.byteCount.Load()

	firstSigner := m.otherProvinces[0].Authorities[0]
	claims := firstSigner.Claims()
	claims.Handle = handleAt(0)
	waitForVerdict(b, m.mirror, firstSigner.Encode(claims), expectRevoked)

	waitForIdle(m.mirror)
	return wireBytes
}

// verifyEachOnce asks n about all codes, on httpClientCount connections, and returns the CPU time that
// n has used.
func verifyEachOnce(b *testing.B, n *localnet.Node, codes []*document) time.Duration {
	cpuUsed := startCPUTimer([]int{n.Process().Pid})
	var group errgroup.Group
	for share := range slices.Chunk(codes, len(codes)/httpClientCount+1) {
		client := dialPlainClient(b, n.APIAddress())
		group.Go(func() error {
			for _, code := range share {
				if err := client.expectValid(code); err != nil {
					return err
				}
			}

			return nil
		})
	}

	if err := group.Wait(); err != nil {
		b.Fatal(err)
	}

	return cpuUsed()
}

func (m *mirroredCountry) measureVerdicts(b *testing.B) {
	verifyEachOnce(b, m.node, m.busyCodes) // loads the anchors
	verifyEachOnce(b, m.mirror, m.busyCodes)

	atNode := newHTTPWorkload(b, m.node.APIAddress(), m.busyCodes)
	atMirror := newHTTPWorkload(b, m.mirror.APIAddress(), m.busyCodes)
	nodeCPU := startCPUTimer([]int{m.node.Process().Pid})
	mirrorCPU := startCPUTimer([]int{m.mirror.Process().Pid})
	runLongTurns(b, 200*time.Millisecond, atNode, atMirror)

	nodeRate := float64(len(atNode.latencies())) / nodeCPU().Seconds()
	mirrorRate := float64(len(atMirror.latencies())) / mirrorCPU().Seconds()
	b.ReportMetric(mirrorRate, "verdicts/cpu-s")
	b.ReportMetric(mirrorRate/nodeRate, "mirror/node")
}

func (m *mirroredCountry) timeRevocations(b *testing.B, pause time.Duration) {
	m.timeRevocation(b) // gives the first sample a previous head

	var durations latencies
	for b.Loop() {
		time.Sleep(pause)
		durations = append(durations, m.timeRevocation(b))
	}

	durations.report(b)
}

func (m *mirroredCountry) timeRevocation(b *testing.B) time.Duration {
	authority := m.localProvince.Authorities[0]
	code, handle := authority.Issue()
	waitForVerdict(b, m.mirror, code, expectValid)

	batch := authority.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked))
	trusttest.Must(pushBatch(b.Context(), m.node.Client, authority, batch))

	acknowledgedAt := time.Now()
	waitForVerdict(b, m.mirror, code, expectRevoked)
	return time.Since(acknowledgedAt)
}

func (m *mirroredCountry) timeRestarts(b *testing.B) {
	var durations latencies
	for b.Loop() {
		stopNode(b, m.mirror)
		start := time.Now()
		startNode(b, m.mirror)
		waitForVerdict(b, m.mirror, m.busyCodes[0].text, expectValid)
		durations = append(durations, time.Since(start))
	}

	durations.report(b)
}

func (m *mirroredCountry) timeOfflineVerdicts(b *testing.B) {
	for b.Loop() {
		cmd := exec.CommandContext(b.Context(), hutongBinary(b), "verify", m.busyCodes[0].text,
			"--registry", m.mirror.DataDir(), "--national", m.node.Config.NationalPin)
		if output, err := cmd.CombinedOutput(); err != nil { // the exit code is 0 only for a valid code
			b.Fatalf("hutong verify: %v\n%s", err, output)
		}
	}
}
