// Package evidence implements proofs of equivocation. A province equivocates if it signs two heads
// that cannot both be true, for example to hide a revocation from one peer: what Certificate
// Transparency calls a split view. The coordinator equivocates if it signs two different national
// lists with one number.
//
// A proof is the pair of signed documents, with Merkle inclusion proofs if two logs differ in a
// leaf. Checking it needs only a national list with the signer's keys, so nobody has to trust the
// node that found it.
//
// If Check accepts a proof, listed keys signed a contradiction. The proof does not show which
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

// FormatVersion is the one version of the file that this package reads and writes.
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
	Heads         Kind = "heads"         // two heads of one epoch: see head.Contradicts
	Leaves        Kind = "leaves"        // two heads of one epoch whose logs hold different leaves at one index
	NationalLists Kind = "nationalLists" // two national lists of different chains: see national.Document.Contradicts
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
	Fork     *statuslog.Fork `json:"fork,omitzero"` // with Leaves
}

// Read parses a file and checks its form. It does not verify the proofs. Refusals: TooLarge,
// UnsupportedVersion, Malformed.
func Read(raw []byte) (*File, error) {
	if len(raw) > MaxBytes {
		return nil, trust.Refuse(trust.TooLarge, "evidence: %d bytes, want at most %d", len(raw), MaxBytes)
	}

	f := new(File)
	if err := strictjson.UnmarshalCore("evidence file", raw, FormatVersion, f); err != nil {
		return nil, err
	}

	if len(f.Proofs) > MaxProofs {
		return nil, trust.Refuse(trust.TooLarge, "evidence: %d proofs, want at most %d", len(f.Proofs), MaxProofs)
	}

	for i, p := range f.Proofs {
		if err := p.check(); err != nil {
			return nil, fmt.Errorf("reading proof %d: %w", i+1, err)
		}
	}

	return f, nil
}

// Marshal returns the file as JSON.
func (f *File) Marshal() ([]byte, error) { return strictjson.Marshal(f) }

func (p *Proof) check() error {
	switch p.Kind {
	case Heads, Leaves, NationalLists:
	default:
		return trust.Refuse(trust.Malformed, "kind %.20q, want %s, %s or %s", p.Kind, Heads, Leaves, NationalLists)
	}

	if (p.Kind == NationalLists) != (p.Province == "") {
		return trust.Refuse(trust.Malformed, "a proof of kind %s with province %q", p.Kind, p.Province)
	}

	if (p.Kind == Leaves) != (p.Fork != nil) {
		return trust.Refuse(trust.Malformed, "a fork is required for kind %s and forbidden otherwise", Leaves)
	}

	if f := p.Fork; f != nil && (len(f.A.Path) > statuslog.MaxPath || len(f.B.Path) > statuslog.MaxPath) {
		return trust.Refuse(trust.TooLarge, "a path of %d hashes, want at most %d",
			max(len(f.A.Path), len(f.B.Path)), statuslog.MaxPath)
	}

	return nil
}

// Check verifies the proof under the national list n and describes the contradiction in English.
// For heads, n must list the signing keys. Two national lists must each meet the threshold of n and
// their own. A reader passes its list in force (rule E3); once the coordinator's keys have changed,
// an auditor needs an earlier one. The caller must authenticate n by its digest.
//
// Refusals: those of parsing and of statuslog.Fork.Check; UnknownProvince, UnknownKey,
// BadSignature, ThresholdMissed; Malformed (no contradiction).
func (p *Proof) Check(n *national.Document) (why string, err error) {
	if err := p.check(); err != nil {
		return "", err
	}

	if p.Kind == NationalLists {
		return p.checkLists(n)
	}

	entry, ok := n.Province(p.Province)
	if !ok {
		return "", trust.Refuse(trust.UnknownProvince, "%s is not in national list %d", p.Province, n.Sequence)
	}

	var heads [2]*head.Document
	for i, raw := range [][]byte{p.A, p.B} {
		if heads[i], err = head.Read(raw); err != nil {
			return "", err
		}

		if err := heads[i].CheckSigned(entry); err != nil {
			return "", err
		}
	}

	return Contradiction(heads[0], heads[1], p.Fork)
}

// Contradiction describes how two heads contradict each other, directly or through fork if it is
// not nil. It verifies no signatures. It returns a Malformed refusal if there is no contradiction.
func Contradiction(a, b *head.Document, fork *statuslog.Fork) (why string, err error) {
	if fork == nil {
		if why, yes := head.Contradicts(a, b); yes {
			return why, nil
		}

		return "", trust.Refuse(trust.Malformed, "heads %d of epoch %d and %d of epoch %d do not contradict each other",
			a.Sequence, a.Epoch, b.Sequence, b.Epoch)
	}

	if a.Province != b.Province || a.Epoch != b.Epoch {
		return "", trust.Refuse(
			trust.Malformed,
			"heads of epoch %d of %s and of epoch %d of %s prove nothing against each other",
			a.Epoch, a.Province, b.Epoch, b.Province,
		)
	}

	if err := fork.Check(a.Log, b.Log); err != nil {
		return "", err
	}

	return fmt.Sprintf(
		"heads %d and %d pin logs with different leaves at index %d",
		a.Sequence, b.Sequence, fork.Index,
	), nil
}

func (p *Proof) checkLists(n *national.Document) (why string, err error) {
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
		if err := d.CheckSignedAfter(n); err != nil {
			return "", err
		}
	}

	if a.Sequence > b.Sequence {
		a, b = b, a
	}

	other := b.Digest
	if b.Sequence > a.Sequence {
		other = b.Previous
	}

	return fmt.Sprintf("two national lists %d: %s and %s", a.Sequence, a.Digest, other), nil
}
