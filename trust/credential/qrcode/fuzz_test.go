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
	for _, c := range []Claims{licence(), presentation()} {
		for _, chain := range [][][]byte{nil, {{0x30}}, {{0x30}, {0x31}}} {
			cose, err := qrcodetest.Unpack(encode(f, c, key, chain...))
			if err != nil {
				f.Fatal(err)
			}

			f.Add(cose)
		}
	}

	f.Add(sign1Of(f, goodHeader(), header{}, goodClaims()))
	f.Fuzz(func(t *testing.T, cose []byte) {
		if len(cose) > MaxInflatedSize {
			return
		}

		c, err := Decode("HT1:" + string(appendBase45Encoded(nil, appendZlibStored(nil, cose))))
		if err != nil {
			var refusal *Error
			if !errors.As(err, &refusal) {
				t.Fatalf("Decode returned %T, want an *Error", err)
			}

			return
		}

		if c.Format != FormatHT1 || c.Type == "" || c.IssuedAt.IsZero() || len(c.Message) == 0 || c.Digest.IsZero() {
			t.Errorf("Decode = %+v", c)
		}

		checkHT1(t, c, cose)
	})
}

func checkHT1(t *testing.T, c *credential.Credential, cose []byte) {
	t.Helper()
	var any4 cbor.Tag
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

	if err := cbor.Unmarshal(cose, &any4); err != nil || any4.Number != tagSign1 {
		t.Errorf("tag %d, %v, want %d", any4.Number, err, tagSign1)
	}

	payload := any4.Content.([]any)[2].([]byte)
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

	if len(c.Signature) != signatureSize ||
		!bytes.HasSuffix(cose, c.Signature) ||
		len(c.KID) != KIDSize ||
		len(c.Chain) > MaxChainLen {
		t.Errorf("Decode = %+v", c)
	}
}

// FuzzText feeds whole texts.
func FuzzText(f *testing.F) {
	key := newKey(f)
	f.Add(encode(f, licence(), key))
	f.Add(encode(f, presentation(), key))
	f.Add("HT1:")
	f.Add("HT1:BB8")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := Decode(text)
		if (c == nil) == (err == nil) {
			t.Errorf("Decode(%q) = %v, %v, want one of them", text, c, err)
		}
	})
}
