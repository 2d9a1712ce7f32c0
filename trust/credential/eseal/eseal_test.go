package eseal_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// editSequence returns the elements of a SEQUENCE changed by f, in a new SEQUENCE.
func editSequence(t *testing.T, der []byte, f func(elements [][]byte) [][]byte) []byte {
	t.Helper()
	var content cryptobyte.String
	input := cryptobyte.String(der)
	if !input.ReadASN1(&content, asn1.SEQUENCE) {
		t.Fatal("no SEQUENCE")
	}

	var elements [][]byte
	for !content.Empty() {
		var e cryptobyte.String
		var tag asn1.Tag
		if !content.ReadAnyASN1Element(&e, &tag) {
			t.Fatal("malformed element")
		}

		elements = append(elements, e)
	}

	var b cryptobyte.Builder
	b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) { b.AddBytes(bytes.Join(f(elements), nil)) })
	return b.BytesOrPanic()
}

func TestParseSealRejects(t *testing.T) {
	const tooLarge, malformed = true, false
	a := ofdtest.NewAuthority(t, "")
	makeSeal := func(s ofdtest.Seal) []byte {
		s.Maker = a.Maker
		return s.Make(t)
	}

	v1 := makeSeal(ofdtest.Seal{Version: 1})
	v4 := makeSeal(ofdtest.Seal{Version: 4})
	editSealInfo := func(f func([][]byte) [][]byte) []byte {
		return editSequence(t, v4, func(e [][]byte) [][]byte {
			return append([][]byte{editSequence(t, e[0], f)}, e[1:]...)
		})
	}

	many := bytes.Repeat([]byte{4, 0}, eseal.MaxSealSigners+1)
	for _, c := range []struct {
		name         string
		der          []byte
		wantTooLarge bool
	}{
		{"nothing", nil, malformed},
		{"no SEQUENCE", []byte{0x31, 0}, malformed},
		{"empty", []byte{0x30, 0}, malformed},
		{"indefinite length", append(append([]byte{0x30, 0x80}, v4[4:]...), 0, 0), malformed},
		{"longer length form", append([]byte{0x30, 0x83, 0}, v4[2:]...), malformed},
		{"length of five bytes", append([]byte{0x30, 0x85, 1, 0, 0, 0, 0}, v4[4:]...), malformed},
		{"length beyond the end", []byte{0x30, 0x84, 0x7f, 0xff, 0xff, 0xff, 0}, malformed},
		{"bytes after the end", append(bytes.Clone(v4), 0), malformed},
		{"three elements", editSequence(t, v4, func(e [][]byte) [][]byte { return e[:3] }), malformed},
		{"seven elements", editSequence(t, v4, func(e [][]byte) [][]byte { return append(e, e[1:]...) }), malformed},
		{"v4 content in v1 form", editSequence(t, v1, func(e [][]byte) [][]byte {
			return withFirstElementOf(t, v4, e)
		}), malformed},
		{"v1 content in v4 form", editSequence(t, v4, func(e [][]byte) [][]byte {
			return append(withFirstElementOf(t, v1, e[:1]), e[1:]...)
		}), malformed},
		{"no picture", editSealInfo(func(e [][]byte) [][]byte { return e[:3] }), malformed},
		{"header after the id", editSealInfo(func(e [][]byte) [][]byte {
			e[0], e[1] = e[1], e[0]
			return e
		}), malformed},
		{
			"more after extDatas",
			editSealInfo(func(e [][]byte) [][]byte { return append(e, []byte{0x30, 0}, []byte{5, 0}) }),
			malformed,
		},
		{
			"a string where extDatas belong",
			editSealInfo(func(e [][]byte) [][]byte { return append(e, []byte{0x0c, 0}) }),
			malformed,
		},
		{"header version 6", makeSeal(ofdtest.Seal{Version: 6}), malformed},
		{"info is not a SEQUENCE", makeSeal(ofdtest.Seal{Version: 4, Info: []byte{4, 0}}), malformed},
		{"too many extensions", makeSeal(ofdtest.Seal{Version: 4, ExtensionCount: 257}), tooLarge},
		{"too many signers", func() []byte {
			// Replace the list of signers, which is in the properties of the seal's info.
			return editSequence(t, v4, func(e [][]byte) [][]byte {
				e[0] = editSequence(t, e[0], func(e [][]byte) [][]byte {
					e[2] = editSequence(t, e[2], func(e [][]byte) [][]byte {
						e[3] = editSequence(t, e[3], func([][]byte) [][]byte { return [][]byte{many} })
						return e
					})

					return e
				})

				return e
			})
		}(), tooLarge},
		{"too large", bytes.Repeat([]byte{0x30}, eseal.MaxSealSize+1), tooLarge},
	} {
		_, err := eseal.ParseSeal(c.der)
		var malformedErr *eseal.MalformedError
		if (c.wantTooLarge && !errors.Is(err, eseal.ErrTooLarge)) ||
			(!c.wantTooLarge && !errors.As(err, &malformedErr)) {
			t.Errorf("ParseSeal(%s) = %v, want it rejected (too large: %v)", c.name, err, c.wantTooLarge)
		}
	}

	for n := range v4 {
		if _, err := eseal.ParseSeal(v4[:n]); err == nil {
			t.Fatalf("ParseSeal(first %d of %d bytes) passed", n, len(v4))
		}
	}
}

