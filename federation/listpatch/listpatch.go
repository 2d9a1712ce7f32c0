// Package listpatch describes a trust list by its differences from an earlier list, the base.
//
// The list of a large province has about 100 MB, and most publications change a few anchors. A
// patch copies ranges of the base's payload and adds the new text, so its size follows the change.
//
// A patch needs no authentication, because its result must have the digest that a signed head pins.
// It may be hostile, so Apply checks its size, its ranges and that digest before it builds the
// payload. The package does not parse payloads or verify signatures.
//
// See "/hutong/list/2" in docs/formats/federation.md.
package listpatch

import (
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/federation/zstdframe"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/list"
)

const (
	// maxPieces bounds the pieces of a patch. It allows one for each of list.MaxAnchors.
	maxPieces = 1 << 17
	// maxPayloadBytes leaves room in the envelope for the payload's base64 and all signatures.
	maxPayloadBytes = (list.MaxBytes - 16<<10) / 4 * 3
	// maxSignatureBytes is the size of the longest SM2 signature in DER.
	maxSignatureBytes = 72
)

// A patch is the content of the zstd frame.
type patch struct {
	_          struct{} `cbor:",toarray"`
	Pieces     []piece
	Signatures []signature
}

// A piece stands for the bytes [Start, End) of the base's payload, followed by Text.
type piece struct {
	_          struct{} `cbor:",toarray"`
	Start, End uint64
	Text       []byte
}

type signature struct {
	_     struct{} `cbor:",toarray"`
	KeyID trust.KeyID
	Sig   []byte
}

// The errors are ignored because the options are constant: an error would make every test fail.
var (
	encMode, _ = cbor.EncOptions{NilContainers: cbor.NilContainerAsEmpty}.EncMode()
	decMode, _ = cbor.DecOptions{
		IndefLength:      cbor.IndefLengthForbidden,
		TagsMd:           cbor.TagsForbidden,
		MaxNestedLevels:  4,
		MaxArrayElements: maxPieces,
	}.DecMode()
)

// Make returns the patch that turns the payload base into target. If base is empty, the patch
// contains the whole payload. Signatures that are too malformed to count are left out.
func Make(base []byte, target *dsse.Envelope) ([]byte, error) {
	p := patch{Pieces: diff(base, target.Payload)}
	for _, s := range target.Signatures {
		var id trust.KeyID
		if id.UnmarshalText([]byte(s.KeyID)) == nil && len(s.Sig) <= maxSignatureBytes {
			p.Signatures = append(p.Signatures, signature{KeyID: id, Sig: s.Sig})
		}
	}

	content, err := encMode.Marshal(p)
	if err != nil {
		return nil, fmt.Errorf("encoding the patch of a trust list: %w", err)
	}

	return zstdframe.Compress(content), nil
}

// Apply applies a patch to the payload base, which may be empty. It returns the envelope of a trust
// list whose payload has the given digest. It does not change its arguments. Refusals: TooLarge,
// Malformed, DigestMismatch.
func Apply(base, rawPatch []byte, digest trust.Digest) (*dsse.Envelope, error) {
	p, err := decode(rawPatch)
	if err != nil {
		return nil, err
	}

	size, err := p.payloadSize(base)
	if err != nil {
		return nil, err
	}

	hash := sm3.New()
	for _, piece := range p.Pieces {
		hash.Write(base[piece.Start:piece.End])
		hash.Write(piece.Text)
	}

	if actual := trust.Digest(hash.Sum(nil)); actual != digest {
		return nil, trust.Refuse(trust.DigestMismatch, "digest mismatch: the patch yields trust list %s, expected %s",
			actual.Short(), digest.Short())
	}

	envelope := &dsse.Envelope{PayloadType: list.PayloadType, Payload: make([]byte, 0, size)}
	for _, piece := range p.Pieces {
		envelope.Payload = append(envelope.Payload, base[piece.Start:piece.End]...)
		envelope.Payload = append(envelope.Payload, piece.Text...)
	}

	for _, s := range p.Signatures {
		envelope.Signatures = append(envelope.Signatures, dsse.Signature{KeyID: s.KeyID.String(), Sig: s.Sig})
	}

	return envelope, nil
}

func decode(rawPatch []byte) (*patch, error) {
	if _, err := zstdframe.DeclaredSize(rawPatch, list.MaxBytes); err != nil {
		return nil, err
	}

	content, err := zstdframe.Decompress(rawPatch, list.MaxBytes)
	if err != nil {
		return nil, err
	}

	p := new(patch)
	if err := decMode.Unmarshal(content, p); err != nil {
		return nil, trust.Refuse(trust.Malformed, "decoding the patch of a trust list: %.200s", err)
	}

	if len(p.Signatures) > dsse.MaxSignatures {
		return nil, trust.Refuse(trust.TooLarge, "the patch has %d signatures, must have at most %d",
			len(p.Signatures), dsse.MaxSignatures)
	}

	for _, s := range p.Signatures {
		if len(s.Sig) > maxSignatureBytes {
			return nil, trust.Refuse(trust.TooLarge, "a signature in the patch is %d bytes, must be at most %d",
				len(s.Sig), maxSignatureBytes)
		}
	}

	return p, nil
}

// payloadSize checks that all ranges lie within base, and returns the size of the result.
func (p *patch) payloadSize(base []byte) (size uint64, err error) {
	for _, piece := range p.Pieces {
		if piece.Start > piece.End || piece.End > uint64(len(base)) {
			return 0, trust.Refuse(trust.Malformed, "the patch copies bytes %d to %d, but its base has %d bytes",
				piece.Start, piece.End, len(base))
		}

		size += piece.End - piece.Start + uint64(len(piece.Text))
	}

	if size == 0 || size > maxPayloadBytes {
		return 0, trust.Refuse(trust.TooLarge, "the patch yields %d bytes, must yield between 1 and %d",
			size, maxPayloadBytes)
	}

	return size, nil
}
