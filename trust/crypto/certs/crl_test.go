package certs_test

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/emmansun/gmsm/smx509"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// A crlDraft is a hand-built CRL, which may be malformed.
type crlDraft struct {
	version         []byte // whole element; nil leaves it out
	algorithm       []byte
	outerAlgorithm  []byte // the unsigned one, if it is to differ
	issuer          []byte
	times           [][]byte
	entries         [][]byte // nil: no revokedCertificates
	extensions      [][]byte // nil: none
	afterExtensions []byte   // inside tbsCertList, at its end
	afterSignature  []byte   // inside the CRL, after the signature
}

var (
	thisUpdate = utcTime("260601000000Z")
	nextUpdate = utcTime("260701000000Z")
	crlNumber7 = ext(idCRLNumber, element(tagInteger, []byte{7}))
)

// The last arcs of the OIDs of extensions, which all start with 2.5.29.
const (
	idCRLNumber         = 20
	idReasonCode        = 21
	idHoldInstruction   = 23
	idInvalidityDate    = 24
	idDeltaCRL          = 27
	idIssuingPoint      = 28
	idCertificateIssuer = 29
	idAuthorityKeyID    = 35
	idFreshestCRL       = 46
	idUnknown           = 99
)

// The reason codes of RFC 5280, section 5.3.1.
const (
	reasonKeyCompromise = 1
	reasonCessation     = 5
	reasonHold          = 6
	reasonUnassigned    = 7
	reasonRemoveFromCRL = 8
)

func ext(id int, value []byte) []byte {
	return sequence(oid(2, 5, 29, id), element(tagOctetString, value))
}

func criticalExt(id int, value []byte) []byte {
	return sequence(oid(2, 5, 29, id), []byte{1, 1, 0xff}, element(tagOctetString, value))
}

func reasonExt(reason byte) []byte { return ext(idReasonCode, []byte{10, 1, reason}) }

func invalidityDateExt(at string) []byte {
	return ext(idInvalidityDate, element(tagGeneralizedTime, []byte(at)))
}

func keyIDExt(ca authority) []byte {
	return ext(idAuthorityKeyID, sequence(element(0x80, ca.SubjectKeyID)))
}

func crlEntry(serial []byte, revoked string, extensions ...[]byte) []byte {
	parts := [][]byte{element(tagInteger, serial), utcTime(revoked)}
	if len(extensions) > 0 {
		parts = append(parts, sequence(extensions...))
	}

	return sequence(parts...)
}

func newCRLDraft(ca authority) crlDraft {
	return crlDraft{
		version:    element(tagInteger, []byte{1}),
		algorithm:  sm2WithSM3,
		issuer:     ca.RawSubject,
		times:      [][]byte{thisUpdate, nextUpdate},
		extensions: [][]byte{keyIDExt(ca), crlNumber7},
	}
}

func (c crlDraft) sign(t testing.TB, key *sm2sig.PrivateKey) []byte {
	t.Helper()
	content := [][]byte{c.version, c.algorithm, c.issuer, slices.Concat(c.times...)}
	if c.entries != nil {
		content = append(content, sequence(c.entries...))
	}

	if c.extensions != nil {
		content = append(content, element(0xa0, sequence(c.extensions...)))
	}

	tbs := sequence(append(content, c.afterExtensions)...)
	signature, err := key.Sign(tbs)
	if err != nil {
		t.Fatal(err)
	}

	outer := c.outerAlgorithm
	if outer == nil {
		outer = c.algorithm
	}

	return sequence(tbs, outer, element(tagBitString, append([]byte{0}, signature...)), c.afterSignature)
}

func newCRLIssuer(t testing.TB) authority { return newRoot(t, caTemplate("CRL CA", anyPathLen)) }

func date(text string) trust.Time {
	at, err := trust.ParseTime(text + "T00:00:00Z")
	if err != nil {
		panic(err)
	}

	return at
}

