package list

import (
	"bytes"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

var envelopeFormat = dsse.Format{Name: "trust list", PayloadType: PayloadType, MaxBytes: MaxBytes}

// A Document is a parsed list: well-formed but not verified. It must not be modified and is safe
// for concurrent use.
type Document struct {
	List
	Digest trust.Digest // SM3 of the payload as transmitted
	Raw    []byte       // the envelope as transmitted

	envelope *dsse.Envelope
}

// Read parses and validates an enveloped list. It copies raw and verifies no signatures. It does
// not parse certificates: a malformed one invalidates only its anchor (see Evaluate). Refusals:
// TooLarge, UnsupportedVersion, Malformed, Contradiction.
func Read(raw []byte) (*Document, error) {
	l, envelope, err := dsse.Read(envelopeFormat, raw, readPayload)
	if err != nil {
		return nil, err
	}

	return &Document{List: *l, Digest: envelope.Digest(), Raw: bytes.Clone(raw), envelope: envelope}, nil
}

func readPayload(payload []byte) (*List, error) {
	l := new(List)
	if err := strictjson.UnmarshalCoreFormat(envelopeFormat.Name, payload, FormatVersion, l); err != nil {
		return nil, err
	}

	if err := l.validate(); err != nil {
		return nil, fmt.Errorf("checking trust list %d of %s: %w", l.Number, l.Province, err)
	}

	return l, nil
}

// Payload returns the deterministic JSON to be signed. It rejects the same lists as Read, with the
// same codes.
func (l *List) Payload() ([]byte, error) { return dsse.MarshalPayload(envelopeFormat, l, readPayload) }

// Sign returns the list in an envelope signed by each key. It does not check the threshold.
func (l *List) Sign(keys ...*sm2sig.PrivateKey) ([]byte, error) {
	payload, err := l.Payload()
	if err != nil {
		return nil, err
	}

	return envelopeFormat.Sign(payload, keys...)
}
