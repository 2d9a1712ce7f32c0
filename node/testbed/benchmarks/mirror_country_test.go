//go:build release

package benchmarks

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/files/filestest"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	busyIssuersPerProvince = 8
	codesPerBusyIssuer     = 32
)

// A simulatedCountry is a federation in which only one province has a node, which is a process. The
// benchmark simulates the other provinces, through a directory that the node follows.
type simulatedCountry struct {
	*nodetest.Federation
	node           *localnet.Node
	localProvince  *trusttest.Province
	otherProvinces []*trusttest.Province // by ascending code
	headInterval   time.Duration
	inboxDir       string
	busyCodes      []*document // codes of the busy issuers
	anchorCodes    []*document // one code of each anchor

	mu   sync.Mutex          // also guards the heads and logs of otherProvinces
	base mirrorfile.Manifest // the latest base in the inbox
}

// startSimulatedCountry returns once the node has all trust lists. Every anchor has its own keys and
// certificate.
func startSimulatedCountry(b *testing.B, listCount, anchorsPerList int) *simulatedCountry {
	dir := b.TempDir()
	c := &simulatedCountry{inboxDir: filepath.Join(dir, "inbox"), headInterval: shortOr(4*time.Second, 30*time.Second)}
	if err := os.Mkdir(c.inboxDir, 0o700); err != nil {
		b.Fatal(err)
	}

	policy := national.DefaultPolicy()
	policy.Clocks.HeadInterval = int(c.headInterval.Seconds())
	c.Federation = trusttest.Must(nodetest.New(nodetest.Plan{
		Binary: hutongBinary(b),
		Dir:    dir,
		Policy: policy,
		Clusters: []nodetest.ClusterPlan{{
			Province:    sample.Code,
			Authorities: newGrants("issuer-", 1),
			Configure:   c.configureNode,
		}},
	}))
	closeAtEnd(b, c.Close)
	c.node = c.Nodes()[0]

	c.addProvinces(listCount, anchorsPerList)
	for i := range c.otherProvinces {
		c.publishProvince(b, i, 0, 0)
	}

	closeAtEnd(b, sample.RunInBackground(c.signHeads, func() error { return nil }))
	startNode(b, c.node)
	for _, raw := range c.RawNationalLists() {
		if err := c.Clusters[0].PublishNational(b.Context(), raw); err != nil {
			b.Fatal(err)
		}
	}

	if err := c.Clusters[0].PublishList(b.Context(), c.localProvince.Lists[0].Raw); err != nil {
		b.Fatal(err)
	}

	c.waitForData(b, c.node)
	return c
}

func (c *simulatedCountry) configureNode(cfg *config.Config) {
	cfg.Cluster.RaftHeartbeat = config.Duration(time.Second)
	cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second)
	cfg.Federation.Directory = c.inboxDir
	cfg.Records.Off = true // a mirror keeps none either, so both do the same work for a verdict
}

func (c *simulatedCountry) addProvinces(listCount, anchorsPerList int) {
	c.localProvince = c.Provinces[sample.Code]
	c.addList(c.localProvince, anchorsPerList)

	otherCodes := slices.DeleteFunc(provinceCodes(), func(p trust.Province) bool { return p == sample.Code })
	for _, code := range otherCodes[:listCount-1] {
		p := c.Admit(code)
		p.CA = c.Root.NewSubordinate("省级认证中心 " + string(code))
		p.NewAnchors = append(p.NewAnchors, trusttest.BareAnchor("ca", p.CA.Certificate.Raw))
		c.addList(p, anchorsPerList)
		c.otherProvinces = append(c.otherProvinces, p)
	}

	for _, codes := range [][]*document{c.anchorCodes, c.busyCodes} {
		rand.Shuffle(len(codes), func(i, j int) { codes[i], codes[j] = codes[j], codes[i] })
	}

	c.NextNational(nil)
}

