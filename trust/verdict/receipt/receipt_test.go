package receipt_test

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

type fixture struct {
	signer, other *trusttest.Province
	list          *national.List
	receipt       receipt.Receipt
	raw, payload  []byte
}

func newFixture() (f fixture) {
	w := trusttest.NewWorld(trusttest.Config{})
	f.signer = w.Admit("310000")
	f.other = w.Admit("330000")
	f.list = &w.NextNational(nil).List
	f.receipt = receipt.New(f.signer.Code, "node-1", &verdict.Verdict{
		Result:      verdict.Invalid,
		EvaluatedAt: w.Now(),
		ValidAt:     w.Now() - 5,
		Evidence:    verdict.Evidence{NationalList: 1},
		Reasons:     []verdict.Reason{{Code: "credential-revoked", Detail: "secret"}},
		Credential: &verdict.Credential{
			Digest:   trust.Digest{1},
			Type:     "secret",
			TypeName: "驾驶证",
			Fields:   []verdict.Claim{{Name: "姓名", Value: "secret"}},
		},
		Issuer: &verdict.Issuer{Province: f.other.Code, Name: "公安厅"},
	})
	f.raw = trusttest.Must(f.receipt.Sign(f.list, []*sm2sig.PrivateKey{f.other.HeadKey(), f.signer.HeadKey()}))
	f.payload = trusttest.Must(dsse.Parse(f.raw, len(f.raw))).Payload
	return f
}

// The fixture's verdict has the word "secret" in the fields that a receipt must omit.
func TestRoundTrip(t *testing.T) {
	f := newFixture()
	if bytes.Contains(f.payload, []byte("secret")) {
		t.Errorf("the payload has personal or unverified text: %s", f.payload)
	}

	for name, data := range map[string][]byte{
		"file":    f.raw,
		"picture": trusttest.Must(receipt.RenderPNG(f.raw)),
	} {
		t.Run(name, func(t *testing.T) {
			d, err := receipt.Read(data, budget.New(verdict.MaxWork, nil))
			if err != nil {
				t.Fatal(err)
			}

			if err := d.Verify(f.list); err != nil {
				t.Errorf("Verify() = %v, want nil", err)
			}

			if !reflect.DeepEqual(d.Receipt, f.receipt) {
				t.Errorf("Read() = %+v, want %+v", d.Receipt, f.receipt)
			}
		})
	}
}

func TestForgedOrMalformedReceiptIsRefused(t *testing.T) {
	f := newFixture()
	sign := func(payloadType string, payload []byte, key *sm2sig.PrivateKey) []byte {
		return trusttest.Must(dsse.Format{PayloadType: payloadType, MaxBytes: 1 << 20}.Sign(payload, key))
	}

	edit := func(old, new string) []byte { return bytes.Replace(f.payload, []byte(old), []byte(new), 1) }
	altered := trusttest.Must(dsse.Parse(f.raw, len(f.raw)))
	altered.Payload = edit("invalid", "valid")
	for name, row := range map[string]struct {
		raw  []byte
		want trust.RefusalCode
	}{
		"altered result":         {trusttest.Must(altered.Marshal()), trust.BadSignature},
		"another province's key": {sign(receipt.PayloadType, f.payload, f.other.HeadKey()), trust.UnknownKey},
		"a list key":             {sign(receipt.PayloadType, f.payload, f.signer.ListKey()), trust.UnknownKey},
		"signed as a head":       {sign(head.PayloadType, f.payload, f.signer.HeadKey()), trust.Malformed},
		"unknown result": {
			sign(receipt.PayloadType, edit("invalid", "fine"), f.signer.HeadKey()),
			trust.Malformed,
		},
		"two results": {
			sign(receipt.PayloadType, edit("{", `{"result":"valid",`), f.signer.HeadKey()),
			trust.Malformed,
		},
		"truncated": {f.raw[:len(f.raw)/2], trust.Malformed},
		"too large": {bytes.Repeat(f.raw, 10), trust.TooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			d, err := receipt.Read(row.raw, nil)
			if err == nil {
				err = d.Verify(f.list)
			}

			if got, ok := trust.AsRefusal(err); !ok || got.Code != row.want {
				t.Errorf("got %v, want %s", err, row.want)
			}
		})
	}
}

// A suspended province cannot sign receipts, and its earlier receipts no longer verify.
func TestSuspendedProvince(t *testing.T) {
	f := newFixture()
	f.list.Provinces[0].Status = national.Suspended
	_, err := f.receipt.Sign(f.list, []*sm2sig.PrivateKey{f.signer.HeadKey()})
	if !errors.Is(err, receipt.ErrNoHeadKey) {
		t.Errorf("Sign() = %v, want ErrNoHeadKey", err)
	}

	if trusttest.Must(receipt.Read(f.raw, nil)).Verify(f.list) == nil {
		t.Error("Verify() = nil, want a refusal")
	}
}

func FuzzRead(f *testing.F) {
	signed := newFixture()
	f.Add(signed.raw)
	f.Fuzz(func(t *testing.T, data []byte) {
		d, err := receipt.Read(data, budget.New(verdict.MaxWork, nil))
		if err == nil && d.Verify(signed.list) == nil && !reflect.DeepEqual(d.Receipt, signed.receipt) {
			t.Errorf("Verify accepts %+v, which nobody signed", d.Receipt)
		}
	})
}

func TestReceiptOfAHomeAnswer(t *testing.T) {
	got := receipt.New("330000", "node-1", &verdict.Verdict{Home: &verdict.HomeAnswer{
		Query:    "q1",
		Province: "310000",
		Licences: []query.DisclosedLicence{
			{Type: "a", Status: query.StatusActive},
			{Type: "b", Status: query.StatusRevoked},
			{Type: "c", Status: query.StatusActive},
		},
	}})

	want := &receipt.Home{
		Query: "q1",
		Types: map[string][]string{query.StatusActive: {"a", "c"}, query.StatusRevoked: {"b"}},
	}
	if got.IssuedIn != "310000" || !reflect.DeepEqual(got.Home, want) {
		t.Errorf("New = %+v from %s, want %+v from 310000", got.Home, got.IssuedIn, want)
	}
}