// A seal with the maximum number of signers parses and allows its last signer.
func TestSealOfManySigners(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	signers := make([][]byte, eseal.MaxSealSigners)
	for i := range signers {
		signers[i] = binary.BigEndian.AppendUint32(bytes.Repeat([]byte{7}, 400), uint32(i))
	}

	signers[len(signers)-1] = a.Signer.Certificate.Raw
	s, err := eseal.ParseSeal(ofdtest.Seal{Version: 4, Maker: a.Maker, Signers: signers}.Make(t))
	if err != nil {
		t.Fatalf("ParseSeal of %d signers: %v", len(signers), err)
	}

	allowed, known := s.AllowsSigner(a.Signer.Certificate.Raw)
	if !allowed || !known {
		t.Errorf("AllowsSigner(the last signer) = %t, %t, want true, true", allowed, known)
	}

	if allowed, _ := s.AllowsSigner(a.Maker.Certificate.Raw); allowed {
		t.Error("AllowsSigner(an unlisted signer) = true, want false")
	}

	if err := s.VerifyMaker(a.Maker.Certificate); err != nil {
		t.Errorf("VerifyMaker = %v", err)
	}
}

// Invalid lengths are rejected, except that a CMS message may use BER, which is reported as a
// defect. No truncated value verifies.
func TestParseValueRejects(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	seal := ofdtest.Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{a.Signer.Certificate.Raw}}.Make(t)
	for _, form := range []string{ofdtest.FormV4, ofdtest.FormMessage, ofdtest.FormBare} {
		good := ofdtest.Value{Form: form, Signer: a.Signer, Seal: seal, WithAttributes: true}.Make(t, []byte("data"))
		content := good[2:]
		if n := good[1]; n > 0x80 {
			content = good[2+n-0x80:]
		}

		for name, der := range map[string][]byte{
			"an indefinite length":   append(append([]byte{0x30, 0x80}, content...), 0, 0),
			"a length of five bytes": append([]byte{0x30, 0x85, 0, 0, 0, 0, byte(len(content))}, content...),
			"a length of eight bytes": append([]byte{
				0x30, 0x88, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
			}, content...),
			"a length beyond the end": append([]byte{0x30, 0x84, 0x7f, 0xff, 0xff, 0xff}, content...),
			"a length not the shortest": append([]byte{
				0x30,
				0x84,
				0,
				0,
				byte(len(content) >> 8),
				byte(len(content)),
			}, content...),
			"a constructed octet string": append([]byte{0x24, 0x80}, content...),
		} {
			ber := form == ofdtest.FormMessage &&
				(name == "an indefinite length" || name == "a length not the shortest")
			v, err := eseal.ParseValue(der)
			if (err == nil) != ber || (ber && !slices.Contains(v.Defects(), eseal.NotDER)) {
				t.Errorf("ParseValue(a %s value with %s) = %v, want it accepted with a defect: %v",
					form, name, err, ber)
			}
		}

		for n := range good {
			v, err := eseal.ParseValue(good[:n])
			if err == nil && verifySignature(v, a.Signer.Certificate, []byte("data")) == nil {
				t.Errorf("%d of %d bytes of a %s value verify", n, len(good), form)
			}
		}
	}
}

