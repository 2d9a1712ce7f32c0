package adopt

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An Input is an untrusted write request. Any node forwards it to the leader, which verifies all of it.
type Input struct {
	_      struct{} `cbor:",toarray"`
	Kind   Kind
	Raws   [][]byte        // signed documents; for places and proposals, a request that needs an access token
	Update *Update         // of a foreign province
	Proof  *evidence.Proof // of equivocation

	batch *statuslog.SignedBatch // Raws[0] of KindBatch, if this node has parsed it; not serialized
}

// A Kind selects the operation for an input.
type Kind uint8

const (
	// The kinds, with the fields that they require.
	KindNational          Kind = 1  // Raws: a chain of national lists
	KindList              Kind = 2  // Raws: one trust list
	KindBatch             Kind = 3  // Raws: one status batch
	KindCompaction        Kind = 4  // Raws: one compaction statement
	KindUpdate            Kind = 5  // Update
	KindLeaves            Kind = 6  // Update
	KindForeignCompaction Kind = 7  // Update
	KindProof             Kind = 8  // Proof
	KindPlaces            Kind = 9  // Raws: one placesRequest
	KindStatusList        Kind = 10 // Raws: the province whose trust list names it, and the status list
	KindClaimNote         Kind = 50 // Raws: one state.ClaimNote
	KindCountNotes        Kind = 51 // Raws: one state.CountNotes
	KindObjection         Kind = 55 // Raws: one state.PutObjection
	KindOpenProposal      Kind = 20 // Raws: one state.OpenProposal
	KindDecideProposal    Kind = 21 // Raws: one state.DecideProposal
)

// An Update is the wire form of a registry.Update.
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
	return trust.Refuse(trust.Malformed, "input of kind %d is unknown or incomplete", in.Kind)
}

// Batch returns the status batch of an input that a Client of this node made, or nil.
func (in *Input) Batch() *statuslog.SignedBatch { return in.batch }

// Authority returns the authority whose access token the input requires. It is empty if the input's signatures suffice.
func (in *Input) Authority() (string, error) {
	if in.isProposal() {
		_, authority, err := in.readProposal(0)
		return authority, err
	}
	if in.Kind != KindPlaces {
		return "", nil
	}
	if len(in.Raws) != 1 {
		return "", in.malformed()
	}
	wanted, err := readPlacesRequest(in.Raws[0])
	return wanted.Authority, err
}

// Take verifies and proposes an input. It returns a refusal as a reply, which can be sent to the forwarding node. A node sees the
// result once it has applied reply.Index.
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
	case (kind == KindClaimNote || kind == KindCountNotes) && raws == 1:
		reply, err = in.proposeNote(ctx, a)
	case kind == KindObjection && raws == 1:
		reply, err = in.proposeObjection(ctx, a)
	case kind == KindPlaces && raws == 1:
		reply, err = a.drawPlaces(ctx, in.Raws[0])
	case in.isProposal():
		reply, err = a.takeProposal(ctx, in)
	case kind == KindStatusList && raws == 2:
		reply, err = a.adoptStatusList(ctx, trust.Province(in.Raws[0]), in.Raws[1])
	case (kind == KindUpdate || kind == KindLeaves || kind == KindForeignCompaction) && in.Update != nil:
		err = a.handleUpdate(ctx, kind, in.Update.value())
	default:
		err = in.malformed()
	}
	if reply.Outcome != state.Applied { // the reply already describes err
		return reply, nil
	}
	if reply.Index == 0 { // no entry was written, or several were
		d := a.source.Reading()
		reply.Index = d.View.Applied
		d.Close()
	}
	if err != nil {
		return state.Refusal(err)
	}
	return reply, nil
}

// handleUpdate parses and processes an update. Updates of one province run one at a time, or their staged leaves would mix.
func (a *Adopter) handleUpdate(ctx context.Context, kind Kind, raw registry.Update) error {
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
		if err := a.leader.Recoverer.NoticeLost(ctx, u.head); err != nil {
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
