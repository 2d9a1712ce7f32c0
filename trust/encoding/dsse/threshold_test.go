package dsse_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
)

// Verify returns the listed keys that signed an envelope, if they reach the threshold. A case
// without wantSigners must give a ThresholdError that reports wantValidCount signatures.
func TestVerifyCountsDistinctListedSigners(t *testing.T) {
	a := newKey(t)
	b := newKey(t)
	c := newKey(t)
	stranger := newKey(t)
	abc := []*sm2sig.PublicKey{a.Public(), b.Public(), c.Public()}
	signedBy := func(keys ...*sm2sig.PrivateKey) *dsse.Envelope {
		e := dsse.New(exampleType, []byte(`{"version":1}`))
		for _, k := range keys {
			mustSign(t, e, k)
		}

		return e
	}

	id := func(k *sm2sig.PrivateKey) string { return k.Public().ID().String() }

	// signature returns k's signature of an envelope like the others, under any key id.
	signature := func(k *sm2sig.PrivateKey, keyID string) dsse.Signature {
		return dsse.Signature{KeyID: keyID, Sig: signedBy(k).Signatures[0].Sig}
	}

	appendSigs := func(e *dsse.Envelope, more ...dsse.Signature) *dsse.Envelope {
		e.Signatures = append(e.Signatures, more...)
		return e
	}

	prependSigs := func(e *dsse.Envelope, more ...dsse.Signature) *dsse.Envelope {
		e.Signatures = append(more, e.Signatures...)
		return e
	}

	for _, test := range []struct {
		name           string
		envelope       *dsse.Envelope
		keys           []*sm2sig.PublicKey
		threshold      int
		wantSigners    []*sm2sig.PrivateKey // nil: too few
		wantValidCount int                  // of a ThresholdError
	}{
		{
			name:        "1 of 1",
			envelope:    signedBy(a),
			keys:        abc[:1],
			threshold:   1,
			wantSigners: []*sm2sig.PrivateKey{a},
		},
		{
			name:        "2 of 3",
			envelope:    signedBy(c, a),
			keys:        abc,
			threshold:   2,
			wantSigners: []*sm2sig.PrivateKey{a, c},
		},
		{
			name:        "3 of 3",
			envelope:    signedBy(a, b, c),
			keys:        abc,
			threshold:   3,
			wantSigners: []*sm2sig.PrivateKey{a, b, c},
		},
		{
			name:        "more than the threshold",
			envelope:    signedBy(a, b, c),
			keys:        abc,
			threshold:   1,
			wantSigners: []*sm2sig.PrivateKey{a, b, c},
		},
		{name: "unsigned", envelope: signedBy(), keys: abc, threshold: 1, wantValidCount: 0},
		{name: "one too few", envelope: signedBy(a), keys: abc, threshold: 2, wantValidCount: 1},
		{name: "only strangers", envelope: signedBy(stranger), keys: abc, threshold: 1, wantValidCount: 0},
		{
			name:        "a stranger beside",
			envelope:    signedBy(stranger, a, b),
			keys:        abc,
			threshold:   2,
			wantSigners: []*sm2sig.PrivateKey{a, b},
		},
		{
			name:           "a key signed twice",
			envelope:       appendSigs(signedBy(a), signature(a, id(a))),
			keys:           abc,
			threshold:      2,
			wantValidCount: 1,
		},
		{
			name:           "a key signed 64 times",
			envelope:       appendSigs(signedBy(), slices.Repeat([]dsse.Signature{signature(a, id(a))}, 64)...),
			keys:           abc,
			threshold:      2,
			wantValidCount: 1,
		},
		{
			name:        "a key listed twice",
			envelope:    signedBy(a, b),
			keys:        []*sm2sig.PublicKey{a.Public(), a.Public(), b.Public()},
			threshold:   2,
			wantSigners: []*sm2sig.PrivateKey{a, b},
		},
		{
			name:           "a key listed twice counts once",
			envelope:       signedBy(a),
			keys:           []*sm2sig.PublicKey{a.Public(), a.Public(), b.Public()},
			threshold:      2,
			wantValidCount: 1,
		},
		{
			name:           "a's signature under b's id",
			envelope:       appendSigs(signedBy(a), signature(a, id(b))),
			keys:           abc,
			threshold:      2,
			wantValidCount: 1,
		},
		{
			name:           "a's signature under a stranger's id",
			envelope:       appendSigs(signedBy(), signature(a, id(stranger))),
			keys:           abc,
			threshold:      1,
			wantValidCount: 0,
		},
		{
			name:           "a's signature under no id",
			envelope:       appendSigs(signedBy(), signature(a, "")),
			keys:           abc,
			threshold:      1,
			wantValidCount: 0,
		},
		{
			name:           "a's signature under its id in capitals",
			envelope:       appendSigs(signedBy(), signature(a, strings.ToUpper(id(a)))),
			keys:           abc,
			threshold:      1,
			wantValidCount: 0,
		},
		{
			name:           "a stranger under a's id",
			envelope:       appendSigs(signedBy(), signature(stranger, id(a))),
			keys:           abc,
			threshold:      1,
			wantValidCount: 0,
		},
		{
			name:        "a stranger under a's id blocks nobody",
			envelope:    prependSigs(signedBy(a, b), signature(stranger, id(a))),
			keys:        abc,
			threshold:   2,
			wantSigners: []*sm2sig.PrivateKey{a, b},
		},
		{
			name:        "a stranger under a's id after a",
			envelope:    appendSigs(signedBy(a, b), signature(stranger, id(a))),
			keys:        abc,
			threshold:   2,
			wantSigners: []*sm2sig.PrivateKey{a, b},
		},
		{
			name:        "no signature at all under a's id",
			envelope:    prependSigs(signedBy(b), dsse.Signature{KeyID: id(a)}),
			keys:        abc,
			threshold:   1,
			wantSigners: []*sm2sig.PrivateKey{b},
		},
	} {
		signers, err := test.envelope.Verify(exampleType, test.keys, test.threshold)
		if test.wantSigners == nil {
			var thresholdErr *dsse.ThresholdError
			if !errors.As(err, &thresholdErr) {
				t.Errorf("%s: Verify() = %v, want a ThresholdError", test.name, err)
				continue
			}

			if thresholdErr.Got != test.wantValidCount {
				t.Errorf("%s: Got = %v, want %v", test.name, thresholdErr.Got, test.wantValidCount)
			}

			if thresholdErr.Want != test.threshold {
				t.Errorf("%s: Want = %v, want %v", test.name, thresholdErr.Want, test.threshold)
			}

			if len(thresholdErr.Signers) != test.wantValidCount {
				t.Errorf("%s: len(Signers) = %v, want %v", test.name, len(thresholdErr.Signers), test.wantValidCount)
			}

			if signers != nil {
				t.Errorf("%s: signers = %v, want nil", test.name, signers)
			}

			continue
		}

		var want []trust.KeyID
		for _, k := range test.wantSigners {
			want = append(want, k.Public().ID())
		}

		if err != nil || !slices.Equal(signers, want) {
			t.Errorf("%s: Verify = %v, %v, want %v", test.name, signers, err, want)
		}
	}
}

