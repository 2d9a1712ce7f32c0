package certs_test

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Changing any byte of a certificate breaks parsing or its signature.
func TestEveryByteIsSignedOrRead(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	leaf := root.issue(t, leafTemplate("Leaf"))
	for i := range leaf.Raw {
		for _, mask := range []byte{0x01, 0x20, 0x80, 0xff} {
			changed := bytes.Clone(leaf.Raw)
			changed[i] ^= mask
			if c, err := certs.Parse(changed); err == nil && c.CheckSignatureFrom(root.Certificate) == nil {
				t.Errorf("byte %d of %d changed by %#02x: still signed by the root", i, len(changed), mask)
			}
		}
	}

	for cut := range leaf.Raw {
		if _, err := certs.Parse(leaf.Raw[:cut]); err == nil {
			t.Errorf("the first %d of %d bytes parse", cut, len(leaf.Raw))
		}
	}
}

func TestParseKeepsItsOwnBytes(t *testing.T) {
	der := bytes.Clone(newRoot(t, caTemplate("Root", anyPathLen)).Raw)
	c := mustParse(t, der)
	clear(der)
	if err := c.CheckSignatureFrom(c); err != nil {
		t.Errorf("a certificate changes with the buffer it was parsed from: %v", err)
	}
}

// Each change makes an otherwise valid, signed certificate unparsable. Versions are as encoded, so
// 3 means v4; -1 omits the field.
func TestParseRejects(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	key := newKey(t)
	for name, change := range map[string]func(*certDraft){
		"v4": func(c *certDraft) { c.version = 3 },
		"extensions in v1": func(c *certDraft) {
			c.version = -1
			c.extensions = []extension{basicConstraintsCA}
		},
		"empty serial":            func(c *certDraft) { c.serial = nil },
		"serial of 65 bytes":      func(c *certDraft) { c.serial = bytes.Repeat([]byte{1}, 65) },
		"other algorithm outside": func(c *certDraft) { c.outerAlgorithm = sequence(oid(1, 2, 840, 10045, 4, 3, 2)) },
		"other parameters outside": func(c *certDraft) {
			c.outerAlgorithm = sequence(oid(1, 2, 156, 10197, 1, 501), []byte{5, 1, 0})
		},
		"bytes at the end of what is signed": func(c *certDraft) { c.afterTBS = asn1Null() },
		"bytes after the signature":          func(c *certDraft) { c.afterSignature = asn1Null() },
		"date that does not exist": func(c *certDraft) {
			c.validity = sequence(utcTime("260230000000Z"), utcTime("270101000000Z"))
		},
		"time as text": func(c *certDraft) {
			c.validity = sequence(element(tagUTF8String, []byte("260101000000Z")), utcTime("270101000000Z"))
		},
		"three times": func(c *certDraft) {
			c.validity = sequence(utcTime("260101000000Z"), utcTime("270101000000Z"), utcTime("270101000000Z"))
		},
		"basicConstraints twice": func(c *certDraft) {
			c.extensions = []extension{basicConstraintsCA, basicConstraintsCA}
		},
		"keyUsage twice": func(c *certDraft) {
			c.extensions = []extension{keyUsage(1), keyUsage(certs.KeyCertSign)}
		},
		"cA neither true nor false": func(c *certDraft) {
			c.extensions = []extension{{oidBasicConstraints, isCritical, sequence([]byte{1, 1, 1})}}
		},
		"negative path length": func(c *certDraft) {
			c.extensions = []extension{
				{oidBasicConstraints, isCritical, sequence([]byte{1, 1, 0xff}, []byte{2, 1, 0xff})},
			}
		},
		"keyUsage that is not a BIT STRING": func(c *certDraft) {
			c.extensions = []extension{{oidKeyUsage, isCritical, []byte{4, 2, 7, 0x80}}}
		},
		"bytes after keyUsage": func(c *certDraft) {
			c.extensions = []extension{{oidKeyUsage, isCritical, []byte{3, 2, 7, 0x80, 5, 0}}}
		},
		"too many extensions": func(c *certDraft) {
			for i := range 65 {
				c.extensions = append(c.extensions, extension{
					"1.2.3." + strings.Repeat("1", i/9+1) + string(rune('1'+i%9)),
					false,
					nil,
				})
			}
		},
	} {
		c := newCertDraft(root, key)
		change(&c)
		if parsed, err := certs.Parse(c.sign(t, root.key)); err == nil {
			t.Errorf("%s: parsed with defects %q, want an error", name, parsed.Defects)
		}
	}

	for name, der := range map[string][]byte{
		"nothing":         nil,
		"trailing byte":   append(bytes.Clone(root.Raw), 0),
		"two in a row":    append(bytes.Clone(root.Raw), root.Raw...),
		"too large":       make([]byte, certs.MaxSize+1),
		"another tag":     append([]byte{0x31}, root.Raw[1:]...),
		"no fixed length": append([]byte{0x30, 0x80}, root.Raw[4:]...),
	} {
		if _, err := certs.Parse(der); err == nil {
			t.Errorf("Parse of %s succeeded, want an error", name)
		}
	}
}

