// Package evidence implements proofs of equivocation. A province equivocates if it signs two heads
// that cannot both be true, for example to hide a revocation from one peer: what Certificate
// Transparency calls a split view. The coordinator equivocates if it signs two different national
// lists with the same number.
//
// A proof is the pair of signed documents, with Merkle inclusion proofs if two logs differ in a
// leaf. Checking it needs only a national list with the signer's keys, so nobody has to trust the
// node that found it.
//
// If Verify accepts a proof, listed keys signed a contradiction. The proof does not show which
// document is right or whether a key was stolen. docs/spec.md specifies the format.
package evidence

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// FormatVersion is the only version of the file that this package reads and writes.
const FormatVersion = 1

// Limits of a file.
const (
	MaxBytes  = 32 << 20
	MaxProofs = 512
)

// Kind is the type of a proof.
type Kind string

// The kinds of proof.
const (
	KindHeads  Kind = "heads"  // two heads of one epoch: see head.Contradicts
	KindLeaves Kind = "leaves" // two heads of one epoch whose logs hold different leaves at one index
	// two national lists of different chains: see national.Document.Contradicts
	KindNationalLists Kind = "nationalLists"
)

// A File holds proofs.
type File struct {
	Version int     `json:"formatVersion"` // FormatVersion
	Proofs  []Proof `json:"proofs"`
}

// A Proof contains two enveloped documents and the data that shows their contradiction.
type Proof struct {
	Kind     Kind            `json:"kind"`
	Province trust.Province  `json:"province,omitzero"` // of the heads
	A        []byte          `json:"a"`                 // envelope, base64
	B        []byte          `json:"b"`
	Fork     *statuslog.Fork `json:"fork,omitzero"` // only for KindLeaves
}

// Read parses a file and checks its form. It does not verify the proofs. Refusals: TooLarge,
// UnsupportedVersion, Malformed.
func Read(raw []byte) (*File, error) {
	if len(raw) > MaxBytes {
		return nil, trust.Refuse(trust.TooLarge, "evidence: size is %d bytes, must be at most %d", len(raw), MaxBytes)
	}

	f := new(File)
	if err := strictjson.UnmarshalCoreFormat("evidence file", raw, FormatVersion, f); err != nil {
		return nil, err
	}

	if len(f.Proofs) > MaxProofs {
		return nil, trust.Refuse(trust.TooLarge, "evidence: the file has %d proofs, must have at most %d",
			len(f.Proofs), MaxProofs)
	}

	for i, p := range f.Proofs {
		if err := p.checkForm(); err != nil {
			return nil, fmt.Errorf("reading proof %d: %w", i+1, err)
		}
	}

	return f, nil
}

// Marshal returns the file as JSON.
func (f *File) Marshal() ([]byte, error) { return strictjson.Marshal(f) }

func (p *Proof) checkForm() error {
	switch p.Kind {
	case KindHeads, KindLeaves, KindNationalLists:
	default:
		return trust.Refuse(trust.Malformed, "unknown kind %.20q, expected %s, %s or %s",
			p.Kind, KindHeads, KindLeaves, KindNationalLists)
	}

	if (p.Kind == KindNationalLists) != (p.Province == "") {
		return trust.Refuse(trust.Malformed, "a proof of kind %s cannot have province %q", p.Kind, p.Province)
	}

	if (p.Kind == KindLeaves) != (p.Fork != nil) {
		return trust.Refuse(trust.Malformed, "a fork is required for kind %s and forbidden otherwise", KindLeaves)
	}

	if f := p.Fork; f != nil && (len(f.A.Path) > statuslog.MaxPathLength || len(f.B.Path) > statuslog.MaxPathLength) {
		return trust.Refuse(trust.TooLarge, "a Merkle path has %d hashes, must have at most %d",
			max(len(f.A.Path), len(f.B.Path)), statuslog.MaxPathLength)
	}

	return nil
}

// Verify verifies the proof under the national list nationalList and describes the contradiction in
// English. For heads, nationalList must list the signing keys. Two national lists must each meet
// the threshold of nationalList and their own. A reader passes its list in force (rule E3); once
// the coordinator's keys have changed, an auditor needs an earlier list. The caller must
// authenticate nationalList by its digest.
//
// Refusals: those of parsing and of statuslog.Fork.Check; UnknownProvince, UnknownKey,
// BadSignature, ThresholdMissed; Malformed (no contradiction).
func (p *Proof) Verify(nationalList *national.Document) (description string, err error) {
	if err := p.checkForm(); err != nil {
		return "", err
	}

	if p.Kind == KindNationalLists {
		return p.verifyNationalLists(nationalList)
	}

	nationalEntry, ok := nationalList.Province(p.Province)
	if !ok {
		return "", trust.Refuse(trust.UnknownProvince, "%s is not in national list %d",
			p.Province, nationalList.Sequence)
	}

	var heads [2]*head.Document
	for i, raw := range [][]byte{p.A, p.B} {
		if heads[i], err = head.Read(raw); err != nil {
			return "", err
		}

		if err := heads[i].CheckSigned(nationalEntry); err != nil {
			return "", err
		}
	}

	return DescribeContradiction(heads[0], heads[1], p.Fork)
}

// DescribeContradiction describes how two heads contradict each other, directly or through fork if
// it is not nil. It verifies no signatures. It returns a Malformed refusal if there is no
// contradiction.
func DescribeContradiction(a, b *head.Document, fork *statuslog.Fork) (description string, err error) {
	if fork == nil {
		if description, ok := head.Contradicts(a, b); ok {
			return description, nil
		}

		return "", trust.Refuse(trust.Malformed, "heads %d of epoch %d and %d of epoch %d do not contradict each other",
			a.Sequence, a.Epoch, b.Sequence, b.Epoch)
	}

	if a.Province != b.Province || a.Epoch != b.Epoch {
		return "", trust.Refuse(trust.Malformed,
			"heads from epoch %d of %s and epoch %d of %s cannot contradict each other",
			a.Epoch, a.Province, b.Epoch, b.Province)
	}

	if err := fork.Check(a.Log, b.Log); err != nil {
		return "", err
	}

	return fmt.Sprintf("heads %d and %d pin logs with different leaves at index %d",
		a.Sequence, b.Sequence, fork.Index), nil
}

func (p *Proof) verifyNationalLists(nationalList *national.Document) (description string, err error) {
	var lists [2]*national.Document
	for i, raw := range [][]byte{p.A, p.B} {
		if lists[i], err = national.Read(raw); err != nil {
			return "", err
		}
	}

	a := lists[0]
	b := lists[1]
	if !a.Contradicts(b) && !b.Contradicts(a) {
		return "", trust.Refuse(trust.Malformed, "national lists %d and %d do not contradict each other",
			a.Sequence, b.Sequence)
	}

	for _, d := range lists {
		if err := d.CheckSignedAsSuccessor(nationalList); err != nil {
			return "", err
		}
	}

	if a.Sequence > b.Sequence {
		a, b = b, a
	}

	conflictingDigest := b.Digest
	if b.Sequence > a.Sequence {
		conflictingDigest = b.Previous
	}

	return fmt.Sprintf("two national lists %d: %s and %s", a.Sequence, a.Digest, conflictingDigest), nil
}