func TestVerifyFindsSignatureAfterFalseOnes(t *testing.T) {
	const threshold = 1
	key := newKey(t)
	keys := []*sm2sig.PublicKey{key.Public()}
	other := dsse.New(exampleType, []byte("other"))
	mustSign(t, other, key)
	e := dsse.New(exampleType, []byte("p"))
	mustSign(t, e, key)
	genuine := e.Signatures[0]

	e.Signatures = slices.Repeat(other.Signatures, dsse.MaxSignatures-1)
	if _, err := e.Verify(exampleType, keys, threshold); err == nil {
		t.Error("Verify() of false signatures = nil, want an error")
	}

	e.Signatures = append(e.Signatures, genuine)
	if _, err := e.Verify(exampleType, keys, threshold); err != nil {
		t.Errorf("Verify() with a genuine last signature = %v, want nil", err)
	}
}

func TestVerifyRefusesContradictions(t *testing.T) {
	a := newKey(t)
	b := newKey(t)
	e := dsse.New(exampleType, []byte("p"))
	mustSign(t, e, a)
	mustSign(t, e, b)
	for _, c := range []struct {
		name      string
		keys      []*sm2sig.PublicKey
		threshold int
		want      string
	}{
		{"threshold 0", []*sm2sig.PublicKey{a.Public()}, 0, "threshold 0"},
		{"negative threshold", []*sm2sig.PublicKey{a.Public()}, -1, "threshold -1"},
		{"more than keys", []*sm2sig.PublicKey{a.Public(), b.Public()}, 3, "threshold 3 for 2 distinct keys"},
		{"more than distinct keys", []*sm2sig.PublicKey{a.Public(), a.Public()}, 2, "threshold 2 for 1 distinct keys"},
		{"no keys", nil, 1, "threshold 1 for 0"},
		{"no keys, threshold 0", nil, 0, "threshold 0"},
		{"nil key", []*sm2sig.PublicKey{a.Public(), nil}, 1, "listed key 1 is not set"},
		{"zero key", []*sm2sig.PublicKey{new(sm2sig.PublicKey), a.Public()}, 1, "listed key 0 is not set"},
	} {
		signers, err := e.Verify(exampleType, c.keys, c.threshold)
		if err == nil {
			t.Errorf("%s: Verify() succeeded, want an error", c.name)
			continue
		}

		if signers != nil {
			t.Errorf("%s: signers = %v, want nil", c.name, signers)
		}

		if _, ok := errors.AsType[*dsse.ThresholdError](err); ok {
			t.Errorf("%s: Verify() = %v, want an error other than ThresholdError", c.name, err)
		}

		if !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: Verify() = %q, want it to contain %q", c.name, err, c.want)
		}
	}

	for range dsse.MaxSignatures {
		e.Signatures = append(e.Signatures, e.Signatures[0])
	}

	if _, err := e.Verify(exampleType, []*sm2sig.PublicKey{a.Public()}, 1); err == nil {
		t.Errorf("Verify of %d signatures = no error, want one", len(e.Signatures))
	}
}