// Non-conforming certificates parse, report their defect and still verify.
func TestParseTolerates(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	key := newKey(t)
	badAddress := element(tagIA5String, []byte("\xce\xd2@x.cn"))
	badIA5 := sequence(element(tagSet, sequence(oid(1, 2, 840, 113549, 1, 9, 1), badAddress)))
	for name, c := range map[string]struct {
		change         func(*certDraft)
		wantDefect     string // "" for none
		wantCanSignErr error
		check          func(*certs.Certificate) bool
	}{
		"bad IA5String in the subject": {
			change:     func(c *certDraft) { c.subject = badIA5 },
			wantDefect: "non-conforming certificate",
			check: func(c *certs.Certificate) bool {
				return strings.HasSuffix(c.SubjectText, "@x.cn") && bytes.Equal(c.RawSubject, badIA5)
			},
		},
		"unreadable subject": {
			change:     func(c *certDraft) { c.subject = sequence([]byte{4, 1, 0}) },
			wantDefect: "unreadable subject name",
		},
		"empty relative name": {
			change: func(c *certDraft) { c.subject = sequence(element(tagSet, nil), commonName("X")[2:]) },
			check:  func(c *certs.Certificate) bool { return c.SubjectText == "CN=X" },
		},
		"bad alternative name": {
			change: func(c *certDraft) {
				c.extensions = []extension{{oidSubjectAltName, notCritical, []byte{1, 2, 3}}}
			},
			wantDefect: "non-conforming certificate",
		},
		"long serial with zeros": {
			change:     func(c *certDraft) { c.serial = []byte{0, 0, 0x85} },
			wantDefect: "not in its shortest form",
			check: func(c *certs.Certificate) bool {
				return c.SerialText == "85" && string(c.SerialDER) == "\x02\x02\x00\x85"
			},
		},
		"negative serial": {
			change:     func(c *certDraft) { c.serial = []byte{0xff, 0x85} },
			wantDefect: "negative",
			check:      func(c *certs.Certificate) bool { return string(c.SerialDER) == "\x02\x01\x85" },
		},
		"GeneralizedTime": {
			change: func(c *certDraft) {
				c.validity = sequence(
					element(tagGeneralizedTime, []byte("20260101000000Z")),
					element(tagGeneralizedTime, []byte("20990101000000Z")),
				)
			},
			check: func(c *certs.Certificate) bool { return c.NotAfter.String() == "2099-01-01T00:00:00Z" },
		},
		"v1": {
			change: func(c *certDraft) { c.version = -1 },
			check: func(c *certs.Certificate) bool {
				return !c.IsCA && !c.KeyUsagePresent
			},
		},
		"no key usage": {
			change: func(c *certDraft) {
				c.extensions = []extension{{oidSubjectKeyID, notCritical, element(tagOctetString, []byte("id"))}}
			},
		},
		"empty key usage": {
			change:         func(c *certDraft) { c.extensions = []extension{keyUsage(0)} },
			wantCanSignErr: certs.ErrKeyUsage,
		},
		"nonRepudiation": {
			change: func(c *certDraft) { c.extensions = []extension{keyUsage(certs.NonRepudiation)} },
		},
		"encryption only": {
			change: func(c *certDraft) {
				c.extensions = []extension{keyUsage(certs.KeyEncipherment | certs.DecipherOnly)}
			},
			wantCanSignErr: certs.ErrKeyUsage,
		},
		"all key usages": {
			change:     func(c *certDraft) { c.extensions = []extension{keyUsage(0x1ff)} },
			wantDefect: "mixed key usage",
		},
		"critical unknown": {
			change:         func(c *certDraft) { c.extensions = []extension{{"1.2.3.4", isCritical, nil}} },
			wantDefect:     "1.2.3.4",
			wantCanSignErr: certs.ErrCriticalExtension,
		},
		"critical name constraints": {
			change: func(c *certDraft) {
				c.extensions = []extension{{oidNameConstraints, isCritical, sequence()}}
			},
			wantDefect:     "2.5.29.30",
			wantCanSignErr: certs.ErrCriticalExtension,
		},
		"critical extended key usage": {
			change: func(c *certDraft) {
				c.extensions = []extension{{oidExtKeyUsage, isCritical, sequence(oid(1, 3, 6, 1, 5, 5, 7, 3, 2))}}
			},
			check: func(c *certs.Certificate) bool {
				return slices.Equal(c.ExtendedKeyUsage, []string{"1.3.6.1.5.5.7.3.2"})
			},
		},
		"malformed extended key usage": {
			change:         func(c *certDraft) { c.extensions = []extension{{oidExtKeyUsage, notCritical, []byte{1}}} },
			wantDefect:     "malformed extended",
			wantCanSignErr: certs.ErrExtendedUsage,
		},
		"key under the SM2 algorithm identifier": {
			change: func(c *certDraft) {
				c.spki = bytes.Replace(c.spki, oid(1, 2, 840, 10045, 2, 1), oid(1, 2, 156, 10197, 1, 301), 1)
				c.spki[1]++
				c.spki[3]++
			},
			wantDefect: "names the SM2 curve",
		},
		"key whose curve has the identifier of SM2 signatures": {
			change: func(c *certDraft) {
				c.spki = bytes.Replace(c.spki, oid(1, 2, 156, 10197, 1, 301), oid(1, 2, 156, 10197, 1, 301, 1), 1)
				c.spki[1]++
				c.spki[3]++
			},
			wantDefect: "names the SM2 signature",
		},
		"key under the SM2 algorithm identifier alone": {
			change: func(c *certDraft) {
				c.spki = sequence(sequence(oid(1, 2, 156, 10197, 1, 301)), c.spki[23:])
			},
			wantDefect: "names the SM2 curve",
		},
		"NULL in one of the two algorithms": {
			change:     func(c *certDraft) { c.outerAlgorithm = sequence(oid(1, 2, 156, 10197, 1, 501), asn1Null()) },
			wantDefect: "non-conforming",
		},
		"raw signature": {
			change:     func(c *certDraft) { c.encodeSignature = rawSignature },
			wantDefect: "signature is not in DER",
		},
		"signature with a zero in front of each integer": {
			change: func(c *certDraft) {
				c.encodeSignature = func(der []byte) []byte {
					rs := rawSignature(der)
					return sequence(
						element(tagInteger, append([]byte{0, 0}, rs[:32]...)),
						element(tagInteger, append([]byte{0}, rs[32:]...)),
					)
				}
			},
			wantDefect: "signature is not in DER",
		},
		"key on no curve": {
			change: func(c *certDraft) {
				c.spki = append(bytes.Clone(c.spki[:len(c.spki)-1]), c.spki[len(c.spki)-1]^1)
			},
			wantDefect:     "unusable public key",
			wantCanSignErr: certs.ErrKeyAlgorithm,
		},
		// The library rejects these two under some process settings, so we always reject them.
		"RSA with exponent 3": {
			change:         func(c *certDraft) { c.spki = rsaSPKI(2048, 3) },
			wantDefect:     "unusable public key: RSA exponent is 3",
			wantCanSignErr: certs.ErrKeyAlgorithm,
		},
		"RSA with an odd size": {
			change:         func(c *certDraft) { c.spki = rsaSPKI(2049, 65537) },
			wantDefect:     "odd number of bits",
			wantCanSignErr: certs.ErrKeyAlgorithm,
		},
		"RSA as large as the smallest": {change: func(c *certDraft) { c.spki = rsaSPKI(2048, 65537) }},
		"unknown kind of key": {
			change: func(c *certDraft) {
				c.spki = sequence(sequence(oid(1, 3, 101, 113)), element(tagBitString, []byte{0, 1, 2}))
			},
			wantDefect:     "unusable public key",
			wantCanSignErr: certs.ErrKeyAlgorithm,
		},
	} {
		draft := newCertDraft(root, key)
		c.change(&draft)
		got, err := certs.Parse(draft.sign(t, root.key))
		if err != nil {
			t.Errorf("%s: %v, want it read", name, err)
			continue
		}

		defects := got.Defects
		if err := got.CheckConformity(); err != nil && strings.HasPrefix(c.wantDefect, "non-conforming") {
			defects = append(defects, err.Error())
		}

		hasDefect := strings.Contains(strings.Join(defects, "; "), c.wantDefect)
		if !hasDefect || (c.wantDefect == "" && len(defects) > 0) {
			t.Errorf("%s: defects = %q, want %q", name, defects, c.wantDefect)
		}

		if err := got.CheckCanSign(certs.SignDocuments); !errors.Is(err, c.wantCanSignErr) {
			t.Errorf("%s: CheckCanSign = %v, want %v", name, err, c.wantCanSignErr)
		}

		if err := got.CheckSignatureFrom(root.Certificate); err != nil {
			t.Errorf("%s: CheckSignatureFrom(root) = %v", name, err)
		}

		path, err := findPath(got, noIntermediates, certsOf(root))
		if wantPath := !errors.Is(c.wantCanSignErr, certs.ErrCriticalExtension); wantPath != (err == nil) {
			t.Errorf("%s: FindPath = %d certificates, %v", name, len(path), err)
		}

		if c.check != nil && !c.check(got) {
			t.Errorf("%s: reads as %+v", name, got)
		}
	}
}