// Each case changes an empty CRL that is valid for June 2026 and has two extensions: the authority
// key identifier and the CRL number 7. Harmless deviations parse and are reported as defects.
func TestParseCRL(t *testing.T) {
	ca := newCRLIssuer(t)
	for _, c := range []struct {
		name        string
		change      func(c *crlDraft)
		wantEntries []certs.RevokedEntry
		wantNumber  string
		wantDefects []string
	}{
		{name: "empty", change: func(*crlDraft) {}, wantNumber: "7"},
		{
			name:        "empty list written out",
			change:      func(c *crlDraft) { c.entries = [][]byte{} },
			wantNumber:  "7",
			wantDefects: []string{"present but empty"},
		},
		{
			name: "reasons and dates",
			change: func(c *crlDraft) {
				c.entries = [][]byte{
					crlEntry([]byte{5}, "260501000000Z"),
					crlEntry([]byte{0, 0x80}, "260502000000Z", reasonExt(reasonHold)),
					crlEntry([]byte{6}, "260503000000Z",
						reasonExt(reasonKeyCompromise), invalidityDateExt("20260401000000Z"),
						ext(idHoldInstruction, oid(1, 2, 3))),
				}
			},
			wantEntries: []certs.RevokedEntry{
				{SerialDER: []byte{2, 1, 5}, RevokedAt: date("2026-05-01")},
				{SerialDER: []byte{2, 2, 0, 0x80}, RevokedAt: date("2026-05-02"), Reason: certs.CertificateHold},
				{
					SerialDER:      []byte{2, 1, 6},
					RevokedAt:      date("2026-05-03"),
					Reason:         certs.KeyCompromise,
					InvalidityDate: date("2026-04-01"),
				},
			},
			wantNumber: "7",
		},
		{
			name:        "a serial number that is too long meets its certificate all the same",
			change:      func(c *crlDraft) { c.entries = [][]byte{crlEntry([]byte{0, 0, 5}, "260501000000Z")} },
			wantEntries: []certs.RevokedEntry{{SerialDER: []byte{2, 1, 5}, RevokedAt: date("2026-05-01")}},
			wantNumber:  "7",
			wantDefects: []string{"1 entries: serial number is not in its shortest form"},
		},
		{
			name: "negative and zero",
			change: func(c *crlDraft) {
				c.entries = [][]byte{crlEntry([]byte{0xfb}, "260501000000Z"), crlEntry([]byte{0}, "260501000000Z")}
			},
			wantEntries: []certs.RevokedEntry{
				{SerialDER: []byte{2, 1, 0xfb}, RevokedAt: date("2026-05-01")},
				{SerialDER: []byte{2, 1, 0}, RevokedAt: date("2026-05-01")},
			},
			wantNumber:  "7",
			wantDefects: []string{"2 entries: serial number is negative or zero"},
		},
		{
			name: "a reason that is none",
			change: func(c *crlDraft) {
				c.entries = [][]byte{crlEntry([]byte{5}, "260501000000Z", reasonExt(reasonUnassigned))}
			},
			wantEntries: []certs.RevokedEntry{{SerialDER: []byte{2, 1, 5}, RevokedAt: date("2026-05-01")}},
			wantNumber:  "7",
			wantDefects: []string{"1 entries: unknown reason code"},
		},
		{
			name: "removeFromCRL, a date to come",
			change: func(c *crlDraft) {
				c.entries = [][]byte{crlEntry([]byte{5}, "260602000000Z", reasonExt(reasonRemoveFromCRL))}
			},
			wantEntries: []certs.RevokedEntry{{
				SerialDER: []byte{2, 1, 5},
				RevokedAt: date("2026-06-02"),
				Reason:    certs.RemoveFromCRL,
			}},
			wantNumber: "7",
			wantDefects: []string{
				"1 entries: removeFromCRL in a complete CRL",
				"1 entries: revocation date after thisUpdate",
			},
		},
		{
			name: "a serial number twice: the worst counts, once",
			change: func(c *crlDraft) {
				c.entries = [][]byte{
					crlEntry([]byte{5}, "260501000000Z", reasonExt(reasonCessation)),
					crlEntry([]byte{6}, "260501000000Z"),
					crlEntry([]byte{5}, "260502000000Z",
						reasonExt(reasonKeyCompromise), invalidityDateExt("20260401000000Z")),
					crlEntry([]byte{5}, "260503000000Z", reasonExt(reasonHold)),
				}
			},
			wantEntries: []certs.RevokedEntry{
				{
					SerialDER:      []byte{2, 1, 5},
					RevokedAt:      date("2026-05-01"),
					Reason:         certs.KeyCompromise,
					InvalidityDate: date("2026-04-01"),
				},
				{SerialDER: []byte{2, 1, 6}, RevokedAt: date("2026-05-01")},
			},
			wantNumber:  "7",
			wantDefects: []string{"1 serial numbers appear twice"},
		},
		{
			name:        "no number, no key identifier",
			change:      func(c *crlDraft) { c.extensions = nil },
			wantDefects: []string{"no CRL number", "no authority key identifier"},
		},
		{
			name: "version 1",
			change: func(c *crlDraft) {
				c.version = nil
				c.extensions = nil
			},
			wantDefects: []string{"version 1", "no CRL number", "no authority key identifier"},
		},
		{
			name: "freshest CRL, and one that nobody knows",
			change: func(c *crlDraft) {
				c.extensions = append(c.extensions, ext(idFreshestCRL, sequence()), ext(idUnknown, nil))
			},
			wantNumber: "7",
		},
		{
			name: "removeFromCRL in a delta",
			change: func(c *crlDraft) {
				c.extensions = append(c.extensions, criticalExt(idDeltaCRL, element(tagInteger, []byte{6})))
				c.entries = [][]byte{crlEntry([]byte{5}, "260501000000Z", reasonExt(reasonRemoveFromCRL))}
			},
			wantEntries: []certs.RevokedEntry{{
				SerialDER: []byte{2, 1, 5},
				RevokedAt: date("2026-05-01"),
				Reason:    certs.RemoveFromCRL,
			}},
			wantNumber: "7",
		},
		{
			name: "the largest number",
			change: func(c *crlDraft) {
				largest := append([]byte{0x7f}, bytes.Repeat([]byte{0xff}, 19)...)
				c.extensions[1] = ext(idCRLNumber, element(tagInteger, largest))
			},
			wantNumber: "730750818665451459101842416358141509827966271487",
		},
	} {
		draft := newCRLDraft(ca)
		c.change(&draft)
		got, err := certs.ParseCRL(draft.sign(t, ca.key))
		if err != nil {
			t.Errorf("%s: ParseCRL = %v, want no error", c.name, err)
			continue
		}

		if err := got.CheckSignatureFrom(ca.Certificate); err != nil {
			t.Errorf("%s: CheckSignatureFrom = %v, want nil", c.name, err)
		}

		if got.Number != c.wantNumber {
			t.Errorf("%s: Number = %v, want %v", c.name, got.Number, c.wantNumber)
		}

		if got.EntryCount != len(c.wantEntries) {
			t.Errorf("%s: EntryCount = %v, want %v", c.name, got.EntryCount, len(c.wantEntries))
		}

		if got.ThisUpdate != date("2026-06-01") {
			t.Errorf("%s: ThisUpdate = %v, want %v", c.name, got.ThisUpdate, date("2026-06-01"))
		}

		if got.NextUpdate != date("2026-07-01") {
			t.Errorf("%s: NextUpdate = %v, want %v", c.name, got.NextUpdate, date("2026-07-01"))
		}

		if !bytes.Equal(got.RawIssuer, ca.RawSubject) {
			t.Errorf("%s: RawIssuer = %x, want %x", c.name, got.RawIssuer, ca.RawSubject)
		}

		if entries := slices.Collect(got.Entries()); !slices.EqualFunc(entries, c.wantEntries, isSameEntry) {
			t.Errorf("%s: entries %+v, want %+v", c.name, entries, c.wantEntries)
		}

		if len(got.Defects) != len(c.wantDefects) {
			t.Errorf("%s: defects %q, want %q", c.name, got.Defects, c.wantDefects)
			continue
		}

		for i, d := range c.wantDefects {
			if !strings.Contains(got.Defects[i], d) {
				t.Errorf("%s: defect %q, want %q in it", c.name, got.Defects[i], d)
			}
		}
	}
}

