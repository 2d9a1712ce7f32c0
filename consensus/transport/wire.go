package transport

import (
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust/progress"
)

const (
	// StepTimeout bounds each step of an exchange: the handshake, one chunk of a request, the
	// response. For snapshots it applies per 256 KiB.
	StepTimeout = 10 * time.Second
	// chunkBytes is how much a link must carry within StepTimeout.
	chunkBytes = progress.Step
)

var (
	encoder, _ = cbor.CoreDetEncOptions().EncMode()
	decoder, _ = cbor.DecOptions{
		IndefLength:     cbor.IndefLengthForbidden,
		TagsMd:          cbor.TagsForbidden,
		MaxNestedLevels: 8,
	}.DecMode()
)

// Marshal encodes v. Structs should be encoded as arrays.
func Marshal(v any) ([]byte, error) { return encoder.Marshal(v) }

// Unmarshal decodes data from another node into v. It rejects tags and indefinite lengths.
func Unmarshal(raw []byte, v any) error { return decoder.Unmarshal(raw, v) }
