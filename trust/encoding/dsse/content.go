package dsse

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Read parses an envelope of format f, and then its payload with readPayload. It verifies no
// signatures. The errors are those of Format.Parse and of readPayload, unchanged.
func Read[T any](f Format, raw []byte, readPayload func([]byte) (*T, error)) (*T, *Envelope, error) {
	envelope, err := f.Parse(raw)
	if err != nil {
		return nil, nil, err
	}

	content, err := readPayload(envelope.Payload)
	if err != nil {
		return nil, nil, err
	}

	return content, envelope, nil
}

// MarshalPayload returns the deterministic JSON of content. It reads the JSON back with
// readPayload, so nobody signs what readers refuse. The errors are Malformed and those of
// readPayload, unchanged.
func MarshalPayload[T any](f Format, content any, readPayload func([]byte) (*T, error)) ([]byte, error) {
	payload, err := strictjson.Marshal(content)
	if err != nil {
		return nil, trust.BadField(f.Name, "%v", err)
	}

	if _, err := readPayload(payload); err != nil {
		return nil, err
	}

	return payload, nil
}
