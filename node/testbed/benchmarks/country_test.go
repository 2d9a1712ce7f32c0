//go:build release

package benchmarks

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// BenchmarkWholeCountry measures a node that holds the trust lists of 33 simulated provinces. The
// largest of them has a fifth of the anchors.
//
// It reports the CPU seconds and the peak memory of three operations: receiving all lists, getting
// from a restart to a verdict for every province, and accepting a national list with a new root. Each
// iteration is one restart. It also reports the resident memory after those verdicts, and the CPU
// seconds for a verdict on a cached anchor.
func BenchmarkWholeCountry(b *testing.B) {
	for _, anchors := range selectEventCounts(1_000, 30_000, 300_000) {
		b.Run(fmt.Sprintf("anchors=%d", anchors), func(b *testing.B) {
			c := startLargeCountry(b, anchors)
			var receive, restart, newRoot meter
			c.receiveLists(b, &receive)

			var resident []int64
			for b.Loop() {
				c.restart(b, &restart)
				resident = append(resident, memoryOf(c.node.Process().Pid).resident)
			}

			b.ReportMetric(c.measureCachedVerdict(b), "cached-verdict-cpu-sec")
			c.addRoot(b, &newRoot)

			b.ReportMetric(float64(c.compressedBytes), "compressed-lists-B")
			b.ReportMetric(float64(median(resident)), "restart-resident-B")
			receive.reportUsage(b, "receive")
			restart.reportUsage(b, "restart")
			newRoot.reportUsage(b, "new-root")
		})
	}
}

// A largeCountry is one real node among simulated provinces.
type largeCountry struct {
	*nodetest.Federation
	node            *localnet.Node
	others          []*simulatedProvince
	compressedBytes int // of the lists of others
}

type simulatedProvince struct {
	*trusttest.Province
	anchorCount int
	validCode   string
}

// startLargeCountry starts the node and signs the other provinces' lists, but does not offer them to
// the node yet.
func startLargeCountry(b *testing.B, anchorCount int) *largeCountry {
	useProductionKeyFiles(b)
	codes := provinceCodes()
	f := startFederation(b, nodetest.Plan{
		Binary:        hutongBinary(b),
		Clusters:      []nodetest.ClusterPlan{{Province: codes[0], Configure: useProductionSettings}},
		FakeProvinces: codes[1:],
	})
	c := &largeCountry{Federation: f, node: f.Nodes()[0]}

	// Each simulated province signs only one head, which must stay fresh.
	c.publishNational(b, func(l *national.List) { l.Policy.Clocks.MaxHeadAge = 6 * 60 * 60 })
	if err := f.Publish(b.Context(), f.Provinces[codes[0]].DraftList()); err != nil {
		b.Fatal(err)
	}

	for _, code := range codes[1:] {
		c.others = append(c.others, &simulatedProvince{Province: f.Provinces[code], anchorCount: anchorCount / 40})
	}

	c.others[0].anchorCount = anchorCount / 5
	for _, p := range c.others {
		p.CA = f.Root.NewSubordinate("测试省级认证中心 " + string(p.Code))
		p.NewAnchors = append(p.NewAnchors, trusttest.BareAnchor("ca", p.CA.Certificate.Raw))
		p.validCode = addAnchors(p.Province, p.anchorCount)

		// A simulated province serves Raw, which may be compressed. That saves a gigabyte of memory.
		l := p.NextList(nil)
		l.Raw = compressList(l)
		l.Anchors = nil
		c.compressedBytes += len(l.Raw)
	}

	return c
}

func (c *largeCountry) publishNational(b *testing.B, change func(*national.List)) {
	c.NextNational(change)
	if err := c.PublishNational(b.Context()); err != nil {
		b.Fatal(err)
	}
}

// receiveLists measures the node until it has all lists, and then waits for its background work.
func (c *largeCountry) receiveLists(b *testing.B, m *meter) {
	stopMeter := m.start(c.node)
	for _, p := range c.others {
		c.SignHead(p.Province, nil)
	}

	for _, p := range c.others {
		waitForTrustList(b, c.node, p.Lists[0])
	}

	stopMeter()
	waitForHistory(b, c.node, c.others[0].Lists[0])
	waitForIdle(c.node)
}

// restart measures the node from its start until it has given a verdict for every province.
func (c *largeCountry) restart(b *testing.B, m *meter) {
	stopNode(b, c.node)
	startNode(b, c.node)
	defer m.start(c.node)()

	pollGently(b, c.node, "to be ready", c.node.CheckReady)
	c.assertValidCodes(b)
}

func (c *largeCountry) assertValidCodes(b *testing.B) {
	for _, p := range c.others {
		assertVerdict(b, c.node, p.validCode, expectValid)
	}
}

// measureCachedVerdict returns the node's CPU seconds for a verdict over HTTP, on an anchor that it
// has used before.
func (c *largeCountry) measureCachedVerdict(b *testing.B) float64 {
	const rounds = 30
	waitForIdle(c.node)
	cpuUsed := startCPUTimer([]int{c.node.Process().Pid})
	for range rounds {
		c.assertValidCodes(b)
	}

	return cpuUsed().Seconds() / float64(rounds*len(c.others))
}

// addRoot measures the node from the publication of a national list with a new root until it is
// idle again.
func (c *largeCountry) addRoot(b *testing.B, m *meter) {
	root := trusttest.NewWorld(trusttest.Config{}).Root.Certificate.Raw
	stopMeter := m.start(c.node)
	c.publishNational(b, func(l *national.List) { l.Roots = append(slices.Clone(l.Roots), root) })
	waitForIdle(c.node)
	stopMeter()

	c.assertValidCodes(b)
}
