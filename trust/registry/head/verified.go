package head

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/probe"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Verified is a head whose signature this process has verified. It is immutable.
//
// The checks of a head run in this order: Read, Document.Verify, Verified.VerifyFollows. A head
// passes several layers between the network and the Raft log, and the national list or the previous
// head may change on the way, so each layer must check it against the state that it sees. A
// Verified remembers the inputs of the checks that have passed, and a later layer repeats a check
// only if those have changed.
//
// Only Document.Verify creates a Verified, and it has no serialized form, so no other node can
// claim that a check was done.
type Verified struct {
	doc         *Document
	signerKeyID trust.KeyID

	// These are the inputs with which VerifyFollows succeeded. nationalEntry is nil before that.
	prevHead      *Document
	nationalEntry *national.Province
}

// Document returns the head.
func (v *Verified) Document() *Document { return v.doc }

// Verify checks that one of the head keys in nationalEntry signed d. It ignores the epoch, so it
// also works for heads kept as evidence. prevResult is the result of an earlier call, or nil. If it
// belongs to d and its key is still listed, the signature is not verified again.
//
// Refusals: ForeignProvince, UnknownKey (no signature names a listed key), BadSignature.
func (d *Document) Verify(nationalEntry *national.Province, prevResult *Verified) (*Verified, error) {
	if d.Province != nationalEntry.Code {
		return nil, trust.Refuse(trust.ForeignProvince, "the head belongs to %s, expected %s",
			d.Province, nationalEntry.Code)
	}

	if prevResult != nil &&
		prevResult.doc == d &&
		slices.ContainsFunc(
			nationalEntry.HeadKeys,
			func(k national.Key) bool { return k.Key.ID() == prevResult.signerKeyID },
		) {
		return prevResult, nil
	}

	probe.Record(probe.StepSignature, d.envelope.Payload)
	signers, err := d.envelope.Verify(PayloadType, national.PublicKeys(nationalEntry.HeadKeys), 1)
	if errors.As(err, new(*dsse.ThresholdError)) {
		return nil, d.signatureRefusal(nationalEntry)
	}

	if err != nil {
		return nil, fmt.Errorf("verifying head %d of %s: %w", d.Sequence, d.Province, err)
	}

	return &Verified{doc: d, signerKeyID: signers[0]}, nil
}

// CheckSigned is Verify for callers that do not pass the result on.
func (d *Document) CheckSigned(nationalEntry *national.Province) error {
	_, err := d.Verify(nationalEntry, nil)
	return err
}

// VerifyFollows runs Document.CheckFollows, unless v has already passed it with the same prev and
// nationalEntry. policy must come from the same national list as nationalEntry. On failure
// VerifyFollows returns v with the refusal.
func (v *Verified) VerifyFollows(
	prev *Document,
	nationalEntry *national.Province,
	now trust.Time,
	policy national.Policy,
) (*Verified, error) {
	if v.prevHead == prev && v.nationalEntry == nationalEntry {
		return v, nil
	}

	if err := v.doc.CheckFollows(prev, nationalEntry, now, policy); err != nil {
		return v, err
	}

	return &Verified{doc: v.doc, signerKeyID: v.signerKeyID, prevHead: prev, nationalEntry: nationalEntry}, nil
}

func (d *Document) signatureRefusal(nationalEntry *national.Province) error {
	for _, s := range d.envelope.Signatures {
		for _, k := range nationalEntry.HeadKeys {
			if s.KeyID == k.Key.ID().String() {
				return trust.Refuse(trust.BadSignature, "head %d of %s: the signature of key %s is invalid",
					d.Sequence, d.Province, k.Key.ID().Short())
			}
		}
	}

	return trust.Refuse(trust.UnknownKey, "head %d of %s is not signed by a listed head key", d.Sequence, d.Province)
}
