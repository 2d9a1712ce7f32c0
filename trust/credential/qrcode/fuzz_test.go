package qrcode

import (
	"bytes"
	"errors"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
)

// FuzzDecode checks the documented guarantees for COSE messages. An accepted HT1 message must equal
// its deterministic re-encoding.
func FuzzDecode(f *testing.F) {
	key := newKey(f)
	for _, c := range []Claims{licenceClaims(), presentationClaims()} {
		for _, chain := range [][][]byte{nil, {{0x30}}, {{0x30}, {0x31}}} {
			cose, err := qrcodetest.Unpack(mustEncode(f, c, key, chain...))
			if err != nil {
				f.Fatal(err)
			}

			f.Add(cose)
		}
	}

	f.Add(marshalSign1(f, goodHeader(), cborMap{}, goodClaims()))
	f.Fuzz(func(t *testing.T, cose []byte) {
		if len(cose) > MaxInflatedSize {
			return
		}

		c, err := Decode("HT1:" + string(appendBase45Encoded(nil, appendZlibStored(nil, cose))))
		if err != nil {
			if _, ok := errors.AsType[*Error](err); !ok {
				t.Fatalf("Decode returned %T, want an *Error", err)
			}

			return
		}

		if c.Format != FormatHT1 {
			t.Errorf("Format = %v, want %v", c.Format, FormatHT1)
		}

		if c.Type == "" {
			t.Error("Type is empty")
		}

		if c.IssuedAt.IsZero() {
			t.Error("IssuedAt is not set")
		}

		if len(c.Message) == 0 {
			t.Error("Message is empty")
		}

		if c.Digest.IsZero() {
			t.Error("Digest is not set")
		}

		assertCanonicalHT1(t, c, cose)
	})
}

func assertCanonicalHT1(t *testing.T, c *credential.Credential, cose []byte) {
	t.Helper()
	var sign1 cbor.Tag
	for name, data := range map[string][]byte{"COSE": cose, "Sig_structure": c.Message} {
		var item any
		if err := cbor.Unmarshal(data, &item); err != nil {
			t.Fatalf("%s is read here but not by the library: %v", name, err)
		}

		again, err := deterministicCBOR.Marshal(item)
		if err != nil || !bytes.Equal(again, data) {
			t.Errorf("%s is not deterministic: %x, want %x, %v", name, data, again, err)
		}
	}

	if err := cbor.Unmarshal(cose, &sign1); err != nil || sign1.Number != tagSign1 {
		t.Errorf("tag %d, %v, want %d", sign1.Number, err, tagSign1)
	}

	payload := sign1.Content.([]any)[2].([]byte)
	claims := Claims{
		IsPresentation: c.IsPresentation,
		Province:       c.Province,
		Anchor:         c.Anchor,
		Type:           c.Type,
		Authority:      c.Authority,
		Handle:         [HandleSize]byte(c.Handle),
		IssuedAt:       c.IssuedAt,
		NotBefore:      c.NotBefore,
		ExpiresAt:      c.ExpiresAt,
		Fields:         c.Fields,
	}
	again, err := deterministicCBOR.Marshal(claims.payload())
	if err != nil || !bytes.Equal(again, payload) {
		t.Errorf("writing what was read gives other claims: %x, want %x, %v", again, payload, err)
	}

	if len(c.Signature) != signatureSize {
		t.Errorf("len(Signature) = %v, want %v", len(c.Signature), signatureSize)
	}

	if !bytes.HasSuffix(cose, c.Signature) {
		t.Errorf("Signature = %x, want the end of %x", c.Signature, cose)
	}

	if len(c.KID) != KIDSize {
		t.Errorf("len(KID) = %v, want %v", len(c.KID), KIDSize)
	}

	if len(c.Chain) > MaxChainLen {
		t.Errorf("len(Chain) = %v, want at most %v", len(c.Chain), MaxChainLen)
	}
}

// FuzzText feeds whole texts.
func FuzzText(f *testing.F) {
	key := newKey(f)
	f.Add(mustEncode(f, licenceClaims(), key))
	f.Add(mustEncode(f, presentationClaims(), key))
	f.Add("HT1:")
	f.Add("HT1:BB8")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := Decode(text)
		if (c == nil) == (err == nil) {
			t.Errorf("Decode(%q) = %v, %v, want one of them", text, c, err)
		}
	})
}
