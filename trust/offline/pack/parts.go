package pack

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A Ref pins a part.
type Ref struct {
	_      struct{}     `cbor:",toarray"`
	Digest trust.Digest `json:"digest"` // SM3 of its bytes
	Size   uint64       `json:"size"`   // in bytes
}

// RefOf returns the Ref of a part.
func RefOf(part []byte) Ref { return Ref{Digest: sm3.Sum(part), Size: uint64(len(part))} }

func namesOf(refs []Ref) (names []trust.Digest) {
	for _, ref := range refs {
		names = append(names, ref.Digest)
	}

	return names
}

// A Store is a device's own storage. It has each part under its digest, and the indexes that the
// device has made of trust lists. It may lose or damage them, but nobody else may write to it.
type Store interface {
	// Get returns nil if nothing has this name. It must be safe for concurrent use.
	Get(name trust.Digest) ([]byte, error)
	// Put is called only by Verify and Reopen.
	Put(name trust.Digest, content []byte) error
}

// A PartError is returned when the Store cannot read a part, lacks it, or has other bytes under its
// digest. The caller may delete that entry. An intact part never causes it: a forged manifest could
// otherwise have the parts of the pack in use deleted.
type PartError struct {
	Digest trust.Digest
	Err    error // a refusal, or the Store's error
}

// Error names the part and the cause.
func (e *PartError) Error() string { return fmt.Sprintf("part %s: %v", e.Digest.Short(), e.Err) }

// Unwrap returns the cause.
func (e *PartError) Unwrap() error { return e.Err }

// load reads a part, checks it against ref, and parses it. Errors: a *PartError, DigestMismatch (a
// wrong size), and those of parse.
func load[T any](store Store, ref Ref, parse func([]byte) (T, error)) (content T, _ error) {
	raw, err := store.Get(ref.Digest)
	switch {
	case err != nil:
	case raw == nil:
		err = trust.Refuse(trust.Incomplete, "offline pack: a part is missing")
	case RefOf(raw).Digest != ref.Digest:
		err = trust.Refuse(trust.DigestMismatch, "offline pack: a part is not the one that the manifest pins")
	case len(raw) > MaxPart || uint64(len(raw)) != ref.Size:
		return content, trust.Refuse(
			trust.DigestMismatch,
			"offline pack: a part has %d bytes, but the manifest pins %d",
			len(raw), ref.Size,
		)
	default:
		return parse(raw)
	}

	return content, &PartError{Digest: ref.Digest, Err: err}
}

// AnswerBytes is the size of parts after which an answer gets no further part. A broken connection
// loses no more than one answer.
const AnswerBytes = 4 << 20

// maxAnswer leaves room for a full manifest, and for a last part of any size.
const maxAnswer = MaxManifest + 2*AnswerBytes + MaxPart

// An answer is what a node sends.
type answer struct {
	_        struct{} `cbor:",toarray"`
	Manifest []byte   // signed
	Parts    [][]byte
}

// Answer returns a node's answer: a signed manifest, and some of its parts.
func Answer(signed []byte, parts [][]byte) ([]byte, error) {
	return encode(answer{Manifest: signed, Parts: parts})
}

// Receive splits an answer. It returns the signed manifest, all parts that the manifest pins, and
// those that came with it. It verifies no signature: the caller asks again until it has all parts,
// and then calls Verify on the last manifest.
//
// Refusals: TooLarge, Malformed (also for a truncated answer), DigestMismatch (the manifest does
// not pin a part).
func Receive(raw []byte) (signed []byte, pinned []Ref, arrived Parts, _ error) {
	var a answer
	if err := checkSize(raw, maxAnswer); err != nil {
		return nil, nil, nil, err
	}

	if err := decode(raw, &a); err != nil {
		return nil, nil, nil, err
	}

	_, m, err := readManifest(a.Manifest)
	if err != nil {
		return nil, nil, nil, err
	}

	pinned = m.Parts()
	all := Parts{}
	for _, part := range a.Parts {
		all.Add(part)
	}

	if arrived = all.only(namesOf(pinned)); len(arrived) != len(a.Parts) {
		return nil, nil, nil, trust.Refuse(
			trust.DigestMismatch,
			"offline pack: a part is not the one that the manifest pins",
		)
	}

	return a.Manifest, pinned, arrived, nil
}

// Parts holds parts by their digests.
type Parts map[trust.Digest][]byte

// Add stores a part and returns its Ref.
func (p Parts) Add(part []byte) Ref {
	ref := RefOf(part)
	p[ref.Digest] = part
	return ref
}

// only returns what p has under these names.
func (p Parts) only(names []trust.Digest) Parts {
	kept := Parts{}
	for _, name := range names {
		if part, ok := p[name]; ok {
			kept[name] = part
		}
	}

	return kept
}
