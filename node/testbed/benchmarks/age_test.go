//go:build release

package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	// minLargeLogEvents is the size from which a log is a test of a province's limits. It then has
	// 2,000 authorities, all background work runs, and memory is limited, which needs root.
	minLargeLogEvents = 50_000_000

	// Memory limits in bytes, as in the sizing table of docs/operate/install.md.
	agedNodeMemory   = 8e9
	agedMirrorMemory = 2e9

	// liveAuthorityCount is the number of authorities that have access tokens and do not help to fill
	// the log. The first revokes credentials, and each of the others can have its key compromised once.
	liveAuthorityCount = 64
)

// BenchmarkAge measures how the length of the status log affects routine work. For each operation it
// reports the seconds, the CPU seconds and the peak memory of the node, and of the other processes
// that take part. It checks verdicts from all over the log after each operation. The sub-benchmark
// "disk" reports the bytes on disk per affirmation, in full batches and in batches of one.
func BenchmarkAge(b *testing.B) {
	operations := []struct {
		name string
		run  func(*agedProvince, *testing.B, *ageMeters)
	}{
		{"new-mirror", (*agedProvince).replaceMirror},
		{"revocation", (*agedProvince).measureRevocation},
		{"recent-compromise", func(p *agedProvince, b *testing.B, m *ageMeters) { p.withdrawKey(b, m, false) }},
		{"old-compromise", func(p *agedProvince, b *testing.B, m *ageMeters) { p.withdrawKey(b, m, true) }},
		{"renewed-list", (*agedProvince).renewList},
		{"restart", (*agedProvince).restart},
		{"restore", (*agedProvince).backUpAndRestore},
		{"new-node", (*agedProvince).addNode},
	}

	for _, events := range selectEventCounts(10_000, 100_000, 1_000_000) {
		b.Run(fmt.Sprintf("events=%d", events), func(b *testing.B) {
			p := startAgedProvince(b, events)
			b.Run("disk", func(b *testing.B) {
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(p.bytesPerBatchedEvent, "batched-B/event")
				b.ReportMetric(p.bytesPerSingleEvent, "single-B/event")
			})

			for _, operation := range operations {
				b.Run("operation="+operation.name, func(b *testing.B) {
					var m ageMeters
					for b.Loop() {
						operation.run(p, b, &m)
					}

					m.report(b)
					p.assertSamples(b)
				})
			}
		})
	}
}

type ageMeters struct {
	node, mirror, newNode         meter
	backupCommand, restoreCommand meter
}

func (m *ageMeters) report(b *testing.B) {
	m.node.report(b, "node")
	m.mirror.report(b, "mirror")
	m.newNode.report(b, "new-node")
	m.backupCommand.report(b, "backup")
	m.restoreCommand.report(b, "restore")
}

// An agedProvince is a single node with a long status log. Its operations can run in any order.
type agedProvince struct {
	*nodetest.Federation
	owner         *testing.B // outlives the sub-benchmarks
	log           agedLog
	province      *trusttest.Province
	operatorToken string

	node       *localnet.Node
	mirror     *localnet.Node // nil while there is none
	isRestored bool

	bytesPerSingleEvent, bytesPerBatchedEvent float64
}