// withFirstElementOf replaces the first of elements with the first element of der.
func withFirstElementOf(t *testing.T, der []byte, elements [][]byte) [][]byte {
	var first []byte
	editSequence(t, der, func(e [][]byte) [][]byte {
		first = e[0]
		return e
	})

	return append([][]byte{first}, elements[1:]...)
}

// DER is accepted. Raw r ‖ s and non-minimal integers are accepted with a defect. Other encodings
// are rejected.
func TestSignatureValues(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	data := []byte("data")
	raw := ofdtest.Value{Form: ofdtest.FormBare, Signer: a.Signer, RawSignature: true}.Make(t, data)
	der := ofdtest.Value{Form: ofdtest.FormBare, Signer: a.Signer}.Make(t, data)
	isValid := func(value []byte) bool {
		v, err := eseal.ParseValue(value)
		return err == nil && verifySignature(v, a.Signer.Certificate, data) == nil
	}

	encodeWithIntegerPrefix := func(before ...byte) []byte {
		var b cryptobyte.Builder
		b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
			for _, n := range [][]byte{raw[:32], raw[32:]} {
				b.AddASN1(asn1.INTEGER, func(b *cryptobyte.Builder) { b.AddBytes(append(bytes.Clone(before), n...)) })
			}
		})

		return b.BytesOrPanic()
	}

	for _, c := range []struct {
		value  []byte
		defect eseal.Defect
	}{{der, ""}, {raw, eseal.RawSignature}, {encodeWithIntegerPrefix(0, 0), eseal.SignatureIntegers}} {
		v, err := eseal.ParseValue(c.value)
		if err != nil {
			t.Errorf("a value of %d bytes: ParseValue() = %v, want nil", len(c.value), err)
			continue
		}

		if !isValid(c.value) {
			t.Errorf("a value of %d bytes: it does not verify", len(c.value))
		}

		if (c.defect == "") != (len(v.Defects()) == 0) || (c.defect != "" && !slices.Contains(v.Defects(), c.defect)) {
			t.Errorf("a value of %d bytes: Defects() = %q, want %q", len(c.value), v.Defects(), c.defect)
		}
	}

	if !isValid(encodeWithIntegerPrefix()) {
		t.Error("integers without a sign byte do not verify")
	}

	for name, value := range map[string][]byte{
		"one byte of another": encodeWithIntegerPrefix(1),
		"63 bytes":            raw[1:],
		"65 bytes":            append(bytes.Clone(raw), 0),
		"zeros":               make([]byte, 64),
		"bytes after DER":     append(bytes.Clone(der), 0),
		"r and s changed":     append(bytes.Clone(raw[32:]), raw[:32]...),
	} {
		if isValid(value) {
			t.Errorf("a value with %s verifies", name)
		}
	}

	v, err := eseal.ParseValue(raw)
	if err != nil {
		t.Fatal(err)
	}

	if verifySignature(v, a.Maker.Certificate, data) == nil {
		t.Error("the signature verifies under a different key")
	}
}