// rsaSPKI returns the SubjectPublicKeyInfo of a made-up RSA key.
func rsaSPKI(bits, exponent int) []byte {
	modulus := new(big.Int).SetBit(big.NewInt(1), bits-1, 1)
	spki, err := x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: modulus, E: exponent})
	if err != nil {
		panic(err)
	}

	return spki
}

// rawSignature returns a signature in DER as r ‖ s.
func rawSignature(der []byte) []byte {
	rs, _ := sm2sig.Normalize(der)
	return rs
}

// The organization code is read from several encodings. An invalid one gives no code and a defect.
func TestOrganizationCode(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	const code = "11310000MAFAKE0193"
	for name, c := range map[string]struct {
		value []byte
		want  string
	}{
		"PrintableString":   {element(tagPrintableString, []byte(code)), code},
		"UTF8String":        {element(tagUTF8String, []byte(code)), code},
		"IA5String":         {element(tagIA5String, []byte(code)), code},
		"bare":              {[]byte(code), code},
		"with hyphen":       {element(tagPrintableString, []byte("MAFAKE01-9")), "MAFAKE01-9"},
		"empty":             {nil, ""},
		"empty string":      {element(tagPrintableString, nil), ""},
		"bytes after it":    {append(element(tagPrintableString, []byte(code)), 'X'), ""},
		"other characters":  {element(tagUTF8String, []byte("机关")), ""},
		"too long":          {bytes.Repeat([]byte("1"), 65), ""},
		"in a wrong length": {append([]byte{tagPrintableString, 200}, code...), ""},
	} {
		draft := newCertDraft(root, root.key)
		draft.extensions = []extension{{oidOrganizationCode, notCritical, c.value}}
		got := mustParse(t, draft.sign(t, root.key))
		if got.OrganizationCode() != c.want || (c.want == "") != (len(got.Defects) > 0) {
			t.Errorf("%s: OrganizationCode() = %q with defects %q, want %q",
				name, got.OrganizationCode(), got.Defects, c.want)
		}
	}
}