// addList signs the trust list of province and issues its codes. To save memory, it keeps only the
// busy issuers and the list's envelope.
func (c *simulatedCountry) addList(province *trusttest.Province, anchorCount int) {
	for i := len(province.Authorities); i < anchorCount; i++ {
		id := fmt.Sprintf("%s-%05d", province.Code, i)
		province.AddAuthority(trusttest.AuthorityConfig{ID: id, Types: []string{propertyTitleType}})
	}

	issue := func(a *trusttest.Authority) *document {
		code := newCode(a)
		return &document{text: code.text, digest: code.digest}
	}

	for _, a := range province.Authorities {
		c.anchorCodes = append(c.anchorCodes, issue(a))
	}

	province.Authorities = slices.Clone(province.Authorities[:min(anchorCount, busyIssuersPerProvince)])
	for _, a := range slices.Repeat(province.Authorities, codesPerBusyIssuer) {
		c.busyCodes = append(c.busyCodes, issue(a))
	}

	province.NextList(nil).Anchors = nil
}

// publishEvents divides revocations among the other provinces, and waits until the node has them.
// It can be called only once.
func (c *simulatedCountry) publishEvents(b *testing.B, eventCount int) {
	for i := range c.otherProvinces {
		from := i * eventCount / len(c.otherProvinces)
		to := (i + 1) * eventCount / len(c.otherProvinces)
		c.publishProvince(b, i, uint64(from), to-from)
	}

	c.waitForData(b, c.node)
}

// publishProvince gives the i-th other province a log of revocations, with handles starting at
// firstHandle, and writes all its data to the inbox. The log must be empty beforehand. The first
// call for each province must be made in order of i.
func (c *simulatedCountry) publishProvince(b *testing.B, i int, firstHandle uint64, eventCount int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	province := c.otherProvinces[i]
	for offset := 0; offset < eventCount; offset += smallBatchSize {
		authority := province.Authorities[len(province.Leaves)%len(province.Authorities)]
		events := newRevocations(firstHandle+uint64(offset), min(smallBatchSize, eventCount-offset))
		province.Append(now(), authority.NextBatch(events...))
	}

	base := filestest.NewBase(filestest.Province{
		National: c.National(),
		Head:     province.NextHead(now(), nil),
		List:     province.Lists[0].Raw,
		Leaves:   province.Leaves,
	})
	province.Leaves = nil

	entries := slices.Replace(c.base.Provinces, i, min(i+1, len(c.base.Provinces)), base.Manifest.Provinces...)
	base.Manifest.Number = c.base.Number + 1
	base.Manifest.Provinces = entries
	c.base = base.Manifest
	if err := base.Write(c.inboxDir); err != nil {
		b.Fatal(err)
	}
}

// signHeads makes the other provinces sign a head in each interval, evenly spread, until ctx is
// done.
func (c *simulatedCountry) signHeads(ctx context.Context) error {
	for i := 0; ; i++ {
		select {
		case <-time.After(c.headInterval / time.Duration(len(c.otherProvinces))):
		case <-ctx.Done():
			return nil
		}

		if err := c.signHead(i % len(c.otherProvinces)); err != nil {
			return err
		}
	}
}

// signHead writes a delta with the next head of the i-th other province, and a base for a node that
// starts.
func (c *simulatedCountry) signHead(i int) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.base.Provinces[i].Head = c.otherProvinces[i].NextHead(now(), nil).MarshalCompact()
	c.base.Number++
	c.base.WrittenAt = now()

	entry := c.base.Provinces[i]
	entry.FirstNewLeaf = c.otherProvinces[i].Tree.Size()
	delta := c.base
	delta.IsBase = false
	delta.National = nil
	delta.Provinces = []mirrorfile.Province{entry}

	for _, manifest := range []*mirrorfile.Manifest{&delta, &c.base} {
		if err := os.WriteFile(filepath.Join(c.inboxDir, manifest.FileName()), manifest.Marshal(), 0o600); err != nil {
			return err
		}
	}

	return nil
}

// waitForData waits until n is ready and has the list and the log of every province.
func (c *simulatedCountry) waitForData(b *testing.B, n *localnet.Node) {
	pollGently(b, n, "to catch up", func(ctx context.Context) error {
		state, err := n.Client.Node(ctx)
		if err != nil {
			return err
		}

		for _, p := range c.Provinces {
			isCurrent := func(s api.ProvinceState) bool {
				return s.TrustListDigest == p.Lists[0].Digest && s.Sequence > 0 && s.Log.Size == p.Tree.Size()
			}
			if !slices.ContainsFunc(state.Provinces, isCurrent) {
				return fmt.Errorf("the latest data of %s is missing", p.Code)
			}
		}

		return n.CheckReady(ctx)
	})
}
