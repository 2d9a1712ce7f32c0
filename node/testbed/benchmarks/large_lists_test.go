//go:build release

package benchmarks

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// BenchmarkLargeTrustList lets one province publish a list with many anchors, and then one more
// anchor in each iteration. Another province receives the lists, and a mirror follows that province
// through three upstream addresses. Each is a process.
//
// The units that start with "whole-" are about the first list. The others are about one more anchor:
// the CPU seconds and peak memory of each process, the bytes on the wire to the receiver and the
// mirror, including all heads meanwhile, and the growth of the receiver's backup. The CPU time of a
// node includes its history of changes. The backup's growth needs about ten iterations, and with
// 60,000 anchors it is smaller than the effect of a compaction.
func BenchmarkLargeTrustList(b *testing.B) {
	for _, anchors := range selectEventCounts(200, 2_000, 6_000, 60_000) {
		b.Run(fmt.Sprintf("anchors=%d", anchors), func(b *testing.B) {
			r := startListRoute(b)
			var whole, oneMore listMeters
			r.publish(b, &whole, anchors)
			firstList := r.province.Lists[len(r.province.Lists)-1]
			compressedBytes := float64(len(compressList(firstList)))

			backupBytesBefore := r.measureBackup(b)
			receiverBytesBefore := r.readReceivedBytes(b)
			mirrorBytesBefore := r.readMirrorBytes()
			for b.Loop() {
				r.publish(b, &oneMore, 1)
			}

			count := float64(b.N)
			b.ReportMetric((r.readMirrorBytes()-mirrorBytesBefore)/count, "mirror-wire-B")
			b.ReportMetric((r.readReceivedBytes(b)-receiverBytesBefore)/count, "receiver-wire-B")

			backupGrowth := (r.measureBackup(b) - backupBytesBefore) / count
			b.ReportMetric(backupGrowth, "backup-growth-B")
			b.ReportMetric(backupGrowth/compressedBytes, "backup-growth/compressed")
			b.ReportMetric(float64(len(firstList.Raw)), "whole-list-B")
			b.ReportMetric(compressedBytes, "whole-compressed-B")
			whole.report(b, "whole-")
			oneMore.report(b, "")
		})
	}
}

type listMeters struct{ publisher, receiver, mirror meter }

func (m *listMeters) report(b *testing.B, prefix string) {
	m.publisher.reportUsage(b, prefix+"publisher")
	m.receiver.reportUsage(b, prefix+"receiver")
	m.mirror.reportUsage(b, prefix+"mirror")
}

// A listRoute is the processes that a province's trust lists pass through.
type listRoute struct {
	province                    *trusttest.Province
	publisher, receiver, mirror *localnet.Node
	operatorToken               string           // of the receiver
	proxies                     []*countingProxy // between the mirror and the receiver
}

func startListRoute(b *testing.B) *listRoute {
	configure := func(cfg *config.Config) {
		useProductionSettings(cfg)
		cfg.Disk.AuditCPUShare = pausedAuditShare
	}

	plan := nodetest.Plan{Binary: hutongBinary(b)}
	for _, code := range provinceCodes()[:2] {
		plan.Clusters = append(plan.Clusters, nodetest.ClusterPlan{Province: code, Configure: configure})
	}

	// The receiver is the first cluster, because StartMirror makes a mirror of that province.
	f := startFederation(b, plan)
	publishLists(b, f)
	r := &listRoute{province: f.Provinces[f.Clusters[1].Province], receiver: f.Nodes()[0], publisher: f.Nodes()[1]}
	r.operatorToken = trusttest.Must(r.receiver.AddOperator("benchmark"))

	var upstreams []string
	for range 3 {
		proxy := startCountingProxy(b, r.receiver.APIAddress())
		r.proxies = append(r.proxies, proxy)
		upstreams = append(upstreams, proxy.URL)
	}

	pauseAudit := func(n *localnet.Node) { n.Config.Disk.AuditCPUShare = pausedAuditShare }
	r.mirror = trusttest.Must(f.StartMirror("mirror", pauseAudit, upstreams...))
	b.Cleanup(func() { stopNode(b, r.mirror) })
	waitForReady(b, r.mirror)
	return r
}

// readMirrorBytes returns the HTTP bytes that the mirror has exchanged with all its upstreams.
func (r *listRoute) readMirrorBytes() (sum float64) {
	for _, proxy := range r.proxies {
		sum += float64(proxy.byteCount.Load())
	}

	return sum
}