func TestCheckSignatureFromRequiresCA(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	for name, c := range map[string]struct {
		extensions []extension
		want       error
	}{
		"cA, keyCertSign":    {[]extension{basicConstraintsCA, keyUsage(certs.KeyCertSign)}, nil},
		"cA, no keyUsage":    {[]extension{basicConstraintsCA}, nil},
		"cA, not critical":   {[]extension{{oidBasicConstraints, notCritical, basicConstraintsCA.value}}, nil},
		"no extensions":      {nil, certs.ErrNotCA},
		"cA absent":          {[]extension{{oidBasicConstraints, isCritical, sequence()}}, certs.ErrNotCA},
		"cA, only signs":     {[]extension{basicConstraintsCA, keyUsage(certs.DigitalSignature)}, certs.ErrNotCA},
		"cA, empty keyUsage": {[]extension{basicConstraintsCA, keyUsage(0)}, certs.ErrNotCA},
		"keyCertSign, no cA": {[]extension{keyUsage(certs.KeyCertSign)}, certs.ErrNotCA},
		"cA and unknown critical": {
			[]extension{basicConstraintsCA, {oidNameConstraints, isCritical, sequence()}},
			certs.ErrCriticalExtension,
		},
	} {
		key := newKey(t)
		draft := newCertDraft(root, key)
		draft.extensions = c.extensions
		issuer := authority{mustParse(t, draft.sign(t, root.key)), key}
		below := issuer.issueLeafUnchecked(t, "Below")
		if err := below.CheckSignatureFrom(issuer.Certificate); !errors.Is(err, c.want) {
			t.Errorf("%s: CheckSignatureFrom = %v, want %v", name, err, c.want)
		}

		if !below.VerifiesUnder(issuer.Certificate) {
			t.Errorf("%s: VerifiesUnder = false, want true", name)
		}
	}
}

