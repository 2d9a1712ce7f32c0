package ofd_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A trusted stamp sets the signing time. A malformed or untrusted one has no effect. A wrong
// imprint or signature fails. A case without want must pass. The authority tsa is trusted only up
// to the time at.
func TestTimestamp(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	tsa := a.Issue(t, certs.Template{CommonName: "Test TSA", NotBefore: ofdtest.NotBefore, NotAfter: ofdtest.NotAfter})
	stranger := ofdtest.NewAuthority(t, "").Signer
	forger := tsa
	forger.Key = stranger.Key
	const at = ofdtest.SignedAt + 3600
	for _, c := range []struct {
		name  string
		stamp ofdtest.Stamp
		trust func(*sealcheck.TrustOptions)
		want  sealcheck.Outcome // overall
		code  sealcheck.Code
	}{
		{name: "good", stamp: ofdtest.Stamp{Signer: tsa}, code: sealcheck.CodeStamped},
		{name: "in a response", stamp: ofdtest.Stamp{Signer: tsa, WrapInResponse: true}, code: sealcheck.CodeStamped},
		{
			name:  "with an accuracy",
			stamp: ofdtest.Stamp{Signer: tsa, TrailingFields: []byte{0x30, 3, 2, 1, 1}},
			code:  sealcheck.CodeStamped,
		},
		{name: "a stranger's", stamp: ofdtest.Stamp{Signer: stranger}, code: sealcheck.CodeStampNotCounted},
		{
			name:  "nobody is trusted",
			stamp: ofdtest.Stamp{Signer: tsa},
			trust: func(trustOpts *sealcheck.TrustOptions) { trustOpts.FindTimestamper = nil },
			code:  sealcheck.CodeStampNotCounted,
		},
		{
			name:  "not trusted then",
			stamp: ofdtest.Stamp{Signer: tsa, Time: at + 10},
			code:  sealcheck.CodeStampNotCounted,
		},
		{
			name:  "from the future",
			stamp: ofdtest.Stamp{Signer: tsa, Time: ofdtest.Now + day},
			code:  sealcheck.CodeStampNotCounted,
		},
		{
			name:  "a refusal",
			stamp: ofdtest.Stamp{Signer: tsa, WrapInResponse: true, ResponseStatus: 2},
			code:  sealcheck.CodeStampNotCounted,
		},
		{
			name:  "attributes of another kind of message",
			stamp: ofdtest.Stamp{Signer: tsa, WrongContentType: true},
			code:  sealcheck.CodeStampNotCounted,
		},
		{
			name:  "attributes of another content",
			stamp: ofdtest.Stamp{Signer: tsa, WrongDigest: true},
			code:  sealcheck.CodeStampNotCounted,
		},
		{
			name:  "time without a zone",
			stamp: ofdtest.Stamp{Signer: tsa, OmitZone: true},
			code:  sealcheck.CodeStampNotCounted,
		},
		{
			name:  "something after it",
			stamp: ofdtest.Stamp{Signer: tsa, TrailingFields: []byte{4, 1, 1}},
			code:  sealcheck.CodeStampNotCounted,
		},
		{
			name:  "another key",
			stamp: ofdtest.Stamp{Signer: forger},
			want:  sealcheck.Failed,
			code:  sealcheck.CodeStampInvalid,
		},
		{
			name:  "over another signature",
			stamp: ofdtest.Stamp{Signer: tsa, StampedBytes: []byte("another")},
			want:  sealcheck.Failed,
			code:  sealcheck.CodeStampInvalid,
		},
	} {
		trustOpts := trustOnly(a)
		trustOpts.FindTimestamper = func(moment trust.Time, named func(*certs.Certificate) bool) *certs.Certificate {
			for _, c := range []*certs.Certificate{a.Signer.Certificate, tsa.Certificate} {
				if moment <= at && named(c) {
					return c
				}
			}

			return nil
		}

		if c.trust != nil {
			c.trust(&trustOpts)
		}

		if c.stamp.Time == 0 {
			c.stamp.Time = at
		}

		v := newSignedValue(t, a, ofdtest.FormV4)
		v.Stamp = &c.stamp
		s := &mustVerify(t, ofdtest.Document().Sign(t, ofdtest.SignOptions{Value: v}).Zip(t), trustOpts).Signatures[0]
		want := trust.Time(ofdtest.SignedAt)
		source := "signature"
		if c.code == sealcheck.CodeStamped {
			want = at
			source = "time-stamp"
		}

		if got := s.Outcome(); got != c.want {
			t.Errorf("%s: Outcome() = %v, want %v", c.name, got, c.want)
		}

		if !s.HasCode(c.code) {
			t.Errorf("%s: checks = %v, want %s", c.name, s.Checks, c.code)
		}

		if s.SigningTime != want {
			t.Errorf("%s: SigningTime = %v, want %v", c.name, s.SigningTime, want)
		}

		if s.TimeSource != source {
			t.Errorf("%s: TimeSource = %v, want %v", c.name, s.TimeSource, source)
		}
	}
}

// Parsing never panics, and no forged token verifies.
func FuzzTimestamp(f *testing.F) {
	tsa := ofdtest.NewAuthority(f, "").Signer
	value := []byte("value")
	for _, s := range []ofdtest.Stamp{
		{Signer: tsa},
		{Signer: tsa, WrapInResponse: true},
		{Signer: tsa, TrailingFields: []byte{1, 1, 0xff}},
	} {
		s.Time = ofdtest.SignedAt
		f.Add(s.Make(f, value))
	}

	f.Fuzz(func(t *testing.T, der []byte) {
		s, err := eseal.ParseTimestamp(der)
		if err != nil {
			return
		}

		if s.Verify(tsa.Certificate) == nil && (!s.Covers(value) || s.Time != ofdtest.SignedAt) {
			t.Errorf("a token for %s that the authority never made verifies", s.Time)
		}
	})
}

// TestTimestampMutated flips every byte of a good stamp: it never gives another time.
func TestTimestampMutated(t *testing.T) {
	tsa := ofdtest.NewAuthority(t, "").Signer
	value := []byte("value")
	der := ofdtest.Stamp{Signer: tsa, Time: ofdtest.SignedAt}.Make(t, value)
	good := 0
	for i := range der {
		der[i] ^= 1
		if s, err := eseal.ParseTimestamp(der); err == nil && s.Verify(tsa.Certificate) == nil && s.Covers(value) {
			if s.Time != ofdtest.SignedAt {
				t.Errorf("byte %d flipped: the stamp says %s and verifies", i, s.Time)
			}

			good++ // for example, a byte of the ignored embedded certificate
		}

		der[i] ^= 1
	}

	if good == len(der) {
		t.Error("no flipped byte matters")
	}
}
