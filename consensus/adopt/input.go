package adopt

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/evidence"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// An Input is what a write starts from, as it came from outside. Any node takes it and hands it to the leader, which verifies
// all of it: what the node that hands it over thinks of it does not count.
type Input struct {
	_      struct{} `cbor:",toarray"`
	Kind   Kind
	Raws   [][]byte        // signed documents, as carried; of KindPlaces a question that an access token goes with
	Update *Update         // of a foreign province
	Proof  *evidence.Proof // that a province contradicted itself

	batch *statuslog.SignedBatch // Raws[0] of KindBatch, if this node has parsed it; not serialized
}

// A Kind says what is to be done with an input.
type Kind uint8

const (
	// What to do, and what the input has to carry for it.
	KindNational          Kind = 1  // Raws: a chain of national lists
	KindList              Kind = 2  // Raws: one trust list
	KindBatch             Kind = 3  // Raws: one status batch
	KindCompaction        Kind = 4  // Raws: one compaction statement
	KindUpdate            Kind = 5  // Update
	KindLeaves            Kind = 6  // Update
	KindForeignCompaction Kind = 7  // Update
	KindProof             Kind = 8  // Proof
	KindPlaces            Kind = 9  // Raws: one placesWanted
	KindStatusList        Kind = 10 // Raws: the province whose trust list names it, and the status list
)

// An Update is a registry.Update as it travels.
type Update struct {
	_          struct{} `cbor:",toarray"`
	Province   trust.Province
	Head       []byte
	List       []byte
	Generation uint64
	From       uint64
	Leaves     [][]byte
	Compaction []byte

	verified *head.Verified // not serialized: the leader verifies a forwarded head itself
}

func updateOf(u registry.Update) *Update {
	return &Update{
		Province: u.Province, Head: u.Head, List: u.List, Generation: u.Generation, From: u.From, Leaves: u.Leaves, Compaction: u.Compaction, verified: u.Verified,
	}
}

func (u *Update) value() registry.Update {
	return registry.Update{
		Province: u.Province, Head: u.Head, Verified: u.verified, List: u.List, Generation: u.Generation, From: u.From, Leaves: u.Leaves, Compaction: u.Compaction,
	}
}

func (in *Input) malformed() error {
	return trust.Refuse(trust.Malformed, "an input of kind %d, or without what it needs", in.Kind)
}

// Authority returns whose access token the one needs who hands the input in; empty: the signatures in it are enough.
func (in *Input) Authority() (string, error) {
	if in.Kind != KindPlaces {
		return "", nil
	}
	if len(in.Raws) != 1 {
		return "", in.malformed()
	}
	wanted, err := readPlacesWanted(in.Raws[0])
	return wanted.Authority, err
}

// Take does what an input asks for. What is refused is a reply, so that it travels. A node that has applied the reply's entry holds what came of it.
func (a *Adopter) Take(ctx context.Context, in *Input) (reply state.Reply, err error) {
	switch kind, raws := in.Kind, len(in.Raws); {
	case kind == KindNational && raws > 0:
		reply, err = a.adoptNational(ctx, in.Raws)
	case kind == KindList && raws == 1:
		reply, err = a.publishList(ctx, in.Raws[0])
	case kind == KindBatch && raws == 1:
		reply, err = a.appendBatch(ctx, in)
	case kind == KindCompaction && raws == 1:
		reply, err = a.compactLog(ctx, in.Raws[0])
	case kind == KindProof && in.Proof != nil:
		reply, err = a.adoptProof(ctx, *in.Proof)
	case kind == KindPlaces && raws == 1:
		reply, err = a.drawPlaces(ctx, in.Raws[0])
	case kind == KindStatusList && raws == 2:
		reply, err = a.adoptStatusList(ctx, trust.Province(in.Raws[0]), in.Raws[1])
	case (kind == KindUpdate || kind == KindLeaves || kind == KindForeignCompaction) && in.Update != nil:
		err = a.takeUpdate(ctx, kind, in.Update.value())
	default:
		err = in.malformed()
	}
	if reply.Outcome != state.Applied { // err says the same
		return reply, nil
	}
	if reply.Index == 0 { // there was nothing to write, or it was several entries
		d := a.cfg.Source.Reading()
		reply.Index = d.View.Applied
		d.Close()
	}
	if err != nil {
		return state.Refusal(err)
	}
	return reply, nil
}

// takeUpdate takes one update of a province at a time.
func (a *Adopter) takeUpdate(ctx context.Context, kind Kind, raw registry.Update) error {
	unlock, err := a.Lock(ctx, raw.Province)
	if err != nil {
		return err
	}
	defer unlock()
	u := &parsedUpdate{Update: raw}
	if u.head, err = raw.ReadHead(); err != nil {
		return err
	}
	if kind == KindUpdate {
		if err := a.cfg.NoticeLost(ctx, u.head); err != nil {
			return err
		}
	}
	if u.list, err = raw.ReadList(); err != nil {
		return err
	}
	switch kind {
	case KindUpdate:
		return a.adoptUpdate(ctx, u)
	case KindLeaves:
		return a.stageLeaves(ctx, u)
	}
	return a.adoptCompaction(ctx, u)
}
