package compaction

import (
	"bytes"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var format = dsse.Format{Name: "compaction", PayloadType: PayloadType, MaxBytes: MaxBytes}

// A Document is a parsed statement: well-formed but not verified. It must not be modified and is safe for concurrent use.
type Document struct {
	Statement
	Digest trust.Digest // SM3 of the payload as transmitted
	Raw    []byte       // the envelope as transmitted

	envelope *dsse.Envelope
}

// Read parses and validates an enveloped statement. It copies raw and verifies no signatures. Refusals: TooLarge, Malformed,
// Contradiction.
func Read(raw []byte) (*Document, error) {
	s, envelope, err := dsse.Read(format, raw, readPayload)
	if err != nil {
		return nil, err
	}
	return &Document{Statement: *s, Digest: envelope.Digest(), Raw: bytes.Clone(raw), envelope: envelope}, nil
}

func readPayload(payload []byte) (*Statement, error) {
	s := new(Statement)
	if err := strictjson.Unmarshal(payload, s); err != nil {
		return nil, trust.Refuse(trust.Malformed, "compaction: %v", err)
	}
	if err := s.check(); err != nil {
		return nil, fmt.Errorf("checking the compaction of generation %d of %s: %w", s.Old.Generation, s.Province, err)
	}
	return s, nil
}

// Payload returns the deterministic JSON to be signed. It rejects the same statements as Read, with the same codes.
func (s *Statement) Payload() ([]byte, error) { return dsse.Payload(format, s, readPayload) }

// Sign returns the statement in an envelope signed by each key, if any. It does not check the threshold; signatures can be added later.
func (s *Statement) Sign(keys ...*sm2sig.PrivateKey) ([]byte, error) {
	payload, err := s.Payload()
	if err != nil {
		return nil, err
	}
	raw, err := format.Sign(payload, keys...)
	if err == nil && len(raw) > MaxBytes {
		err = trust.Refuse(trust.TooLarge, "compaction: %d bytes, want at most %d", len(raw), MaxBytes)
	}
	return raw, err
}

// CheckSigned verifies that a threshold of the province's current list keys signed d. This also applies to a statement of an earlier
// session, whose payload the current keys must sign again. Refusals: ForeignProvince, WrongSession (a future session), ThresholdMissed.
func (d *Document) CheckSigned(entry *national.Province) error {
	if d.Province != entry.Code {
		return trust.Refuse(trust.ForeignProvince, "compaction of the log of %s, want of %s", d.Province, entry.Code)
	}
	if d.Session > entry.Session {
		return trust.Refuse(trust.WrongSession, "compaction of the log of %s in session %d, want at most %d", d.Province, d.Session, entry.Session)
	}
	return national.CheckThreshold(d.envelope, PayloadType, entry.ListKeys, entry.ListThreshold, "the list keys of "+string(entry.Code))
}