// ParseMessage rejects missing, malformed and duplicate attributes, a wrong content type and
// trailing bytes.
func TestMessageRejects(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	good := ofdtest.Value{Form: ofdtest.FormMessage, Signer: a.Signer, WithAttributes: true}.Make(t, []byte("data"))
	if _, err := eseal.ParseMessage(good); err != nil {
		t.Fatal(err)
	}

	digestOID := []byte{0x06, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 9, 4}
	signingTimeOID := []byte{0x06, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 9, 5}
	contentTypeOID := []byte{0x06, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 9, 3}
	for name, der := range map[string][]byte{
		"no messageDigest":          bytes.Replace(good, digestOID, append(digestOID[:10:10], 9), 1),
		"signingTime in no form":    bytes.Replace(good, contentTypeOID, signingTimeOID, 1),
		"another content type":      bytes.Replace(good, []byte{6, 1, 4, 2, 2}, []byte{6, 1, 4, 2, 3}, 1),
		"bytes after its end":       append(bytes.Clone(good), 0),
		"two of the same attribute": bytes.Replace(good, signingTimeOID, contentTypeOID, 1),
	} {
		if _, err := eseal.ParseMessage(der); err == nil {
			t.Errorf("ParseMessage passed a message with %s", name)
		}
	}
}

// A time without a zone is in China Standard Time.
func TestParseTimeText(t *testing.T) {
	for text, want := range map[string]string{
		"20200723130907.763Z":       "2020-07-23T13:09:07Z",
		"20221031141634":            "2022-10-31T06:16:34Z",
		"2020-07-16 16:04:27":       "2020-07-16T08:04:27Z",
		"2020-01-25T07:31:56.377":   "2020-01-24T23:31:56Z",
		"200422021807Z":             "2020-04-22T02:18:07Z",
		"20200305112131+0800":       "2020-03-05T03:21:31Z",
		"2020-07-16T16:04:27+08:00": "2020-07-16T08:04:27Z",
		"500101000000Z":             "1950-01-01T00:00:00Z",
	} {
		if got, _, ok := eseal.ParseTimeText(text); !ok || got.String() != want {
			t.Errorf("ParseTimeText(%q) = %v, %v, want %s", text, got, ok, want)
		}
	}

	for _, text := range []string{
		"", "now", "20201331000000Z", "20200230000000", "2020072313090", "20200723250000Z", "20200723130907.Z",
		"20200723130907ZZ",
	} {
		if got, _, ok := eseal.ParseTimeText(text); ok {
			t.Errorf("ParseTimeText(%q) = %v, want it rejected", text, got)
		}
	}
}

func addSeedCorpus(f *testing.F) *ofdtest.Authority {
	a := ofdtest.NewAuthority(f, "")
	allForms := []string{ofdtest.FormV1, ofdtest.FormV4, ofdtest.FormV5, ofdtest.FormMessage, ofdtest.FormBare}
	for _, form := range allForms {
		v := ofdtest.Value{Form: form, Signer: a.Signer, WithAttributes: true, Timestamp: []byte{1}}
		if form == ofdtest.FormV1 {
			v.Timestamp = nil
		}

		if n := map[string]int{ofdtest.FormV1: 1, ofdtest.FormV4: 4, ofdtest.FormV5: 5}[form]; n > 0 {
			v.Seal = ofdtest.Seal{
				Version:        n,
				Maker:          a.Maker,
				Signers:        [][]byte{a.Signer.Certificate.Raw},
				ListDigests:    n == 5,
				ExtensionCount: 1,
			}.Make(f)
			f.Add(v.Seal)
		}

		f.Add(v.Make(f, []byte("data")))
	}

	return a
}

// ParseValue never panics, and only signed values verify.
func FuzzParseValue(f *testing.F) {
	a := addSeedCorpus(f)
	stranger := ofdtest.NewAuthority(f, "")
	f.Fuzz(func(t *testing.T, der []byte) {
		v, err := eseal.ParseValue(der)
		if err != nil {
			return
		}

		for _, c := range []*certs.Certificate{a.Signer.Certificate, stranger.Signer.Certificate} {
			verified := verifySignature(v, c, []byte("data")) == nil
			if c == stranger.Signer.Certificate && verified {
				t.Error("verifies under a key that signed nothing")
			}
		}

		v.Defects()
	})
}

func FuzzParseSeal(f *testing.F) {
	a := addSeedCorpus(f)
	f.Fuzz(func(t *testing.T, der []byte) {
		s, err := eseal.ParseSeal(der)
		if err != nil {
			return
		}

		if !bytes.Equal(s.Raw, der) {
			t.Error("Raw is not the input")
		}

		allowed, known := s.AllowsSigner([]byte("no certificate"))
		if allowed && known && len(s.Signers) == 0 && len(s.SignerDigests) == 0 {
			t.Error("a seal without signers allows one")
		}

		_ = s.VerifyMaker(a.Signer.Certificate)
	})
}