func startAgedProvince(b *testing.B, eventCount int) *agedProvince {
	p := &agedProvince{owner: b, log: agedLog{eventCount: eventCount, singleCount: eventCount / 10}}
	signerCount := 100
	if p.isLarge() {
		p.log.singleCount = eventCount / 20
		signerCount = 2000
	}

	useProductionKeyFiles(b)
	grants := newGrants("issuer-", liveAuthorityCount+signerCount)
	p.Federation = startFederation(b, nodetest.Plan{
		Binary: hutongBinary(b),
		Clusters: []nodetest.ClusterPlan{{
			Province:      sample.Code,
			Authorities:   grants[:liveAuthorityCount],
			HasSubjectKey: true,
			// No node can join a cluster that has no ID.
			Configure: func(cfg *config.Config) { cfg.Cluster.ID = trust.Digest{1}.String() },
		}},
	})
	b.Cleanup(func() { p.removeMirror(b) })

	p.node = p.Nodes()[0]
	p.province = p.Provinces[sample.Code]
	p.log.subjectKey = p.SubjectKeys[sample.Code]
	for _, grant := range grants[liveAuthorityCount:] {
		p.log.signers = append(p.log.signers, p.province.AddAuthority(grant))
	}

	publishLists(b, p.Federation)
	stopNode(b, p.node)

	// Because the node is stopped, the token is written to its bundle, from which a new node copies it.
	p.operatorToken = trusttest.Must(p.node.AddOperator("benchmark"))

	stateDir := filepath.Join(p.node.DataDir(), "state")
	p.bytesPerSingleEvent = p.log.fill(b, stateDir, 0, p.log.singleCount)
	p.bytesPerBatchedEvent = p.log.fill(b, stateDir, p.log.singleCount, eventCount)

	p.limitResources(p.node, agedNodeMemory)
	startNode(b, p.node)
	pollGently(b, p.node, "to be ready", p.node.CheckReady)
	return p
}

func (p *agedProvince) isLarge() bool { return p.log.eventCount >= minLargeLogEvents }

func (p *agedProvince) latestList() *list.Document { return p.province.Lists[len(p.province.Lists)-1] }

// limitResources limits the memory of a stopped process if the log is large, and otherwise pauses
// its audit.
func (p *agedProvince) limitResources(n *localnet.Node, memoryLimit int) {
	if !p.isLarge() {
		n.Config.Disk.AuditCPUShare = pausedAuditShare
		return
	}

	if err := limitMemory(p.owner, n, memoryLimit); err != nil {
		p.owner.Errorf("limiting the memory of %s: %v", n.Name, err)
	}
}

// prepareRoutineWork starts a mirror if there is none, and waits until the background work has
// finished. With a large log, the background work continues.
func (p *agedProvince) prepareRoutineWork(b *testing.B) {
	if p.mirror == nil {
		p.replaceMirror(b, new(ageMeters))
	}

	if !p.isLarge() {
		waitForHistory(b, p.node, p.latestList())
		waitForIdle(p.node, p.mirror)
	}
}

func (p *agedProvince) assertSamples(b *testing.B) {
	count := shortOr(20, agedSampleCount)
	p.log.assertSamples(b, p.node, count, p.operatorToken)
	if p.mirror != nil {
		p.log.assertSamples(b, p.mirror, count, "") // a mirror has no subject key, so it cannot look up a file
	}
}

// waitForCopy waits until a mirror or a new node is ready, and has the node's trust list and log.
func (p *agedProvince) waitForCopy(b *testing.B, n *localnet.Node) {
	want, _, err := p.node.ProvinceState(b.Context(), sample.Code)
	if err != nil {
		b.Fatal(err)
	}

	pollGently(b, n, "to catch up", func(ctx context.Context) error {
		got, _, err := n.ProvinceState(ctx, sample.Code)
		switch {
		case err != nil:
			return err
		case got.Log != want.Log:
			return fmt.Errorf("log = %+v, want %+v", got.Log, want.Log)
		case got.TrustListDigest != p.latestList().Digest:
			return errors.New("the latest trust list is missing")
		}

		return n.CheckReady(ctx)
	})
}

// replaceMirror starts a mirror without data, and waits until it has caught up.
func (p *agedProvince) replaceMirror(b *testing.B, m *ageMeters) {
	p.removeMirror(b)
	configure := func(n *localnet.Node) {
		n.Binary = hutongBinary(b) // instead of the shell that limits the node's memory
		p.limitResources(n, agedMirrorMemory)
	}

	mirror, err := p.StartMirror("mirror", configure, p.node.URL())
	if err != nil {
		b.Fatal(err)
	}

	p.mirror = mirror
	stopMeter := m.mirror.start(mirror)
	p.waitForCopy(b, mirror)
	stopMeter()
}

func (p *agedProvince) removeMirror(b *testing.B) {
	if p.mirror == nil {
		return
	}

	stopNode(b, p.mirror)
	removeAll(b, p.mirror.DataDir())
	p.mirror = nil
}

func removeAll(b *testing.B, path string) {
	if err := os.RemoveAll(path); err != nil {
		b.Fatal(err)
	}
}

