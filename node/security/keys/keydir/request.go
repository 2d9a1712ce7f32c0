package keydir

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// RequestVersion is the formatVersion of every request. The key directory of a province or an
// authority holds its request, so this is the version of that directory too.
const RequestVersion = 3

// MaxRequestBytes bounds a request in its envelope.
const MaxRequestBytes = 1 << 20

// SignRequest returns request in an envelope signed by every key that it names. The signatures
// prove possession of the keys.
func SignRequest(payloadType string, request any, keys ...*sm2sig.PrivateKey) ([]byte, error) {
	payload, err := strictjson.Marshal(request)
	if err != nil {
		return nil, err
	}

	envelope := dsse.New(payloadType, payload)
	for _, key := range keys {
		if err := envelope.Sign(key); err != nil {
			return nil, err
		}
	}

	raw, err := envelope.Marshal()
	if err != nil {
		return raw, err
	}

	if len(raw) > MaxRequestBytes {
		return raw, trust.Refuse(trust.TooLarge, "request: size is %d bytes, must be at most %d",
			len(raw), MaxRequestBytes)
	}

	return raw, nil
}

// ReadRequest parses the output of SignRequest into request and returns its digest. It then calls
// listKeys and requires a signature by each key. Refusals: TooLarge, Malformed, Contradiction,
// BadSignature.
func ReadRequest(
	raw []byte,
	payloadType string,
	request any,
	listKeys func() []*sm2sig.PublicKey,
) (trust.Digest, error) {
	if len(raw) > MaxRequestBytes {
		return trust.Digest{}, trust.Refuse(trust.TooLarge, "request: size is %d bytes, must be at most %d",
			len(raw), MaxRequestBytes)
	}

	envelope, err := dsse.Parse(raw, MaxRequestBytes)
	if err != nil {
		return trust.Digest{}, trust.Refuse(trust.Malformed, "request: %v", err)
	}

	if envelope.PayloadType != payloadType {
		return trust.Digest{}, trust.Refuse(trust.Malformed, "request: payloadType is %.100q, expected %q",
			envelope.PayloadType, payloadType)
	}

	if err := strictjson.UnmarshalVersioned("request", envelope.Payload, RequestVersion, request); err != nil {
		return trust.Digest{}, err
	}

	requiredKeys := listKeys()
	seenKeys := map[trust.KeyID]bool{}
	for _, key := range requiredKeys {
		if seenKeys[key.ID()] {
			return trust.Digest{}, trust.Refuse(trust.Contradiction,
				"request: key %s appears twice; each role needs its own key", key.ID().Short())
		}

		seenKeys[key.ID()] = true
	}

	_, err = envelope.Verify(payloadType, requiredKeys, len(requiredKeys))
	if thresholdErr, ok := errors.AsType[*dsse.ThresholdError](err); ok {
		return trust.Digest{}, trust.Refuse(trust.BadSignature,
			"request: only %d of its %d keys signed this content; the request was changed after signing, so ask for it again",
			thresholdErr.Got, thresholdErr.Want)
	}

	if err != nil {
		return trust.Digest{}, fmt.Errorf("reading a request: %w", err)
	}

	return envelope.Digest(), nil
}