func isSameEntry(a, b certs.RevokedEntry) bool {
	return bytes.Equal(a.SerialDER, b.SerialDER) &&
		a.RevokedAt == b.RevokedAt &&
		a.Reason == b.Reason &&
		a.InvalidityDate == b.InvalidityDate
}

// Each case spoils a valid, empty CRL whose two extensions are the authority key identifier and the
// CRL number.
func TestParseCRLRejects(t *testing.T) {
	ca := newCRLIssuer(t)
	entry := crlEntry([]byte{5}, "260501000000Z")
	withExtension := func(e []byte) func(*crlDraft) {
		return func(c *crlDraft) { c.extensions = append(c.extensions, e) }
	}

	withEntry := func(e ...[]byte) func(*crlDraft) { return func(c *crlDraft) { c.entries = e } }
	for _, c := range []struct {
		name   string
		change func(c *crlDraft)
		want   string
	}{
		{"extensions in version 1", func(c *crlDraft) { c.version = nil }, "a version 1 CRL cannot have extensions"},
		{"version 3", func(c *crlDraft) { c.version = element(tagInteger, []byte{2}) }, "malformed version"},
		{"no issuer", func(c *crlDraft) { c.issuer = sequence() }, "issuer's name is empty"},
		{"no next update", func(c *crlDraft) { c.times = c.times[:1] }, "missing nextUpdate"},
		{"times in the other order", func(c *crlDraft) { slices.Reverse(c.times) }, "is not after thisUpdate"},
		{"equal times", func(c *crlDraft) { c.times = [][]byte{thisUpdate, thisUpdate} }, "is not after thisUpdate"},
		{"before 1970", func(c *crlDraft) { c.times[0] = utcTime("690101000000Z") }, "not after 1970"},
		{"indirect", withExtension(criticalExt(idIssuingPoint, sequence([]byte{0x84, 1, 0xff}))), "indirect CRLs"},
		{
			"indirect with a name",
			withExtension(criticalExt(
				idIssuingPoint,
				sequence(element(0xa0, element(0xa0, element(0x86, []byte("http://a")))), []byte{0x84, 1, 0xff}),
			)),
			"indirect CRLs",
		},
		{
			"attribute certificates",
			withExtension(criticalExt(idIssuingPoint, sequence([]byte{0x85, 1, 0xff}))),
			"attribute certificates",
		},
		{
			"a part with more",
			withExtension(criticalExt(idIssuingPoint, sequence([]byte{0x86, 1, 0xff}))),
			"malformed issuingDistributionPoint",
		},
		{
			"a part out of order",
			withExtension(criticalExt(idIssuingPoint, sequence([]byte{0x82, 1, 0xff}, []byte{0x81, 1, 0xff}))),
			"malformed issuingDistributionPoint",
		},
		{
			"malformed part",
			withExtension(criticalExt(idIssuingPoint, asn1Null())),
			"malformed issuingDistributionPoint",
		},
		{
			"unknown critical extension",
			withExtension(criticalExt(idUnknown, nil)),
			"unsupported critical extension 2.5.29.99",
		},
		{"number twice", withExtension(crlNumber7), "2.5.29.20 appears twice"},
		{
			"negative number",
			func(c *crlDraft) { c.extensions[1] = ext(idCRLNumber, element(tagInteger, []byte{0x80})) },
			"malformed CRL number",
		},
		{"number of 21 bytes", func(c *crlDraft) {
			c.extensions[1] = ext(idCRLNumber, element(tagInteger, append([]byte{1}, make([]byte, 20)...)))
		}, "malformed CRL number"},
		{
			"an entry of another issuer",
			withEntry(crlEntry([]byte{5}, "260501000000Z", criticalExt(idCertificateIssuer, sequence()))),
			"certificateIssuer, which only an indirect CRL has",
		},
		{
			"critical extension of an entry",
			withEntry(entry, crlEntry([]byte{6}, "260501000000Z", criticalExt(idHoldInstruction, oid(1, 2)))),
			"entry 1: reading extension 2.5.29.23: unsupported critical extension",
		},
		{
			"reason in words",
			withEntry(crlEntry([]byte{5}, "260501000000Z", ext(idReasonCode, element(tagUTF8String, []byte("hold"))))),
			"malformed reasonCode",
		},
		{
			"reason twice",
			withEntry(crlEntry([]byte{5}, "260501000000Z",
				reasonExt(reasonKeyCompromise), reasonExt(reasonHold))),
			"appears twice",
		},
		{
			"malformed invalidity date",
			withEntry(crlEntry([]byte{5}, "260501000000Z", invalidityDateExt("2026"))),
			"malformed invalidityDate",
		},
		{"1001 serial numbers twice", func(c *crlDraft) {
			for i := range 2002 {
				c.entries = append(c.entries, crlEntry([]byte{1, byte(i / 2 >> 8), byte(i / 2)}, "260501000000Z"))
			}
		}, "1001 serial numbers appear twice"},
		{
			"a serial number of 65 bytes",
			withEntry(crlEntry(bytes.Repeat([]byte{1}, 65), "260501000000Z")),
			"serial number has 65 bytes",
		},
		{
			"an entry without date",
			withEntry(sequence(element(tagInteger, []byte{5}))),
			"entry 0: reading revocationDate",
		},
		{
			"bytes after an entry's extensions",
			withEntry(sequence(element(tagInteger, []byte{5}), utcTime("260501000000Z"), sequence(), asn1Null())),
			"entry 0: malformed extensions",
		},
		{
			"bytes after the extensions",
			func(c *crlDraft) { c.afterExtensions = asn1Null() },
			"malformed extensions, or bytes after them",
		},
		{
			"bytes after the signature",
			func(c *crlDraft) { c.afterSignature = asn1Null() },
			"malformed signatureValue",
		},
		{
			"two algorithms",
			func(c *crlDraft) { c.outerAlgorithm = sequence(oid(1, 2, 840, 10045, 4, 3, 2)) },
			"signature algorithms do not match",
		},
	} {
		draft := newCRLDraft(ca)
		c.change(&draft)
		_, err := certs.ParseCRL(draft.sign(t, ca.key))
		assertRefused(t, c.name, err, trust.Malformed, c.want)
	}
}

