// Package pack implements offline packs: the data that a phone needs to judge credentials without a
// network.
//
// Status logs are too large for a phone, so a pack replaces them with Golomb-coded sets of the
// credentials, certificates and seals whose status needs attention. A set can have false positives,
// so a hit means that the user must ask online. A pack is a small signed manifest and the parts
// that it pins by digest: those sets, and the signed lists of some provinces. A reader fetches only
// the parts that it does not have, and reads a part when a credential first needs it.
//
// The lists carry their own signatures. The sets cannot be checked against a head, so the reader
// trusts the cluster that signed the manifest, as it trusts that cluster's verdicts when it is
// online. A pack has no personal data, and none of the secret subject keys by which a licence's
// identifier is looked up in a log. docs/formats/offline-pack.md specifies the format.
package pack

import (
	"bytes"
	"encoding/base64"
	"slices"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/cborversion"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
)

// MediaType is the media type of a node's response. It is also the payload type of a manifest's
// envelope.
const MediaType = "application/vnd.hutong.offline-pack+cbor"

// FormatVersion is the only version that this package reads and writes.
const FormatVersion = 1

// Size limits in bytes.
const (
	MaxManifestBytes = 8 << 20  // including the envelope
	MaxPartBytes     = 32 << 20 // enough for 12 million revocations of one province
)

// A Manifest is the signed content of a pack.
type Manifest struct {
	_             struct{} `cbor:",toarray"`
	Version       int
	Signer        trust.Province // signs with one of its head keys
	IssuedAt      trust.Time
	NationalLists []PartRef  // envelopes of consecutive national lists; the last is in force
	IsContested   bool       // the signer holds a fork that contests the last national list
	Provinces     []Province // in ascending order of Code
}

// A Province names the data of one province. Its sets cover at least the log that Head pins.
type Province struct {
	_              struct{} `cbor:",toarray"`
	Code           trust.Province
	Head           []byte    // the envelope
	TrustList      PartRef   // see MarshalListPart
	HasEquivocated bool      // the signer has proof that the province contradicted itself
	Authorities    []string  // those whose credentials the sets cover; empty means all
	SubjectCount   uint64    // in all sets; only for display
	Layers         []PartRef // each a Layer, oldest first
}

// PartRefs returns a reference to each part that m pins, without duplicates.
func (m *Manifest) PartRefs() []PartRef {
	refs := slices.Clone(m.NationalLists)
	for _, p := range m.Provinces {
		refs = append(append(refs, p.TrustList), p.Layers...)
	}

	seen := map[trust.Digest]bool{}
	return slices.DeleteFunc(refs, func(r PartRef) bool {
		isDuplicate := seen[r.Digest]
		seen[r.Digest] = true
		return isDuplicate
	})
}

var manifestFormat = dsse.Format{Name: "offline pack", PayloadType: MediaType, MaxBytes: MaxManifestBytes}

// Sign returns the manifest in an envelope. It refuses an envelope or a part above its limit as
// TooLarge.
func (m *Manifest) Sign(key *sm2sig.PrivateKey) ([]byte, error) {
	const maxEnvelopeOverhead = 512 // in bytes
	payload, err := encode(m)
	if err != nil {
		return nil, err
	}

	if base64.StdEncoding.EncodedLen(len(payload)) > MaxManifestBytes-maxEnvelopeOverhead ||
		slices.ContainsFunc(m.PartRefs(), func(r PartRef) bool { return r.Size > MaxPartBytes }) {
		return nil, trust.Refuse(
			trust.TooLarge,
			"offline pack: the manifest or a part is too large; choose fewer provinces or authorities",
		)
	}

	return manifestFormat.Sign(payload, key)
}

// readManifest parses a signed manifest. It verifies nothing.
func readManifest(signedManifest []byte) (envelope *dsse.Envelope, manifest Manifest, err error) {
	if envelope, err = manifestFormat.Parse(signedManifest); err != nil {
		return envelope, manifest, err
	}

	if err := cborversion.Check("offline pack", envelope.Payload, FormatVersion); err != nil {
		return envelope, manifest, err
	}

	if err := decode(envelope.Payload, &manifest); err != nil {
		return envelope, manifest, err
	}

	if len(manifest.NationalLists) == 0 {
		return envelope, manifest, trust.Refuse(
			trust.Malformed,
			"offline pack: the manifest must name at least one national list",
		)
	}

	return envelope, manifest, nil
}

func checkSize(raw []byte, limit int) error {
	if len(raw) > limit {
		return trust.Refuse(trust.TooLarge, "offline pack: size is %d bytes, must be at most %d", len(raw), limit)
	}

	return nil
}

func encode(v any) ([]byte, error) {
	mode, err := cbor.EncOptions{NilContainers: cbor.NilContainerAsEmpty}.EncMode()
	if err != nil {
		return nil, err
	}

	return mode.Marshal(v)
}

// decode accepts only the bytes that encode writes.
func decode(raw []byte, v any) error {
	if err := cbor.Unmarshal(raw, v); err != nil {
		return trust.Refuse(trust.Malformed, "offline pack: %v", err)
	}

	if canonical, err := encode(v); err != nil || !bytes.Equal(canonical, raw) {
		return trust.Refuse(trust.Malformed, "offline pack: the encoding is not canonical")
	}

	return nil
}
