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

// standIns are the members that have no cluster. Each has a federation endpoint that only responds,
// and all share this registry. It serves what the test has signed and checks nothing. Their status
// logs are empty.
type standIns struct {
	configs   []federation.Config
	endpoints []*federation.Node

	mu      sync.Mutex
	view    *registry.View
	chain   [][]byte
	lists   map[trust.Digest][]byte
	refusal error // of the heads of the real clusters; may be nil
}

// addStandIns admits the members, each with one peer.
func (f *Federation) addStandIns(plan Plan) error {
	s := &standIns{
		view:  registry.NewView(registry.View{Provinces: map[trust.Province]*registry.Province{}}),
		lists: map[trust.Digest][]byte{},
	}
	f.standIns = s
	if len(plan.StandIns) == 0 {
		return nil
	}

	ports, err := f.Ports(len(plan.StandIns))
	if err != nil {
		return err
	}

	for i, code := range plan.StandIns {
		key, _, err := crypto.GenerateEd25519Key(nil)
		if err != nil {
			return err
		}

		id := trusttest.Must(peer.IDFromPrivateKey(key))
		address := fmt.Sprint("/ip4/127.0.0.1/tcp/", ports[i])
		f.Admit(code).Entry.Peers = []national.Peer{{ID: id.String(), Addrs: []string{address}}}
		s.configs = append(s.configs, federation.Config{
			Identity:      key,
			Listen:        fmt.Sprint("127.0.0.1:", ports[i]),
			LocalProvince: code,
			Registry:      s,
			Logger:        slog.New(slog.DiscardHandler),
			Network:       f.outside(),
		})
	}

	return nil
}

// listen opens the endpoints. They admit the peers of the national list that is offered now.
func (s *standIns) listen() error {
	for _, cfg := range s.configs {
		n, err := federation.New(cfg)
		if err != nil {
			return err
		}

		s.endpoints = append(s.endpoints, n)
	}

	return nil
}

func (s *standIns) close() error { return localnet.Parallel(s.endpoints, (*federation.Node).Close) }

// SignHead signs the next head of a member in Plan.StandIns, over its latest trust list and the
// latest national list. The nodes fetch both at their next exchange. change, which may be nil,
// edits the head first. Calls for different members may run concurrently.
func (f *Federation) SignHead(p *trusttest.Province, change func(*head.Head)) *head.Document {
	doc := p.NextHead(f.Now(), change)
	l := p.Lists[len(p.Lists)-1]
	s := f.standIns
	s.mu.Lock()
	defer s.mu.Unlock()

	s.lists[l.Digest] = l.Raw
	s.setHead(doc)
	return doc
}

// RefuseHeads makes the members in Plan.StandIns respond to every new head with refusal. With nil
// they accept heads again.
func (f *Federation) RefuseHeads(refusal error) {
	f.standIns.mu.Lock()
	defer f.standIns.mu.Unlock()
	f.standIns.refusal = refusal
}

func (s *standIns) offerNational(w *trusttest.World) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.chain = w.RawNationalLists()
	s.view = registry.NewView(registry.View{National: w.National(), Provinces: s.view.Provinces})
}

// setHead needs mu.
func (s *standIns) setHead(doc *head.Document) {
	provinces := maps.Clone(s.view.Provinces)
	provinces[doc.Province] = &registry.Province{Code: doc.Province, Head: doc}
	s.view = registry.NewView(registry.View{National: s.view.National, Provinces: provinces})
}

// The remaining methods implement federation.Registry.

func (s *standIns) View() *registry.View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view
}

func (s *standIns) NationalChain(from uint64, _ int) ([][]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.chain[min(from-1, uint64(len(s.chain))):]), nil
}

func (s *standIns) ListEnvelope(_ trust.Province, digest trust.Digest) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lists[digest], nil
}

// AcceptUpdate keeps the heads of the real clusters, so that they stop sending them.
func (s *standIns) AcceptUpdate(_ context.Context, u registry.Update) error {
	doc, err := head.Read(u.Head)
	if err != nil || slices.ContainsFunc(s.configs, func(c federation.Config) bool { return c.LocalProvince == doc.Province }) {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.refusal != nil {
		return s.refusal
	}

	s.setHead(doc)
	return nil
}

func (*standIns) Changed() <-chan struct{}                           { return nil }
func (*standIns) IsLeader() bool                                     { return false }
func (*standIns) NotifyPeerProgress()                                {}
func (*standIns) Linearize(context.Context) error                    { return nil }
func (*standIns) RivalEnvelope(trust.Digest) ([]byte, error)         { return nil, nil }
func (*standIns) AcceptNational(context.Context, [][]byte) error     { return errors.ErrUnsupported }
func (*standIns) StageLeaves(context.Context, registry.Update) error { return errors.ErrUnsupported }
func (*standIns) AcceptProof(context.Context, evidence.Proof) error  { return errors.ErrUnsupported }

func (*standIns) Leaves(trust.Province, uint64, uint64, int) ([][]byte, error) {
	return nil, nil
}

func (*standIns) Subtree(trust.Province, uint64, uint, uint64, int) (*statuslog.Subtree, error) {
	return nil, nil
}