func FuzzParseMessage(f *testing.F) {
	a := addSeedCorpus(f)
	f.Fuzz(func(t *testing.T, der []byte) {
		m, err := eseal.ParseMessage(der)
		if err != nil {
			return
		}

		m.IsSigner(a.Signer.Certificate)
		if (&eseal.Value{Message: m}).CheckContent(eseal.NewContent(nil, []byte("data")), nil) == nil &&
			(&eseal.Value{Message: m}).CheckContent(eseal.NewContent(nil, []byte("other")), nil) == nil &&
			m.Content != nil {
			t.Error("one content is two")
		}
	})
}

func FuzzParseTimeText(f *testing.F) {
	for _, s := range []string{"20200723130907.763Z", "2020-07-16 16:04:27", "200422021807Z"} {
		f.Add(s)
	}

	f.Fuzz(func(t *testing.T, s string) {
		at, _, ok := eseal.ParseTimeText(s)
		if again, _, againOK := eseal.ParseTimeText(at.String()); ok && (!againOK || again != at) {
			t.Errorf("ParseTimeText(%q) = %v, which reads as %v, %v", s, at, again, againOK)
		}
	})
}

// TestSealTexts covers the string types and character sets that vendors use for seal names.
func TestSealTexts(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	seal := ofdtest.Seal{Version: 4, Maker: a.Maker}.Make(t)
	for name, text := range map[string][]byte{
		"UTF8String":        append([]byte{0x0c, 6}, "公章"...),
		"BMPString":         {0x1e, 4, 0x51, 0x6c, 0x7a, 0xe0},
		"UTF8String in GBK": {0x0c, 4, 0xb9, 0xab, 0xd5, 0xc2},
		"T61String in GBK":  {0x14, 4, 0xb9, 0xab, 0xd5, 0xc2},
	} {
		// Replace the name, which is in the properties of the seal's info.
		der := editSequence(t, seal, func(e [][]byte) [][]byte {
			e[0] = editSequence(t, e[0], func(e [][]byte) [][]byte {
				e[2] = editSequence(t, e[2], func(e [][]byte) [][]byte {
					e[1] = text
					return e
				})

				return e
			})

			return e
		})

		if s, err := eseal.ParseSeal(der); err != nil || s.Name != "公章" {
			t.Errorf("%s: ParseSeal = %v, %v, want the name 公章", name, s, err)
		}
	}
}

// An issuer name matches if only its string type differs.
func TestMessageIssuerReencoded(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	der := ofdtest.Value{Form: ofdtest.FormMessage, Signer: a.Signer, WithAttributes: true}.Make(t, []byte("data"))
	at := bytes.LastIndex(der, a.Signer.Certificate.RawIssuer)
	end := at + len(a.Signer.Certificate.RawIssuer)
	der[at+bytes.LastIndexByte(der[at:end], 0x13)] = 0x0c // its last PrintableString becomes a UTF8String
	m, err := eseal.ParseMessage(der)
	if err != nil {
		t.Fatal(err)
	}

	if !m.IsSigner(a.Signer.Certificate) {
		t.Error("IsSigner(the signer) = false, want true")
	}

	if m.IsSigner(a.Maker.Certificate) {
		t.Error("IsSigner(the seal's maker) = true, want false")
	}

	der[end-1]++
	m, err = eseal.ParseMessage(der)
	if err != nil {
		t.Fatal(err)
	}

	if m.IsSigner(a.Signer.Certificate) {
		t.Error("IsSigner() with a different issuer name = true, want false")
	}
}

// verifySignature checks the signature of v, without comparing any digest with data.
func verifySignature(v *eseal.Value, signer *certs.Certificate, data []byte) error {
	signed := v.SignedData(eseal.NewContent(nil, data), signer)
	return signed.Verify(signer)
}