// A signature is valid only for the exact payload type and payload that were signed.
func TestVerifyBindsTypeAndPayload(t *testing.T) {
	const threshold = 1
	k := newKey(t)
	keys := []*sm2sig.PublicKey{k.Public()}
	e := dsse.New(exampleType, []byte(`{"version":1}`))
	mustSign(t, e, k)

	if _, err := e.Verify("application/vnd.hutong.other+json", keys, threshold); !errors.Is(err, dsse.ErrPayloadType) {
		t.Errorf("Verify as another type = %v, want %v", err, dsse.ErrPayloadType)
	}

	relabelled := *e
	relabelled.PayloadType = "application/vnd.hutong.other+json"
	var thresholdErr *dsse.ThresholdError
	if _, err := relabelled.Verify(relabelled.PayloadType, keys, threshold); !errors.As(err, &thresholdErr) {
		t.Errorf("Verify of a relabelled envelope = %v, want a ThresholdError", err)
	}

	for bit := range 8 * len(e.Payload) {
		changed := *e
		changed.Payload = slices.Clone(e.Payload)
		changed.Payload[bit/8] ^= 1 << (bit % 8)
		if _, err := changed.Verify(exampleType, keys, threshold); !errors.As(err, &thresholdErr) {
			t.Errorf("Verify with bit %d of the payload flipped = %v, want a ThresholdError", bit, err)
		}
	}

	// A signature of the bare payload, without the PAE, is invalid.
	sig, err := k.Sign(e.Payload)
	if err != nil {
		t.Fatal(err)
	}

	bare := *e
	bare.Signatures = []dsse.Signature{{KeyID: k.Public().ID().String(), Sig: sig}}
	if _, err := bare.Verify(exampleType, keys, threshold); !errors.As(err, &thresholdErr) {
		t.Errorf("Verify of a signature of the bare payload = %v, want a ThresholdError", err)
	}
}

func TestThresholdErrorSaysGotAndWant(t *testing.T) {
	k := newKey(t)
	e := dsse.New(exampleType, []byte("p"))
	mustSign(t, e, k)
	_, err := e.Verify(exampleType, []*sm2sig.PublicKey{k.Public(), newKey(t).Public()}, 2)
	const want = "verifying an envelope: found 1 valid signatures by distinct listed keys, but the threshold is 2"
	if err == nil || err.Error() != want {
		t.Errorf("Verify = %v, want %q", err, want)
	}
}
