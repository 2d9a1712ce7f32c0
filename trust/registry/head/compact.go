package head

import (
	"bytes"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// compactHead is the form in which peers exchange a head. The receiver rebuilds the JSON of the
// payload and the envelope from it.
type compactHead struct {
	_                struct{} `cbor:",toarray"`
	Version          int
	Province         trust.Province
	Epoch            uint64
	Sequence         uint64
	Issued           int64 // seconds since 1970
	ListNumber       uint64
	ListDigest       trust.Digest
	Size             uint64
	Root             trust.Digest
	NationalSequence uint64
	NationalDigest   trust.Digest
	Heartbeats       []byte
	Signatures       []compactSignature
}

type compactSignature struct {
	_     struct{} `cbor:",toarray"`
	KeyID trust.KeyID
	Sig   []byte
}

// The errors are ignored because the options are constant: an error would make every test fail.
var (
	compactEncoding, _ = cbor.EncOptions{
		Sort:          cbor.SortCoreDeterministic,
		IndefLength:   cbor.IndefLengthForbidden,
		TagsMd:        cbor.TagsForbidden,
		NilContainers: cbor.NilContainerAsEmpty,
	}.EncMode()
	compactDecoding, _ = cbor.DecOptions{
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		MaxNestedLevels:   4, // the library's minimum; three are used
		MaxArrayElements:  dsse.MaxSignatures,
		MaxMapPairs:       16, // the library's minimum; the form has no map
		UTF8:              cbor.UTF8RejectInvalid,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
	}.DecMode()
)

// MarshalCompact returns d in the compact form, about a quarter of the envelope's size. ReadCompact
// restores Raw from it byte for byte. If the head has extensions, or the envelope is formatted
// differently from this package's output, MarshalCompact returns Raw.
func (d *Document) MarshalCompact() []byte {
	compact := compactHead{
		Version:          d.Version,
		Province:         d.Province,
		Epoch:            d.Epoch,
		Sequence:         d.Sequence,
		Issued:           int64(d.Issued),
		ListNumber:       d.TrustList.Number,
		ListDigest:       d.TrustList.Digest,
		Size:             d.Log.Size,
		Root:             d.Log.Root,
		NationalSequence: d.NationalList.Sequence,
		NationalDigest:   d.NationalList.Digest,
		Heartbeats:       d.Heartbeats,
	}
	for _, s := range d.envelope.Signatures {
		var id trust.KeyID
		if id.UnmarshalText([]byte(s.KeyID)) != nil {
			return d.Raw
		}

		compact.Signatures = append(compact.Signatures, compactSignature{KeyID: id, Sig: s.Sig})
	}

	raw, err := compact.marshalEnvelope()
	if err != nil || !bytes.Equal(raw, d.Raw) {
		return d.Raw
	}

	data, err := compactEncoding.Marshal(&compact)
	if err != nil {
		return d.Raw
	}

	return data
}

// ReadCompact is like Read but also accepts the compact form. A compact form that is not
// deterministically encoded is Malformed.
func ReadCompact(data []byte) (*Document, error) {
	const compactPrefix = 0x80 | 13 // starts a CBOR array of 13 items; an envelope starts with a brace
	if len(data) == 0 || data[0] != compactPrefix {
		return Read(data)
	}

	if len(data) > MaxBytes {
		return nil, trust.Refuse(trust.TooLarge, "compact head: size is %d bytes, must be at most %d",
			len(data), MaxBytes)
	}

	var c compactHead
	if err := compactDecoding.Unmarshal(data, &c); err != nil {
		return nil, trust.Refuse(trust.Malformed, "compact head: %.200v", err)
	}

	canonical, err := compactEncoding.Marshal(&c)
	if err != nil || !bytes.Equal(canonical, data) {
		return nil, trust.Refuse(trust.Malformed, "compact head is not deterministically encoded")
	}

	raw, err := c.marshalEnvelope()
	if err != nil {
		return nil, err
	}

	return Read(raw)
}

// marshalEnvelope returns the head's envelope as Sign would have written it.
func (c *compactHead) marshalEnvelope() ([]byte, error) {
	h := Head{
		Version:      c.Version,
		Province:     c.Province,
		Epoch:        c.Epoch,
		Sequence:     c.Sequence,
		Issued:       trust.Time(c.Issued),
		TrustList:    ListRef{Number: c.ListNumber, Digest: c.ListDigest},
		Log:          national.LogState{Size: c.Size, Root: c.Root},
		NationalList: NationalRef{Sequence: c.NationalSequence, Digest: c.NationalDigest},
	}
	if len(c.Heartbeats) > 0 {
		h.Heartbeats = c.Heartbeats
	}

	payload, err := strictjson.Marshal(&h) // Read validates it
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "head: %v", err)
	}

	e := dsse.New(PayloadType, payload)
	for _, s := range c.Signatures {
		e.Signatures = append(e.Signatures, dsse.Signature{KeyID: s.KeyID.String(), Sig: s.Sig})
	}

	raw, err := e.Marshal()
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "compact head: %v", err)
	}

	return raw, nil
}
