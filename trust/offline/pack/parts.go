package pack

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A PartRef pins a part.
type PartRef struct {
	_      struct{}     `cbor:",toarray"`
	Digest trust.Digest `json:"digest"` // SM3 of its bytes
	Size   uint64       `json:"size"`   // in bytes
}

// RefOf returns the PartRef of a part.
func RefOf(part []byte) PartRef { return PartRef{Digest: sm3.Sum(part), Size: uint64(len(part))} }

func digestsOf(refs []PartRef) (digests []trust.Digest) {
	for _, ref := range refs {
		digests = append(digests, ref.Digest)
	}

	return digests
}

// A Store is a device's local storage. It holds each part under its digest, along with the indexes
// that the device has built of trust lists. It may lose or corrupt entries, but nobody else may
// write to it.
type Store interface {
	// Get returns nil if nothing has this name. It must be safe for concurrent use.
	Get(name trust.Digest) ([]byte, error)
	// Put is called only by Verify and Reopen.
	Put(name trust.Digest, content []byte) error
}

// A PartError is returned when the Store cannot read a part, does not have it, or holds different
// bytes under its digest. The caller may delete that entry. An intact part never causes a
// PartError, because a forged manifest could otherwise get the parts of the current pack deleted.
type PartError struct {
	Digest trust.Digest
	Err    error // a refusal, or the Store's error
}

// Error names the part and the cause.
func (e *PartError) Error() string { return fmt.Sprintf("part %s: %v", e.Digest.Short(), e.Err) }

// Unwrap returns the cause.
func (e *PartError) Unwrap() error { return e.Err }

// loadPart reads a part, checks it against ref, and parses it. Errors: a *PartError, DigestMismatch
// (a wrong size), and those of parse.
func loadPart[T any](store Store, ref PartRef, parse func([]byte) (T, error)) (content T, _ error) {
	raw, err := store.Get(ref.Digest)
	switch {
	case err != nil:
	case raw == nil:
		err = trust.Refuse(trust.Incomplete, "offline pack: a part is missing")
	case RefOf(raw).Digest != ref.Digest:
		err = trust.Refuse(trust.DigestMismatch, "offline pack: a part's digest does not match the manifest")
	case len(raw) > MaxPartBytes || uint64(len(raw)) != ref.Size:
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

// TargetResponseBytes is the total size of parts after which no more parts are added to a response.
// A broken connection loses at most one response.
const TargetResponseBytes = 4 << 20

// maxResponseBytes leaves room for a full manifest, and for a last part of any size.
const maxResponseBytes = MaxManifestBytes + 2*TargetResponseBytes + MaxPartBytes

// A response is the message that a node sends to a device.
type response struct {
	_        struct{} `cbor:",toarray"`
	Manifest []byte   // signed
	Parts    [][]byte
}

// MarshalResponse encodes a node's response: a signed manifest and some of its parts.
func MarshalResponse(signedManifest []byte, parts [][]byte) ([]byte, error) {
	return encode(response{Manifest: signedManifest, Parts: parts})
}

// ReadResponse parses a node's response. It returns the signed manifest, references to all parts
// that the manifest pins, and the parts included in the response. It does not verify signatures:
// the caller repeats the request until it has all parts, and then calls Verify on the last
// manifest.
//
// Refusals: TooLarge, Malformed (also for a truncated response), DigestMismatch (the manifest does
// not pin a part).
func ReadResponse(raw []byte) (signedManifest []byte, refs []PartRef, parts Parts, _ error) {
	var resp response
	if err := checkSize(raw, maxResponseBytes); err != nil {
		return nil, nil, nil, err
	}

	if err := decode(raw, &resp); err != nil {
		return nil, nil, nil, err
	}

	_, manifest, err := readManifest(resp.Manifest)
	if err != nil {
		return nil, nil, nil, err
	}

	refs = manifest.PartRefs()
	receivedParts := Parts{}
	for _, part := range resp.Parts {
		receivedParts.Add(part)
	}

	if parts = receivedParts.subset(digestsOf(refs)); len(parts) != len(resp.Parts) {
		return nil, nil, nil, trust.Refuse(
			trust.DigestMismatch,
			"offline pack: a part's digest does not match the manifest",
		)
	}

	return resp.Manifest, refs, parts, nil
}

// Parts holds parts by their digests.
type Parts map[trust.Digest][]byte

// Add stores a part and returns its PartRef.
func (p Parts) Add(part []byte) PartRef {
	ref := RefOf(part)
	p[ref.Digest] = part
	return ref
}

// subset returns the parts of p that have the given names.
func (p Parts) subset(names []trust.Digest) Parts {
	parts := Parts{}
	for _, name := range names {
		if part, ok := p[name]; ok {
			parts[name] = part
		}
	}

	return parts
}
