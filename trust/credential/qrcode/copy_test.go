package qrcode

import (
	"reflect"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

func newSampleCopy(t testing.TB) (*credential.Credential, ofdtest.Identity) {
	signer := ofdtest.NewAuthority(t, "").Signer
	seal := credential.Seal{Subject: trust.Subject{2}, Maker: signer.Certificate, CreatedAt: 40}
	return &credential.Credential{
		Type:          "T",
		Authority:     "A",
		Identifier:    "local-1",
		IssuedAt:      200,
		NotBefore:     50,
		ExpiresAt:     900,
		CopyExpiresAt: 300,
		CopyCauses:    []string{"入学"},
		Signer:        signer.Certificate,
		Fields: []credential.Claim{
			{Name: "持证主体", Value: "王𠅤明"},
			{Name: "ZZBS", Value: "local-2"},
			{Name: "a", Value: "\n"},
		},
		Original: &credential.Original{
			Signer:    signer.Certificate,
			IssuedAt:  100,
			StampedAt: 110,
			Issuance:  trust.Subject{1},
			Seals:     []credential.Seal{seal},
		},
	}, signer
}

// Decode returns the values of the sample copy. Only the first of its three fields survives: the
// others are an identifier and a line break. EncodeCopy rejects incomplete or invalid copies. The
// numbers are the Unix times and subjects that newSampleCopy sets.
func TestCopyRoundTrip(t *testing.T) {
	want, signer := newSampleCopy(t)
	text, err := EncodeCopy(want, signer.Key)
	if err != nil {
		t.Fatal(err)
	}

	c, err := Decode(text)
	if err != nil {
		t.Fatal(err)
	}

	o := c.Original
	for _, field := range []struct {
		name      string
		got, want any
	}{
		{"IsPrintout", c.IsPrintout, true},
		{"IsPresentation", c.IsPresentation, false},
		{"Handle", c.Handle, []byte(nil)},
		{"Identifier", c.Identifier, "local-1"},
		{"Type", c.Type, "T"},
		{"Authority", c.Authority, "A"},
		{"IssuedAt", c.IssuedAt, trust.Time(200)},
		{"NotBefore", c.NotBefore, trust.Time(50)},
		{"ExpiresAt", c.ExpiresAt, trust.Time(900)},
		{"CopyExpiresAt", c.CopyExpiresAt, trust.Time(300)},
		{"Fields", c.Fields, want.Fields[:1]},
		{"Seals", c.Seals, []credential.Seal(nil)},
		{"Original.IssuedAt", o.IssuedAt, trust.Time(100)},
		{"Original.Issuance", o.Issuance, want.Original.Issuance},
		{"Original.StampedAt", o.StampedAt, trust.Time(110)},
		{"Original.Seals[0].Subject", o.Seals[0].Subject, trust.Subject{2}},
		{"Original.Seals[0].SealedAt", o.Seals[0].SealedAt, trust.Time(100)},
		{"Original.Seals[0].CreatedAt", o.Seals[0].CreatedAt, trust.Time(40)},
		{"Original.Seals[0].Maker", o.Seals[0].Maker.Digest(), signer.Certificate.Digest()},
	} {
		if !reflect.DeepEqual(field.got, field.want) {
			t.Errorf("%s = %v, want %v", field.name, field.got, field.want)
		}
	}

	for name, change := range map[string]func(*credential.Credential){
		"no expiry":      func(c *credential.Credential) { c.CopyExpiresAt = 0 },
		"no identifier":  func(c *credential.Credential) { c.Identifier = "" },
		"a space in it":  func(c *credential.Credential) { c.Identifier = "a b" },
		"reversed cause": func(c *credential.Credential) { c.CopyCauses = []string{"\u202e"} },
		"no maker":       func(c *credential.Credential) { c.Seals = []credential.Seal{{Subject: trust.Subject{3}}} },
		"no time":        func(c *credential.Credential) { c.Original = &credential.Original{Signer: c.Signer} },
	} {
		bad := *want
		change(&bad)
		if _, err := EncodeCopy(&bad, signer.Key); err == nil {
			t.Errorf("%s: EncodeCopy succeeded", name)
		}
	}
}

func FuzzCopyClaims(f *testing.F) {
	sample, signer := newSampleCopy(f)
	text, _ := EncodeCopy(sample, signer.Key)
	c, err := Decode(text)
	if err != nil {
		f.Fatal(err)
	}

	// Search backwards for the start of the claims in the signed message, to use them as the seed.
	at := len(c.Message) - 1
	for readCopyClaims(new(credential.Credential), c.Message[at-len(copyPayloadPrefix):]) != "" {
		at--
	}

	f.Add(c.Message[at:])
	f.Fuzz(func(t *testing.T, rest []byte) {
		var c credential.Credential
		if readCopyClaims(&c, slices.Concat(copyPayloadPrefix, rest)) == "" &&
			(c.Identifier == "" || c.CopyExpiresAt <= 0 || c.Original.Signer == nil) {
			t.Error("accepted a copy without its marks")
		}
	})
}