func (p *agedProvince) measureRevocation(b *testing.B, m *ageMeters) {
	p.prepareRoutineWork(b)
	stopMeter := m.node.start(p.node)
	p.revokeNewCode(b, p.province.Authorities[0])
	stopMeter()
}

// revokeNewCode issues a code, revokes it, and waits until the node and any mirror report that. It
// returns the code and the position of the batch.
func (p *agedProvince) revokeNewCode(b *testing.B, authority *trusttest.Authority) (string, uint64) {
	code, handle := authority.Issue()
	batch := authority.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked))
	receipt, err := p.node.Client.PushBatch(b.Context(), authority.Token, batch)
	if err != nil {
		b.Fatal(err)
	}

	waitForVerdict(b, p.node, code, expectRevoked)
	if p.mirror != nil {
		waitForVerdict(b, p.mirror, code, expectRevoked)
	}

	return code, receipt.Position
}

func (p *agedProvince) renewList(b *testing.B, m *ageMeters) {
	p.prepareRoutineWork(b)
	p.publishList(b, m, p.province.NextList(nil))
}

// publishList measures the node until it has accepted a trust list, and the mirror until it has
// the list too.
func (p *agedProvince) publishList(b *testing.B, m *ageMeters, l *list.Document) {
	stopMirrorMeter := m.mirror.start(p.mirror)
	stopNodeMeter := m.node.start(p.node)
	if _, err := p.node.Client.PublishTrustList(b.Context(), l.Raw); err != nil {
		b.Fatal(err)
	}

	stopNodeMeter()
	p.waitForCopy(b, p.mirror)
	stopMirrorMeter()
}

// withdrawKey lets an attacker revoke a code with a compromised key, and publishes a trust list that
// withdraws the key just before that batch. If isOld is set, the key is withdrawn from the start of
// the log.
func (p *agedProvince) withdrawKey(b *testing.B, m *ageMeters, isOld bool) {
	victims := p.province.Authorities[1:liveAuthorityCount]
	victimIndex := slices.IndexFunc(victims, func(a *trusttest.Authority) bool { return a.Number == 0 })
	if victimIndex < 0 {
		b.Fatal("every key has been compromised already; specify fewer iterations")
	}

	victim := victims[victimIndex]
	code, position := p.revokeNewCode(b, victim)
	until := position
	if isOld {
		until = 1
	}

	p.prepareRoutineWork(b)
	p.publishList(b, m, p.province.NextList(func(l *list.List) {
		i := slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == victim.ID })
		l.Anchors[i].StatusKeys = []list.StatusKey{
			{Key: victim.StatusKey.Public(), Until: &until},
			{Key: trusttest.NewKey().Public(), From: position + 1},
		}
	}))

	assertVerdict(b, p.node, code, expectIndeterminate)
	assertVerdict(b, p.mirror, code, expectIndeterminate)
}

func expectIndeterminate(v *verdict.Verdict) error {
	if v.Result != verdict.Indeterminate {
		return fmt.Errorf("%w: verdict = %s %v, want indeterminate", errWrongResult, v.Result, v.Reasons)
	}

	return nil
}

// restart restarts the node and the mirror. The mirror stays stopped while the node is down, so that
// it does not have to wait to reconnect.
func (p *agedProvince) restart(b *testing.B, m *ageMeters) {
	p.prepareRoutineWork(b)
	stopNode(b, p.mirror)
	stopNode(b, p.node)

	startNode(b, p.node)
	stopMeter := m.node.start(p.node)
	pollGently(b, p.node, "to be ready", p.node.CheckReady)
	stopMeter()

	startNode(b, p.mirror)
	stopMeter = m.mirror.start(p.mirror)
	p.waitForCopy(b, p.mirror)
	stopMeter()
}

func TestCompromiseIsChecked(t *testing.T) {
	for _, result := range []verdict.Result{verdict.Valid, verdict.Invalid} {
		if err := expectIndeterminate(&verdict.Verdict{Result: result}); !errors.Is(err, errWrongResult) {
			t.Errorf("expectIndeterminate(%s) = %v, want %v", result, err, errWrongResult)
		}
	}
}