func TestEmptyNamesDoNotChain(t *testing.T) {
	key := newKey(t)
	draft := newCertDraft(newRoot(t, caTemplate("Root", anyPathLen)), key)
	draft.issuer = sequence()
	draft.subject = sequence()
	draft.extensions = []extension{basicConstraintsCA}
	c := mustParse(t, draft.sign(t, key))
	if err := c.CheckSignatureFrom(c); !errors.Is(err, certs.ErrIssuerName) {
		t.Errorf("CheckSignatureFrom without names = %v, want ErrIssuerName", err)
	}
}

func TestSubjectTextIsBoundedAndEscaped(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	var parts [][]byte
	for range 50 {
		parts = append(
			parts,
			element(tagSet, sequence(oid(2, 5, 4, 11), element(tagUTF8String, []byte(strings.Repeat("字\n", 300))))),
		)
	}

	draft := newCertDraft(root, root.key)
	draft.subject = sequence(parts...)
	c := mustParse(t, draft.sign(t, root.key))
	if len(c.SubjectText) > 512 || strings.Contains(c.SubjectText, "\n") {
		t.Errorf("SubjectText has %d bytes: %.60q…, want at most 512 without line breaks",
			len(c.SubjectText), c.SubjectText)
	}

	draft.subject = sequence(element(
		tagSet,
		sequence(oid(2, 5, 4, 10), element(tagBMPString, []byte{0x6d, 0x4b, 0x8b, 0xd5, 0, ','})),
	))
	if c := mustParse(t, draft.sign(t, root.key)); c.SubjectText != `O=测试\,` {
		t.Errorf(`SubjectText of a BMPString = %q, want "O=测试\\,"`, c.SubjectText)
	}
}

