package sealcheck_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Arguments of sealcheck.Read and Signature.Verify.
const (
	noDocumentTime      = 0
	valueNotYetVerified = false
)

var document = []byte("the signed bytes of a document")

// readSignature parses a value with padding, over content in two parts.
func readSignature(t testing.TB, value, content []byte) *sealcheck.Signature {
	t.Helper()
	s, err := sealcheck.Read(
		append(slices.Clip(value), make([]byte, 9)...),
		eseal.NewContent(nil, content[:5], content[5:]),
		noDocumentTime,
		nil,
	)
	if err != nil {
		t.Fatal(err)
	}

	return s
}

// verifyOutcome returns the worse of the steps signature and content.
func verifyOutcome(s *sealcheck.Signature, t sealcheck.TrustOptions) sealcheck.Outcome {
	s = s.Verify(t, valueNotYetVerified)
	signature, checked := s.StepOutcome(sealcheck.StepSignature)
	content, _ := s.StepOutcome(sealcheck.StepContent)
	if !checked {
		signature = sealcheck.Unknown
	}

	return max(signature, content)
}

// assertOutcomeAndTamperingFails checks that value has the given outcome over the document, and
// fails over other bytes.
func assertOutcomeAndTamperingFails(t *testing.T, name string, value []byte, want sealcheck.Outcome) {
	t.Helper()
	if s := readSignature(t, value, document); verifyOutcome(s, sealcheck.EmptyTrustOptions()) != want {
		t.Errorf("%s: %v, want %v", name, s.Verify(sealcheck.EmptyTrustOptions(), valueNotYetVerified).Checks, want)
	}

	got := verifyOutcome(readSignature(t, value, bytes.ToUpper(document)), sealcheck.EmptyTrustOptions())
	if got != sealcheck.Failed {
		t.Errorf("%s over other bytes: %v, want failed", name, got)
	}
}

func newValuesOfEachForm(t testing.TB) map[string][]byte {
	a := ofdtest.NewAuthority(t, "")
	seal := ofdtest.Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{a.Signer.Certificate.Raw}}.Make(t)
	z := a.Signer.Certificate.SM2Key().Z()
	withZ := sm3.Sum(z[:], document)
	all := map[string][]byte{}
	for name, v := range map[string]ofdtest.Value{
		"seal":        {Form: ofdtest.FormV4},
		"seal with Z": {Form: ofdtest.FormV4, DataHash: withZ[:], Property: "[0 5 9 25]"},
		"seal with Z and a timestamp": {
			Form:     ofdtest.FormV4,
			DataHash: withZ[:],
			Stamp:    &ofdtest.Stamp{Signer: a.Maker, Time: ofdtest.SignedAt},
		},
		"message":                     {Form: ofdtest.FormMessage},
		"message with attributes":     {Form: ofdtest.FormMessage, WithAttributes: true},
		"message with a digest":       {Form: ofdtest.FormMessage, AttachDigest: true},
		"SM3 under the OID for a key": {Form: ofdtest.FormMessage, DigestAlgorithm: []int{1, 2, 156, 10197, 1, 401, 2}},
		"the same with attributes": {
			Form:            ofdtest.FormMessage,
			DigestAlgorithm: []int{1, 2, 156, 10197, 1, 401, 2},
			WithAttributes:  true,
		},
		"SM3 named as the signature": {
			Form:            ofdtest.FormMessage,
			DigestAlgorithm: []int{1, 2, 156, 10197, 1, 501},
			WithAttributes:  true,
		},
		"message with both": {Form: ofdtest.FormMessage, AttachDigest: true, WithAttributes: true},
	} {
		v.Signer = a.Signer
		v.Seal = seal
		all[name] = v.Make(t, document)
	}

	return all
}

// SM2 signatures of one document are made as seal signatures and as CMS messages, with and without
// attributes, timestamps and embedded digests. Each passes for that document and fails for altered
// bytes. Read rejects each if non-zero padding follows it.
func TestEachAcceptedFormVerifies(t *testing.T) {
	for name, value := range newValuesOfEachForm(t) {
		assertOutcomeAndTamperingFails(t, name, value, sealcheck.Passed)
		_, err := sealcheck.Read(append(value, 0, 1), eseal.NewContent(nil, document), noDocumentTime, nil)
		if err == nil {
			t.Errorf("%s: Read accepts padding that is not zero", name)
		}
	}
}