// A large CA splits its CRL into partitions, each identified by an issuingDistributionPoint
// extension. Such a CRL parses and verifies, and RawPartition is the value of that extension.
func TestParseCRLPart(t *testing.T) {
	ca := newCRLIssuer(t)
	point := element(0xa0, element(0xa0, element(0x86, []byte("ldap://ca.example/cn=crl17"))))
	for name, part := range map[string][]byte{
		"a distribution point": sequence(point),
		"for users only":       sequence([]byte{0x81, 1, 0xff}),
		"for CAs only":         sequence([]byte{0x82, 1, 0xff}),
		"of some reasons":      sequence(point, []byte{0x83, 2, 7, 0x80}),
		"false written out":    sequence(point, []byte{0x81, 1, 0}, []byte{0x84, 1, 0}),
	} {
		draft := newCRLDraft(ca)
		draft.extensions = append(draft.extensions, criticalExt(idIssuingPoint, part))
		crl, err := certs.ParseCRL(draft.sign(t, ca.key))
		if err != nil {
			t.Errorf("%s: ParseCRL() = %v, want nil", name, err)
			continue
		}

		if !bytes.Equal(crl.RawPartition, part) {
			t.Errorf("%s: RawPartition = %x, want %x", name, crl.RawPartition, part)
		}

		if got := crl.CheckSignatureFrom(ca.Certificate); got != nil {
			t.Errorf("%s: CheckSignatureFrom() = %v, want nil", name, got)
		}
	}
}