func TestParsePEM(t *testing.T) {
	a := newRoot(t, caTemplate("A", anyPathLen))
	b := newRoot(t, caTemplate("B", anyPathLen))
	block := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}

	one := block("CERTIFICATE", a.Raw)
	two := block("CERTIFICATE", b.Raw)
	for name, file := range map[string]string{
		"one":       one,
		"with text": "subject=A\n" + one + "\nissuer=B\n",
		"CRLF":      strings.ReplaceAll(one, "\n", "\r\n"),
	} {
		all, err := certs.ParsePEM([]byte(file))
		if err != nil {
			t.Errorf("%s: ParsePEM() = %v, want nil", name, err)
			continue
		}

		if len(all) != 1 {
			t.Errorf("%s: number of certificates = %v, want 1", name, len(all))
			continue
		}

		if got := all[0].Digest(); got != a.Digest() {
			t.Errorf("%s: digest = %v, want %v", name, got, a.Digest())
		}
	}

	all, err := certs.ParsePEM([]byte(one + "text\n" + two))
	if err != nil {
		t.Fatal(err)
	}

	if len(all) != 2 {
		t.Fatalf("number of certificates = %v, want 2", len(all))
	}

	if got := all[1].Digest(); got != b.Digest() {
		t.Errorf("digest of the second certificate = %v, want %v", got, b.Digest())
	}

	for name, file := range map[string]string{
		"nothing":       "",
		"text":          "no certificate here",
		"key beside it": one + block("PRIVATE KEY", []byte{1, 2, 3}),
		"corrupt second": one + strings.Replace(two, "MII", "M!I", 1) +
			strings.Replace(two, "-----END", "----END", 1),
		"cut off":                 one + two[:len(two)/2],
		"corrupt between":         strings.Replace(one, "\n", "\n!", 2) + two,
		"content that is not DER": one + block("CERTIFICATE", []byte("hello")),
		"too large":               one + strings.Repeat(" ", certs.MaxPEMSize),
	} {
		if all, err := certs.ParsePEM([]byte(file)); err == nil {
			t.Errorf("ParsePEM of a file with %s = %d certificates, want an error", name, len(all))
		}
	}
}