// One CA's signing software of 2018 writes the OID 0.0 as the content type, which nobody signs.
func TestUnsignedContentType(t *testing.T) {
	value := ofdtest.Value{Form: ofdtest.FormMessage, Signer: ofdtest.NewRootCA(t, "signer")}
	t.Run("zero", func(t *testing.T) {
		value.ContentType = []int{0, 0}
		message := value.Make(t, document)
		assertOutcomeAndTamperingFails(t, "content type 0.0", message, sealcheck.Passed)
		if got := readSignature(t, message, document).Defects; !slices.Contains(got, string(eseal.ContentTypeZero)) {
			t.Errorf("defects = %q, want %s", got, eseal.ContentTypeZero)
		}
	})

	t.Run("unknown", func(t *testing.T) {
		value.ContentType = []int{1, 2, 3}
		_, err := sealcheck.Read(value.Make(t, document), eseal.NewContent(nil, document), noDocumentTime, nil)
		if err == nil {
			t.Error("Read() = nil, want an error")
		}
	})
}

func TestUnknownSignatureSchemeIsNamed(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	seal := ofdtest.Seal{Version: 4, Maker: a.Maker}.Make(t)
	value := ofdtest.Value{
		Form:      ofdtest.FormV4,
		Signer:    a.Signer,
		Seal:      seal,
		Algorithm: []int{1, 2, 156, 10197, 1, 401},
	}
	const want = "SM2/SM3/1.2.156.10197.1.401"
	if got := readSignature(t, value.Make(t, document), document).Credential("OFD").Algorithm; got != want {
		t.Errorf("algorithm = %q, want %q", got, want)
	}
}

// The plain digest costs one pass over the content, and the digest with SM2's key prefix Z a second
// one. The budget suffices for one and a half. Read therefore succeeds for the plain digest and
// fails for the one with Z.
func TestContentIsHashedOnce(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	large := make([]byte, 1<<20)
	z := a.Signer.Certificate.SM2Key().Z()
	seal := ofdtest.Seal{Version: 4, Maker: a.Maker}.Make(t)
	for withZ, sum := range map[bool]trust.Digest{false: sm3.Sum(large), true: sm3.Sum(z[:], large)} {
		value := ofdtest.Value{Form: ofdtest.FormV4, Signer: a.Signer, Seal: seal, DataHash: sum[:]}.Make(t, nil)
		b := budget.New(budget.Work(len(large)*3/2)*budget.CostPerByte, nil)
		_, err := sealcheck.Read(value, eseal.NewContent(b, large[:100], large[100:]), noDocumentTime, b)
		if (err != nil) != withZ {
			t.Errorf("digest with Z %v: Read = %v on the budget of one pass", withZ, err)
		}
	}
}

// FuzzRead checks that no value passes for two different contents.
func FuzzRead(f *testing.F) {
	for _, value := range newValuesOfEachForm(f) {
		f.Add(value)
		f.Add(slices.Concat([]byte{0x30, 0x80}, value[4:], []byte{0, 0, 0}))
	}

	f.Add(ofdtest.Value{Form: ofdtest.FormMessage, Signer: ofdtest.NewRSAIdentity(f, "signer", 2048)}.Make(f, document))
	f.Fuzz(func(t *testing.T, value []byte) {
		passes := func(content []byte) bool {
			b := budget.New(budget.Second, nil)
			s, err := sealcheck.Read(value, eseal.NewContent(b, content), noDocumentTime, b)
			if err != nil || s.CheckUsable() != nil {
				return false
			}

			s.Credential("PDF")
			verified := s.Verify(sealcheck.EmptyTrustOptions(), valueNotYetVerified)
			sealcheck.Parties([]*sealcheck.Signature{verified}, 0, nil)
			return verifyOutcome(s, sealcheck.EmptyTrustOptions()) == sealcheck.Passed
		}
		if passes(document) && passes(document[1:]) {
			t.Error("one value passes for two contents")
		}
	})
}