func assertRefused(t *testing.T, name string, err error, code trust.RefusalCode, detail string) {
	t.Helper()
	r, ok := trust.AsRefusal(err)
	if !ok {
		t.Errorf("%s: error = %v, want the refusal %s", name, err, code)
		return
	}

	if r.Code != code {
		t.Errorf("%s: refusal code = %s, want %s", name, r.Code, code)
	}

	if !strings.Contains(r.Detail, detail) {
		t.Errorf("%s: refusal detail = %q, want it to contain %q", name, r.Detail, detail)
	}
}

// TestCRLBytes covers corrupt DER and PEM framing.
func TestCRLBytes(t *testing.T) {
	ca := newCRLIssuer(t)
	draft := newCRLDraft(ca)
	draft.entries = [][]byte{crlEntry([]byte{5}, "260501000000Z")}
	whole := draft.sign(t, ca.key)
	for _, c := range []struct {
		name string
		der  []byte
		code trust.RefusalCode
		want string
	}{
		{"nothing", nil, trust.Malformed, "expected a SEQUENCE"},
		{"text", []byte("hello"), trust.Malformed, "expected a SEQUENCE"},
		{"cut off", whole[:len(whole)-1], trust.Malformed, "truncated"},
		{
			"ten million entries announced",
			slices.Concat([]byte{0x30, 0x84, 0x17, 0xd7, 0x84, 0x00}, whole[4:]),
			trust.Malformed,
			"declares 400000000 bytes",
		},
		{
			"indefinite length",
			slices.Concat([]byte{0x30, 0x80}, whole[4:], []byte{0, 0}),
			trust.Malformed,
			"expected a SEQUENCE of definite length",
		},
		{
			"a length of five bytes",
			slices.Concat([]byte{0x30, 0x85, 0, 0, 0, 0, 1}, whole),
			trust.Malformed,
			"expected a SEQUENCE of definite length",
		},
		{"a byte behind it", append(slices.Clone(whole), 0), trust.Malformed, "1 bytes after the end"},
		{"too large", make([]byte, certs.MaxCRLSize+1), trust.TooLarge, "must be at most"},
	} {
		_, err := certs.ParseCRL(c.der)
		assertRefused(t, c.name, err, c.code, c.want)
	}

	for i := range whole {
		if _, err := certs.ParseCRL(whole[:i]); err == nil {
			t.Fatalf("ParseCRL of the first %d bytes of %d: no error", i, len(whole))
		}

		bad := slices.Clone(whole)
		bad[i] ^= 0x10
		if c, err := certs.ParseCRL(bad); err == nil && c.CheckSignatureFrom(ca.Certificate) == nil {
			t.Fatalf("byte %d changed: the CRL is taken", i)
		}
	}

	block := pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: whole})
	for _, c := range []struct {
		name string
		in   []byte
		want string
	}{
		{"whole", block, ""},
		{"DER", whole, ""},
		{"text around it", slices.Concat([]byte("Certificate Revocation List (CRL):\n"), block, []byte("end")), ""},
		{"base64", []byte(base64.StdEncoding.EncodeToString(whole)), ""},
		{"a mark of byte order", slices.Concat([]byte("\xef\xbb\xbf"), block), ""},
		{"cut off", block[:len(block)-20], "incomplete"},
		{"cut off before another", slices.Concat(block[:len(block)-20], []byte("\n"), block), "incomplete"},
		{"a certificate", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: whole}), "expected X509 CRL"},
		{"two", slices.Concat(block, block), "unexpected second PEM block"},
	} {
		der, err := certs.CRLFromFile(c.in)
		if c.want != "" {
			assertRefused(t, "PEM: "+c.name, err, trust.Malformed, c.want)
		} else if err != nil || !bytes.Equal(der, whole) {
			t.Errorf("PEM: %s: CRLFromFile = %d bytes, %v, want %d", c.name, len(der), err, len(whole))
		}
	}
}

