package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/files/filestest"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	busyIssuersPerProvince = 8
	codesPerBusyIssuer     = 32
)

// A country is a federation in which only one province has a node. This process simulates the other
// provinces, through a directory that the node follows.
type country struct {
	*nodetest.Federation
	node           *localnet.Node
	localProvince  *trusttest.Province
	otherProvinces []*trusttest.Province // by ascending code
	inboxDir       string
	busyCodes      []*document // codes of the busy issuers
	anchorCodes    []*document // one code of each anchor

	mu   sync.Mutex          // also guards the heads and logs of otherProvinces
	base mirrorfile.Manifest // the latest base in the inbox
}

// newCountry writes the node's files, and makes the lists. Every anchor has its own keys and
// certificate.
func newCountry(dir string, opts MirrorOptions) (*country, error) {
	inboxDir := filepath.Join(dir, "inbox")
	policy := national.DefaultPolicy()
	policy.Clocks.HeadInterval = opts.HeadInterval
	federation, err := nodetest.New(nodetest.Plan{
		UseSockets: true,
		Dir:        dir,
		Policy:     policy,
		Clusters: []nodetest.ClusterPlan{{
			Province:    sample.Code,
			Authorities: newGrants("issuer-", 1),
			Configure: func(cfg *config.Config) {
				cfg.Cluster.RaftHeartbeat = config.Duration(time.Second)
				cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second)
				cfg.Federation.Directory = inboxDir
			},
		}},
	})
	if err != nil {
		return nil, err
	}

	c := &country{
		Federation:    federation,
		node:          federation.Nodes()[0],
		localProvince: federation.Provinces[sample.Code],
		inboxDir:      inboxDir,
	}
	c.addList(c.localProvince, opts.Anchors)
	for _, code := range provincesExcept(sample.Code)[:opts.Lists-1] {
		p := federation.Admit(code)
		p.CA = federation.Root.NewSubordinate("省级认证中心 " + string(code))
		p.NewAnchors = append(p.NewAnchors, trusttest.BareAnchor("ca", p.CA.Certificate.Raw))
		c.addList(p, opts.Anchors)
		c.otherProvinces = append(c.otherProvinces, p)
	}

	for _, codes := range [][]*document{c.anchorCodes, c.busyCodes} {
		rand.Shuffle(len(codes), func(i, j int) { codes[i], codes[j] = codes[j], codes[i] })
	}

	federation.NextNational(nil)
	return c, os.Mkdir(inboxDir, 0o700)
}

// addList signs the trust list of province and issues its codes. To save memory, it keeps only the
// busy issuers and the list's envelope.
func (c *country) addList(province *trusttest.Province, anchorCount int) {
	for i := len(province.Authorities); i < anchorCount; i++ {
		province.AddAuthority(
			trusttest.AuthorityConfig{ID: fmt.Sprintf("%s-%05d", province.Code, i), Types: []string{propertyTitleType}},
		)
	}

	issue := func(a *trusttest.Authority) *document {
		d := makeQR(a)
		return &document{text: d.text, digest: d.digest}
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

// publishProvince gives the i-th other province a log of revocations, with handles starting at
// firstHandle, and writes all its data to the inbox. The log must be empty beforehand. The first
// call for each province must be made in order of i.
func (c *country) publishProvince(i int, firstHandle uint64, eventCount int) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	province := c.otherProvinces[i]
	for offset := 0; offset < eventCount; offset += smallBatchSize {
		a := province.Authorities[len(province.Leaves)%len(province.Authorities)]
		province.Append(
			now(),
			a.NextBatch(newRevocations(firstHandle+uint64(offset), min(smallBatchSize, eventCount-offset))...),
		)
	}

	base := filestest.NewBase(filestest.Province{
		National: c.National(),
		Head:     province.NextHead(now(), nil),
		List:     province.Lists[0].Raw,
		Leaves:   province.Leaves,
	})
	entries := slices.Replace(c.base.Provinces, i, min(i+1, len(c.base.Provinces)), base.Manifest.Provinces...)
	base.Manifest.Number = c.base.Number + 1
	base.Manifest.Provinces = entries
	c.base = base.Manifest
	province.Leaves = nil
	return base.Write(c.inboxDir)
}

// signHeads makes the other provinces sign a head in each interval, evenly spread, until ctx is
// done.
func (c *country) signHeads(ctx context.Context, interval time.Duration) (err error) {
	for i := 0; err == nil && delay.Sleep(ctx, interval/time.Duration(len(c.otherProvinces))) == nil; i++ {
		err = c.signHead(i % len(c.otherProvinces))
	}

	return err
}

// signHead writes a delta with the next head of the i-th other province, and a base for a node that
// starts.
func (c *country) signHead(i int) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.base.Provinces[i].Head = c.otherProvinces[i].NextHead(now(), nil).MarshalCompact()
	c.base.Number++
	c.base.WrittenAt = now()
	deltaManifest := c.base
	entry := c.base.Provinces[i]
	entry.FirstNewLeaf = c.otherProvinces[i].Tree.Size()
	deltaManifest.IsBase = false
	deltaManifest.National = nil
	deltaManifest.Provinces = []mirrorfile.Province{entry}
	write := func(m *mirrorfile.Manifest) error {
		return os.WriteFile(filepath.Join(c.inboxDir, m.FileName()), m.Marshal(), 0o600)
	}

	if err := write(&deltaManifest); err != nil {
		return err
	}

	return write(&c.base)
}

// awaitData waits until n is ready and has the list and the log of every province. It must not run
// concurrently with publishProvince.
func (c *country) awaitData(ctx context.Context, n *localnet.Node) error {
	return localnet.Retry(ctx, n.Name+" to catch up", time.Hour, func(ctx context.Context) error {
		_ = delay.Sleep(ctx, 250*time.Millisecond) // frequent requests would add to the node's CPU time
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
	}, n)
}