// publish publishes a list with additional anchors, and measures the processes until they are idle
// again. A credential of the last new anchor must then be valid everywhere.
func (r *listRoute) publish(b *testing.B, m *listMeters, newAnchorCount int) {
	code := addAnchors(r.province, newAnchorCount)
	l := r.province.NextList(nil)
	r.province.Lists = []*list.Document{l} // frees the earlier lists
	processes := []*localnet.Node{r.publisher, r.receiver, r.mirror}
	waitForIdle(processes...)

	defer m.publisher.start(r.publisher)()
	defer m.receiver.start(r.receiver)()
	defer m.mirror.start(r.mirror)()

	if _, err := r.publisher.Client.PublishTrustList(b.Context(), l.Raw); err != nil {
		b.Fatal(err)
	}

	for _, n := range processes {
		waitForTrustList(b, n, l)
		waitForVerdict(b, n, code, expectValid)
	}

	waitForHistory(b, r.publisher, l)
	waitForHistory(b, r.receiver, l)
	waitForIdle(processes...)
}

// readReceivedBytes returns the bytes that the receiver has received since its last start.
func (r *listRoute) readReceivedBytes(b *testing.B) float64 {
	const metric = `hutong_federation_wire_bytes_total{direction="received"}`
	time.Sleep(counterLag)
	return trusttest.Must(readMetrics(b.Context(), []*localnet.Node{r.receiver}, metric))[0]
}

// measureBackup returns the size of the receiver's backup. It restarts the receiver first, because a
// backup would otherwise contain the write-ahead log. The mirror restarts too, so that it does not
// have to wait to reconnect.
func (r *listRoute) measureBackup(b *testing.B) float64 {
	stopNode(b, r.mirror)
	stopNode(b, r.receiver)
	for _, n := range []*localnet.Node{r.receiver, r.mirror} {
		startNode(b, n)
		waitForReady(b, n)
	}

	size, err := r.receiver.Client.Snapshot(b.Context(), r.operatorToken, io.Discard)
	if err != nil {
		b.Fatal(err)
	}

	return float64(size)
}

// addAnchors adds count anchors to a province's next list, and returns a valid code of the last one.
// The others have names and addresses like those in real certificates, and belong to one authority
// in groups of six.
func addAnchors(p *trusttest.Province, count int) (validCode string) {
	const firstAuthorityNumber = 10_000 // above the numbers that AddAuthority assigns
	for i := range count - 1 {
		authorityCode := trusttest.AuthorityCode(p.Code, firstAuthorityNumber+i/6)
		name := fmt.Sprintf("示例省第%d县不动产登记中心", i/6)
		certificate := p.CA.Certify(certs.Template{
			CommonName:       name,
			Organization:     name,
			OrganizationCode: authorityCode,
			Hosts:            []string{strings.ToLower(rand.Text()) + ".example"},
			CRLAddresses:     []string{fmt.Sprintf("http://crl.ca.example/government/seals/partition-%d.crl", i/500)},
		}, trusttest.NewKey().Public())

		anchor := trusttest.Anchor(fmt.Sprintf("seal-%d-%06d", len(p.Authorities), i), authorityCode, certificate)
		anchor.Name = name
		anchor.CredentialTypes = []string{propertyTitleType}
		anchor.StatusSigner = list.SignerOperator
		p.NewAnchors = append(p.NewAnchors, anchor)
	}

	grant := newGrants(fmt.Sprintf("signer-%d-", len(p.Authorities)), 1)[0]
	validCode, _ = p.AddAuthority(grant).Issue()
	return validCode
}

// compressList returns a list in compressed form, which is as large as the list on the wire.
func compressList(l *list.Document) []byte {
	return list.Compress(trusttest.Must(list.ParseEnvelope(l.Raw)))
}

// waitForTrustList waits until n has a trust list, and fails if n has refused any of its anchors.
func waitForTrustList(b *testing.B, n *localnet.Node, l *list.Document) {
	var state api.ProvinceState
	pollGently(b, n, "to receive the trust list", func(ctx context.Context) (err error) {
		state, _, err = n.ProvinceState(ctx, l.Province)
		if err == nil && state.TrustListDigest != l.Digest {
			return errors.New("the trust list is missing")
		}

		return err
	})

	if len(state.RefusedAnchors) > 0 {
		b.Fatalf("%s refused anchors, starting with %+v", n.Name, state.RefusedAnchors[0])
	}
}