// A CRL verifies only under a certificate that has its issuer's name and key and may sign CRLs. Its
// content digest does not depend on the signature.
func TestCRLSigner(t *testing.T) {
	ca := newCRLIssuer(t)
	other := newCRLIssuer(t)
	plain := newCertDraft(ca, ca.key)
	plain.subject = ca.RawSubject
	plain.extensions = []extension{basicConstraintsCA, keyUsage(certs.KeyCertSign)}
	noCRLSign := mustParse(t, plain.sign(t, ca.key))
	plain.extensions = []extension{keyUsage(certs.CRLSign)}
	listsOnly := mustParse(t, plain.sign(t, ca.key))
	plain.extensions = nil
	noCA := mustParse(t, plain.sign(t, ca.key))
	plain.extensions = []extension{basicConstraintsCA}
	noUsage := mustParse(t, plain.sign(t, ca.key))
	plain.extensions = []extension{basicConstraintsCA, {"1.2.3.4", isCritical, nil}}
	critical := mustParse(t, plain.sign(t, ca.key))
	crl, err := certs.ParseCRL(newCRLDraft(ca).sign(t, ca.key))
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		name string
		ca   *certs.Certificate
		want error
	}{
		{"the CA", ca.Certificate, nil},
		{"without key usage", noUsage, nil},
		{"a namesake", other.Certificate, certs.ErrSignature},
		{"no cRLSign", noCRLSign, certs.ErrNotCRLSigner},
		{"no CA", noCA, certs.ErrNotCRLSigner},
		{"no CA, for lists alone", listsOnly, nil},
		{"critical extension", critical, certs.ErrCriticalExtension},
		{"another name", newRoot(t, caTemplate("Another", anyPathLen)).Certificate, certs.ErrIssuerName},
	} {
		if err := crl.CheckSignatureFrom(c.ca); !errors.Is(err, c.want) {
			t.Errorf("%s: CheckSignatureFrom = %v, want %v", c.name, err, c.want)
		}
	}

	again, err := certs.ParseCRL(newCRLDraft(ca).sign(t, ca.key))
	if err != nil {
		t.Fatal(err)
	}

	if again.ContentDigest() != crl.ContentDigest() {
		t.Errorf("ContentDigest() after signing again = %v, want %v", again.ContentDigest(), crl.ContentDigest())
	}

	if bytes.Equal(again.Raw, crl.Raw) {
		t.Error("signing again gives the same bytes, want a different signature")
	}
}

