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
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	busyIssuers = 8  // of each province
	busyCodes   = 32 // of each busy issuer
)

// A country is one province with a node. This process plays the other provinces, through a
// directory that the node follows.
type country struct {
	*nodetest.Federation
	node   *localnet.Node
	own    *trusttest.Province
	others []*trusttest.Province // by ascending code
	inbox  string
	busy   []*document // codes of the busy issuers
	all    []*document // one code of each anchor

	mu   sync.Mutex     // also guards the heads and logs of others
	base delta.Manifest // the last one in the inbox
}

// newCountry writes the node's files, and makes the lists. Every anchor has its own keys and
// certificate.
func newCountry(dir string, o MirrorOptions) (*country, error) {
	inbox := filepath.Join(dir, "inbox")
	policy := national.DefaultPolicy()
	policy.Clocks.HeadInterval = o.HeadInterval
	f, err := nodetest.New(nodetest.Plan{
		UseSockets: true,
		Dir:        dir,
		Policy:     policy,
		Clusters: []nodetest.ClusterPlan{{
			Province:    sample.Code,
			Authorities: grants("issuer-", 1),
			Configure: func(cfg *config.Config) {
				cfg.Cluster.RaftHeartbeat = config.Duration(time.Second)
				cfg.Federation.ExchangeInterval = config.Duration(10 * time.Second)
				cfg.Federation.Directory = inbox
			},
		}},
	})
	if err != nil {
		return nil, err
	}

	c := &country{Federation: f, node: f.Nodes()[0], own: f.Provinces[sample.Code], inbox: inbox}
	c.addList(c.own, o.Anchors)
	for _, code := range provincesExcept(sample.Code)[:o.Lists-1] {
		p := f.Admit(code)
		p.CA = f.Root.NewSubordinate("省级认证中心 " + string(code))
		p.NewAnchors = append(p.NewAnchors, trusttest.BareAnchor("ca", p.CA.Certificate.Raw))
		c.addList(p, o.Anchors)
		c.others = append(c.others, p)
	}

	for _, codes := range [][]*document{c.all, c.busy} {
		rand.Shuffle(len(codes), func(i, j int) { codes[i], codes[j] = codes[j], codes[i] })
	}

	f.NextNational(nil)
	return c, os.Mkdir(inbox, 0o700)
}

// addList signs the trust list of p and issues its codes. To save memory, it keeps only the busy
// issuers and the list's envelope.
func (c *country) addList(p *trusttest.Province, anchors int) {
	for i := len(p.Authorities); i < anchors; i++ {
		p.AddAuthority(trusttest.AuthorityConfig{ID: fmt.Sprintf("%s-%05d", p.Code, i), Types: []string{titleType}})
	}

	issue := func(a *trusttest.Authority) *document {
		d := makeQR(a)
		return &document{text: d.text, digest: d.digest}
	}

	for _, a := range p.Authorities {
		c.all = append(c.all, issue(a))
	}

	p.Authorities = slices.Clone(p.Authorities[:min(anchors, busyIssuers)])
	for _, a := range slices.Repeat(p.Authorities, busyCodes) {
		c.busy = append(c.busy, issue(a))
	}

	p.NextList(nil).Anchors = nil
}

// send gives the i-th other province a log of revocations, with handles from first on, and writes
// all its data to the inbox. The log must have been empty. The first calls must be in order.
func (c *country) send(i int, first uint64, events int) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	p := c.others[i]
	for done := 0; done < events; done += smallBatch {
		a := p.Authorities[len(p.Leaves)%len(p.Authorities)]
		p.Append(now(), a.NextBatch(revocations(first+uint64(done), min(smallBatch, events-done))...))
	}

	b := filestest.NewBase(filestest.Province{
		National: c.National(),
		Head:     p.NextHead(now(), nil),
		List:     p.Lists[0].Raw,
		Leaves:   p.Leaves,
	})
	entries := slices.Replace(c.base.Provinces, i, min(i+1, len(c.base.Provinces)), b.Manifest.Provinces...)
	b.Manifest.Number = c.base.Number + 1
	b.Manifest.Provinces = entries
	c.base = b.Manifest
	p.Leaves = nil
	return b.Write(c.inbox)
}

// signHeads makes the other provinces sign a head in each interval, evenly spread, until ctx ends.
func (c *country) signHeads(ctx context.Context, interval time.Duration) (err error) {
	for i := 0; err == nil && delay.Sleep(ctx, interval/time.Duration(len(c.others))) == nil; i++ {
		err = c.signHead(i % len(c.others))
	}

	return err
}

// signHead writes a delta with the next head of the i-th other province, and a base for a node that
// starts.
func (c *country) signHead(i int) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.base.Provinces[i].Head = c.others[i].NextHead(now(), nil).MarshalCompact()
	c.base.Number = c.base.Number + 1
	c.base.WrittenAt = now()
	change := c.base
	entry := c.base.Provinces[i]
	entry.FirstNewLeaf = c.others[i].Tree.Size()
	change.IsBase = false
	change.National = nil
	change.Provinces = []delta.Province{entry}
	write := func(m *delta.Manifest) error {
		return os.WriteFile(filepath.Join(c.inbox, m.Name()), m.Marshal(), 0o600)
	}

	if err := write(&change); err != nil {
		return err
	}

	return write(&c.base)
}

// awaitData waits until n is ready and has the list and the log of every province. No call of send
// may be running.
func (c *country) awaitData(ctx context.Context, n *localnet.Node) error {
	return localnet.Retry(ctx, n.Name+" to catch up", time.Hour, func(ctx context.Context) error {
		_ = delay.Sleep(ctx, 250*time.Millisecond) // frequent requests would add to its CPU time
		state, err := n.Client.Node(ctx)
		if err != nil {
			return err
		}

		for _, p := range c.Provinces {
			current := func(s api.ProvinceState) bool {
				return s.TrustListDigest == p.Lists[0].Digest && s.Sequence > 0 && s.Log.Size == p.Tree.Size()
			}
			if !slices.ContainsFunc(state.Provinces, current) {
				return fmt.Errorf("it lacks data of %s", p.Code)
			}
		}

		return n.CheckReady(ctx)
	}, n)
}
