package head

import (
	"bytes"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/probe"
)

var envelopeFormat = dsse.Format{Name: "head", PayloadType: PayloadType, MaxBytes: MaxBytes}

// A Document is a parsed head: well-formed but not verified. It must not be modified and is safe
// for concurrent use.
type Document struct {
	Head
	Digest        trust.Digest  // SM3 digest of the payload as received
	Raw           []byte        // the envelope as received
	HeartbeatRuns HeartbeatRuns // Heartbeats, decoded

	envelope dsse.Envelope
}

// Read parses and validates an enveloped head. It copies raw and does not verify signatures.
// Refusals: TooLarge, UnsupportedVersion, Malformed, Contradiction.
func Read(raw []byte) (*Document, error) {
	h, envelope, err := dsse.Read(envelopeFormat, raw, ReadPayload)
	if err != nil {
		return nil, err
	}

	runs, _ := h.decodeHeartbeats() // ReadPayload has checked them
	return &Document{
		Head:          *h,
		HeartbeatRuns: runs,
		Digest:        envelope.Digest(),
		Raw:           bytes.Clone(raw),
		envelope:      *envelope,
	}, nil
}

// ReadPayload is like Read, but for a payload without an envelope. A cluster agrees on the payload
// before signing it.
func ReadPayload(payload []byte) (*Head, error) {
	if len(payload) > MaxBytes {
		return nil, trust.Refuse(trust.TooLarge, "head: size is %d bytes, must be at most %d", len(payload), MaxBytes)
	}

	probe.Record(probe.StepParse, payload)
	h := new(Head)
	if err := strictjson.UnmarshalCoreFormat(envelopeFormat.Name, payload, FormatVersion, h); err != nil {
		return nil, err
	}

	if err := h.validate(); err != nil {
		return nil, fmt.Errorf("checking head %d of %s: %w", h.Sequence, h.Province, err)
	}

	return h, nil
}

// Payload returns the JSON to be signed, which is deterministic. It rejects the same heads as Read,
// with the same codes.
func (h *Head) Payload() ([]byte, error) { return dsse.MarshalPayload(envelopeFormat, h, ReadPayload) }

// Sign returns the head in an envelope signed by key.
func (h *Head) Sign(key *sm2sig.PrivateKey) ([]byte, error) {
	payload, err := h.Payload()
	if err != nil {
		return nil, err
	}

	return SignPayload(payload, key)
}

// SignPayload returns an agreed payload, unchanged and unparsed, in an envelope signed by key.
func SignPayload(payload []byte, key *sm2sig.PrivateKey) ([]byte, error) {
	return envelopeFormat.Sign(payload, key)
}

func (h *Head) validate() error {
	switch {
	case !h.Province.Valid():
		return trust.BadField("province", "invalid value %.20q", h.Province)
	case h.Epoch < 1:
		return trust.BadField("epoch", "is 0, must be at least 1")
	case h.Sequence < 1:
		return trust.BadField("sequence", "is 0, must be at least 1")
	case h.TrustList.Number < 1:
		return trust.BadField("trustList", "version is 0, must be at least 1")
	case h.NationalList.Sequence < 1:
		return trust.BadField("nationalList", "sequence is 0, must be at least 1")
	}

	if _, err := h.decodeHeartbeats(); err != nil {
		return err
	}

	if err := h.Log.Check("log"); err != nil {
		return err
	}

	return h.Extensions.Check()
}

// Age returns the time since the head was issued, or zero for a head from the future.
func (h *Head) Age(now trust.Time) time.Duration { return max(0, now.Sub(h.Issued)) }
