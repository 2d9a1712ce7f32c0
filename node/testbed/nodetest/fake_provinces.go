package nodetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// fakeProvinces are the members that have no cluster. Each has a federation endpoint that only
// responds, and all share this registry. It serves what the test has signed and checks nothing.
// Their status logs are empty.
type fakeProvinces struct {
	configs   []federation.Config
	endpoints []*federation.Node

	mu            sync.Mutex
	view          *registry.View
	nationalChain [][]byte
	listsByDigest map[trust.Digest][]byte
	headRefusal   error // the response to the real clusters' heads; may be nil
}

// addFakeProvinces admits the members, each with one peer.
func (f *Federation) addFakeProvinces(plan Plan) error {
	fakes := &fakeProvinces{
		view:          registry.NewView(registry.View{Provinces: map[trust.Province]*registry.Province{}}),
		listsByDigest: map[trust.Digest][]byte{},
	}
	f.fakeProvinces = fakes
	if len(plan.FakeProvinces) == 0 {
		return nil
	}

	ports, err := f.AllocatePorts(len(plan.FakeProvinces))
	if err != nil {
		return err
	}

	for i, province := range plan.FakeProvinces {
		key, _, err := crypto.GenerateEd25519Key(nil)
		if err != nil {
			return err
		}

		id := trusttest.Must(peer.IDFromPrivateKey(key))
		address := fmt.Sprint("/ip4/127.0.0.1/tcp/", ports[i])
		f.Admit(province).Entry.Peers = []national.Peer{{ID: id.String(), Addrs: []string{address}}}
		fakes.configs = append(fakes.configs, federation.Config{
			Identity:      key,
			Listen:        fmt.Sprint("127.0.0.1:", ports[i]),
			LocalProvince: province,
			Registry:      fakes,
			Logger:        slog.New(slog.DiscardHandler),
			Network:       f.externalNetwork(),
		})
	}

	return nil
}

// listen opens the endpoints. They admit the peers of the national list that is offered now.
func (p *fakeProvinces) listen() error {
	for _, cfg := range p.configs {
		n, err := federation.New(cfg)
		if err != nil {
			return err
		}

		p.endpoints = append(p.endpoints, n)
	}

	return nil
}

func (p *fakeProvinces) close() error {
	return localnet.Parallel(p.endpoints, (*federation.Node).Close)
}

// SignHead signs the next head of a member in Plan.FakeProvinces, over its latest trust list and
// the latest national list. The nodes fetch both at their next exchange. change, which may be nil,
// edits the head first. Calls for different members may run concurrently.
func (f *Federation) SignHead(p *trusttest.Province, change func(*head.Head)) *head.Document {
	doc := p.NextHead(f.Now(), change)
	l := p.Lists[len(p.Lists)-1]
	fakes := f.fakeProvinces
	fakes.mu.Lock()
	defer fakes.mu.Unlock()

	fakes.listsByDigest[l.Digest] = l.Raw
	fakes.setHeadLocked(doc)
	return doc
}

// RefuseHeads makes the members in Plan.FakeProvinces respond to every new head with refusal. With
// nil they accept heads again.
func (f *Federation) RefuseHeads(refusal error) {
	f.fakeProvinces.mu.Lock()
	defer f.fakeProvinces.mu.Unlock()
	f.fakeProvinces.headRefusal = refusal
}

func (p *fakeProvinces) offerNational(w *trusttest.World) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.nationalChain = w.RawNationalLists()
	p.view = registry.NewView(registry.View{National: w.National(), Provinces: p.view.Provinces})
}

// setHeadLocked stores a province's head. The caller must hold mu.
func (p *fakeProvinces) setHeadLocked(doc *head.Document) {
	provinces := maps.Clone(p.view.Provinces)
	provinces[doc.Province] = &registry.Province{Code: doc.Province, Head: doc}
	p.view = registry.NewView(registry.View{National: p.view.National, Provinces: provinces})
}

// The remaining methods implement federation.Registry.

func (p *fakeProvinces) View() *registry.View {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.view
}

func (p *fakeProvinces) NationalChain(firstSequence uint64, _ int) ([][]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.nationalChain[min(firstSequence-1, uint64(len(p.nationalChain))):]), nil
}

func (p *fakeProvinces) CompressedList(_ trust.Province, digest trust.Digest) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.listsByDigest[digest], nil
}

// AcceptUpdate keeps the heads of the real clusters, so that they stop sending them.
func (p *fakeProvinces) AcceptUpdate(_ context.Context, u registry.Update) error {
	doc, err := head.Read(u.Head)
	if err != nil ||
		slices.ContainsFunc(p.configs, func(c federation.Config) bool { return c.LocalProvince == doc.Province }) {
		return err
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.headRefusal != nil {
		return p.headRefusal
	}

	p.setHeadLocked(doc)
	return nil
}

func (*fakeProvinces) Changed() <-chan struct{}                             { return nil }
func (*fakeProvinces) IsLeader() bool                                       { return false }
func (*fakeProvinces) NotifyPeerProgress()                                  {}
func (*fakeProvinces) Linearize(context.Context) error                      { return nil }
func (*fakeProvinces) ConflictingListEnvelope(trust.Digest) ([]byte, error) { return nil, nil }
func (*fakeProvinces) AcceptNationalLists(context.Context, [][]byte) error {
	return errors.ErrUnsupported
}
func (*fakeProvinces) StageLeaves(context.Context, registry.Update) error {
	return errors.ErrUnsupported
}
func (*fakeProvinces) AcceptProof(context.Context, evidence.Proof) error {
	return errors.ErrUnsupported
}

func (*fakeProvinces) Leaves(trust.Province, uint64, uint64, int) ([][]byte, error) {
	return nil, nil
}

func (*fakeProvinces) Subtree(trust.Province, uint64, uint, uint64, int) (*statuslog.Subtree, error) {
	return nil, nil
}
