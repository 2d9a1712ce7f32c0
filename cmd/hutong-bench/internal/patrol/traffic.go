package patrol

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/node/status/packs"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/offline/pack/golomb"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	batchSize   = 1000             // revocations; the authorities take turns
	updateAfter = 15 * time.Minute // as the page does
)

// A traffic is what a phone gets from a node.
type traffic struct {
	download, update       int      // bytes in both directions
	answers                [][]byte // of both
	oldDownload, oldUpdate []byte   // the packs of the baseline
	checks                 checks
}

// checks are the codes that a phone judges after the update, at the time Now.
type checks struct {
	Now      int64  `json:"now"`
	First    string `json:"first"`
	Other    string `json:"other"`
	Unlisted string `json:"unlisted"`
	Revoked  string `json:"revoked"` // by the update
}

// A province is a foreign province of the node.
type province struct {
	*trusttest.Province
	list    []byte
	revoked map[string]*golomb.Builder // by authority
}

// A country is a node that holds the other provinces, and a phone that follows it.
type country struct {
	world     *trusttest.World
	provinces []*province
	node      *consensus.Registry
	maker     *packs.Maker
	later     time.Duration // by how much the maker's clock is ahead
	request   api.PackRequest
	phone     pack.Parts
}

func newCountry(o Options) *country {
	policy := national.DefaultPolicy()
	policy.Clocks.MaxHeadAge = int(trusttest.Day) // nobody renews the heads
	c := &country{world: trusttest.NewWorld(trusttest.Config{Policy: policy})}
	c.world.Admit(sample.Code)
	for _, code := range identifier.Provinces() {
		if code == sample.Code {
			continue
		}
		p := c.world.Admit(code) // all are in the national list
		if len(c.provinces) == o.Provinces {
			continue
		}
		p.CA = c.world.Root.Subordinate("省级认证中心 " + string(code))
		p.NewAnchors = append(p.NewAnchors, trusttest.BareAnchor("ca", p.CA.Certificate.Raw))
		for i := range o.Anchors {
			p.AddAuthority(trusttest.Grant{ID: fmt.Sprintf("%s-%05d", code, i), Types: []string{"licence"}})
		}
		c.provinces = append(c.provinces, &province{Province: p, revoked: map[string]*golomb.Builder{}})
		c.request.Provinces = append(c.request.Provinces, api.PackChoice{Province: code})
	}
	c.world.NextNational(nil)
	return c
}

// measureTraffic runs a node in dir.
func measureTraffic(ctx context.Context, o Options, dir string) (t traffic, err error) {
	o.Progress(fmt.Sprintf("making %d trust lists of %d anchors", o.Provinces, o.Anchors))
	c := newCountry(o)
	var stop func() error
	if c.node, stop, err = sample.StartRegistry(ctx, dir, c.world); err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	c.maker = packs.New(packs.Config{
		Own: sample.Code, Source: c.node, HeadKeys: []*sm2sig.PrivateKey{c.headKey()}, Clock: c.now,
		Dir: filepath.Join(dir, "packs"), Logger: slog.New(slog.DiscardHandler),
	})
	o.Progress("the first download")
	if _, err := c.revoke(ctx, o.Revocations, c.world.Now().Add(-time.Hour)); err != nil {
		return t, err
	}
	if t.download, err = c.fetch(ctx, &t); err != nil {
		return t, err
	}
	t.oldDownload = c.oldPack()
	o.Progress("the update")
	c.later, c.request.NationalList = updateAfter, c.world.National().Sequence
	revoked, err := c.revoke(ctx, o.Changes, c.world.Now())
	if err != nil {
		return t, err
	}
	if t.update, err = c.fetch(ctx, &t); err != nil {
		return t, err
	}
	t.oldUpdate, t.checks = c.oldPack(), c.checks(revoked)
	return t, nil
}

func (c *country) now() time.Time              { return time.Now().Add(c.later) }
func (c *country) headKey() *sm2sig.PrivateKey { return c.world.Provinces[sample.Code].HeadKey() }

// revoke makes each province revoke n credentials, one batch a second from a time on. It returns one of them.
func (c *country) revoke(ctx context.Context, n int, at trust.Time) (credential string, _ error) {
	for _, p := range c.provinces {
		u := registry.Update{Province: p.Code, From: p.Tree.Size()}
		if p.list == nil {
			p.list = p.NextList(nil).Raw
			u.List = p.list
		}
		for done := 0; done < n; done += batchSize {
			credential = p.appendBatch(min(batchSize, n-done), at+trust.Time(done/batchSize))
		}
		u.Head = p.NextHead(c.world.Now(), nil).Raw
		const leavesAtOnce = 32 // a command has at most 4 MiB
		for ; len(p.Leaves) > leavesAtOnce; p.Leaves, u.From = p.Leaves[leavesAtOnce:], u.From+leavesAtOnce {
			u.Leaves = p.Leaves[:leavesAtOnce]
			if err := c.node.StageLeaves(ctx, u); err != nil {
				return "", err
			}
		}
		u.Leaves, p.Leaves = p.Leaves, nil
		if err := c.node.AdoptUpdate(ctx, u); err != nil {
			return "", err
		}
	}
	return credential, nil
}

// appendBatch revokes n credentials of the next authority, and returns the first.
func (p *province) appendBatch(n int, at trust.Time) string {
	a := p.Authorities[int(p.Tree.Size())%len(p.Authorities)]
	if p.revoked[a.Code] == nil {
		p.revoked[a.Code] = new(golomb.Builder)
	}
	credential, handle := a.Issue()
	events := make([]statuslog.Event, n)
	for i := range events {
		events[i] = trusttest.Event(handle, statuslog.StatusRevoked)
		events[i].Effective = at
		p.revoked[a.Code].Add(golomb.Prefix(events[i].Subject))
		_, _ = rand.Read(handle[:]) // it never fails
	}
	p.Append(at, a.NextBatch(events...))
	return credential
}

// fetch updates the phone, and returns the bytes that this took.
func (c *country) fetch(ctx context.Context, t *traffic) (size int, err error) {
	_, c.phone, err = pack.Download(c.phone, func(have []trust.Digest) ([]byte, error) {
		c.request.Have = have
		for {
			answer, err := c.maker.Make(ctx, &c.request)
			size += len(trusttest.Must(json.Marshal(c.request))) + len(answer)
			if !errors.Is(err, state.ErrBusy) {
				t.answers = append(t.answers, answer)
				return answer, err
			}
		}
	})
	return size, err
}

func (c *country) checks(revoked string) checks {
	good := func(p *province) string {
		credential, _ := p.Authorities[len(p.Authorities)/2].Issue()
		return credential
	}
	first, last := c.provinces[0], c.provinces[len(c.provinces)-1]
	stranger := first.AddAuthority(trusttest.Grant{ID: "unlisted", Types: []string{"licence"}})
	first.Authorities = first.Authorities[:len(first.Authorities)-1]
	unlisted := trusttest.Must(qrcode.Encode(stranger.Claims(), stranger.Key, nil))
	return checks{Now: c.now().Unix(), First: good(first), Other: good(last), Unlisted: unlisted, Revoked: revoked}
}