// newRevokedEntries returns n entries with serial numbers of 16 bytes, every third with a reason.
func newRevokedEntries(n int) []certs.RevokedEntry {
	entries := make([]certs.RevokedEntry, n)
	for i := range entries {
		serial := fmt.Appendf([]byte{2, 16}, "%016d", (i*7919)%n)
		entries[i] = certs.RevokedEntry{SerialDER: serial, RevokedAt: date("2026-05-01") + trust.Time(i)}
		if i%3 == 0 {
			entries[i].Reason = certs.Superseded
		}
	}

	return entries
}

func BenchmarkParseCRL(b *testing.B) {
	ca := newCRLIssuer(b)
	der, err := certs.MakeCRL(
		certs.CRLTemplate{
			Number:     big.NewInt(1),
			ThisUpdate: date("2026-06-01"),
			NextUpdate: date("2026-07-01"),
			Entries:    newRevokedEntries(100_000),
		},
		ca.Certificate,
		ca.key,
	)
	if err != nil {
		b.Fatal(err)
	}

	b.Run("here", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := certs.ParseCRL(der); err != nil {
				b.Fatal(err)
			}
		}
	})

	b.Run("gmsm", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := smx509.ParseRevocationList(der); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// ParseCRL returns a refusal, or a CRL whose times are in order and whose EntryCount matches
// Entries.
func FuzzParseCRL(f *testing.F) {
	ca := newCRLIssuer(f)
	draft := newCRLDraft(ca)
	f.Add(draft.sign(f, ca.key))
	draft.entries = [][]byte{
		crlEntry([]byte{0, 0x80}, "260502000000Z", reasonExt(reasonHold)),
		crlEntry([]byte{6}, "260503000000Z", invalidityDateExt("20260401000000Z")),
	}
	f.Add(draft.sign(f, ca.key))
	draft.entries = append(draft.entries, draft.entries...)
	f.Add(draft.sign(f, ca.key))
	f.Fuzz(func(t *testing.T, der []byte) {
		c, err := certs.ParseCRL(der)
		if err != nil {
			if _, ok := trust.AsRefusal(err); !ok {
				t.Errorf("ParseCRL = %v, want a refusal", err)
			}

			return
		}

		seen := map[string]bool{}
		for e := range c.Entries() {
			seen[string(e.SerialDER)] = true
		}

		if len(seen) != c.EntryCount {
			t.Errorf("%d different serial numbers, want %d", len(seen), c.EntryCount)
		}

		if c.NextUpdate <= c.ThisUpdate || len(c.Raw) != len(der) {
			t.Errorf("%s to %s, %d bytes of %d", c.ThisUpdate, c.NextUpdate, len(c.Raw), len(der))
		}
	})
}