// TestParseLengths covers non-DER and incorrect lengths.
func TestParseLengths(t *testing.T) {
	good := newRoot(t, caTemplate("Root", anyPathLen)).Raw
	content := good[4:] // a certificate has 256 bytes or more
	for name, der := range map[string][]byte{
		"indefinite":      append(append([]byte{0x30, 0x80}, content...), 0, 0),
		"not shortest":    append([]byte{0x30, 0x83, 0, good[2], good[3]}, content...),
		"five bytes":      append([]byte{0x30, 0x85, 0, 0, 0, good[2], good[3]}, content...),
		"beyond the end":  append([]byte{0x30, 0x84, 0x7f, 0xff, 0xff, 0xff}, content...),
		"beyond any file": append([]byte{0x30, 0x88, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, content...),
		"one too many":    append([]byte{0x30, 0x82, good[2], good[3] + 1}, content...),
		"one too few":     append([]byte{0x30, 0x82, good[2], good[3] - 1}, content...),
	} {
		if _, err := certs.Parse(der); err == nil {
			t.Errorf("Parse passed a certificate whose length is %s", name)
		}
	}
}

func FuzzParse(f *testing.F) {
	root := newRoot(f, caTemplate("Root", pathLenOne))
	f.Add(root.Raw)
	f.Add(root.issue(f, leafTemplate("测试")).Raw)
	f.Fuzz(func(t *testing.T, der []byte) {
		c, err := certs.Parse(der)
		if err != nil {
			return
		}

		if !bytes.Equal(c.Raw, der) {
			t.Fatalf("Raw = %x, want %x", c.Raw, der)
		}

		if c.PathLen < -1 {
			t.Fatalf("PathLen = %v, want at least -1", c.PathLen)
		}

		if len(c.SerialDER) < 3 {
			t.Fatalf("len(SerialDER) = %v, want at least 3", len(c.SerialDER))
		}

		if len(c.SubjectText) > 512 {
			t.Fatalf("len(SubjectText) = %v, want at most 512", len(c.SubjectText))
		}

		again, err := certs.Parse(c.Raw)
		if err != nil {
			t.Fatal(err)
		}

		if got := again.Digest(); got != c.Digest() {
			t.Fatalf("Digest() after parsing again = %v, want %v", got, c.Digest())
		}

		if got := again.KeyID(); got != c.KeyID() {
			t.Fatalf("KeyID() after parsing again = %v, want %v", got, c.KeyID())
		}

		_, _ = findPath(c, []*certs.Certificate{c}, []*certs.Certificate{root.Certificate})
		certs.AllInForce([]*certs.Certificate{c}, trust.Time(0))
		_ = c.CheckCanSign(certs.SignDocuments)
		c.Verify(certs.SM2, der, make([]byte, 64))
	})
}

func FuzzParsePEM(f *testing.F) {
	root := newRoot(f, caTemplate("Root", anyPathLen))
	f.Add(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Raw}))
	f.Fuzz(func(t *testing.T, data []byte) {
		if all, err := certs.ParsePEM(data); (err == nil) != (len(all) > 0) {
			t.Fatalf("ParsePEM = %d certificates, %v", len(all), err)
		}
	})
}

// Times are parsed by fixed rules that do not depend on package time.
func TestValidityForms(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	key := newKey(t)
	const (
		utc     = 23
		general = 24
	)
	for _, c := range []struct {
		tag        byte
		text, want string // "" if rejected
	}{
		{utc, "260101000000Z", "2026-01-01T00:00:00Z"},
		{utc, "500101000000Z", "1950-01-01T00:00:00Z"},
		{utc, "491231235959Z", "2049-12-31T23:59:59Z"},
		{utc, "2601010000Z", "2026-01-01T00:00:00Z"},
		{utc, "260101080000+0800", "2026-01-01T00:00:00Z"},
		{utc, "2512311600-0800", "2026-01-01T00:00:00Z"},
		{general, "20260101000000Z", "2026-01-01T00:00:00Z"},
		{general, "20260101080000+0800", "2026-01-01T00:00:00Z"},
		{utc, "", ""},
		{utc, "260101000000", ""},
		{utc, "26010100000Z", ""},
		{utc, "260101000000z", ""},
		{utc, "260101000000Z0", ""},
		{utc, "260101000000+0000", ""},
		{utc, "260101000000+080", ""},
		{utc, "260101000000 0800", ""},
		{utc, "260230000000Z", ""},
		{utc, "261301000000Z", ""},
		{utc, "260101240000Z", ""},
		{utc, "260101006000Z", ""},
		{utc, "260101000060Z", ""},
		{utc, "20260101000000Z", ""},
		{general, "202601010000Z", ""},
		{general, "20260101000000.5Z", ""},
		{general, "260101000000Z", ""},
		{general, "00000101000000Z", ""},
		{general, "99991231235959-0800", ""},
		{general, "20260101000000+2400", ""},
	} {
		draft := newCertDraft(root, key)
		draft.validity = sequence(element(c.tag, []byte(c.text)), element(general, []byte("20990101000000Z")))
		got, err := certs.Parse(draft.sign(t, root.key))
		if (err == nil) != (c.want != "") || (err == nil && got.NotBefore.String() != c.want) {
			t.Errorf("notBefore %q (tag %d) = %v, %v, want %q", c.text, c.tag, got, err, c.want)
		}
	}
}
