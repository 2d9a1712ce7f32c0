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

// A craftedCRL is a hand-built CRL, which may be malformed.
type craftedCRL struct {
	version    []byte // whole element; nil leaves it out
	algorithm  []byte
	outer      []byte // the unsigned one, if it is to differ
	issuer     []byte
	times      [][]byte
	entries    [][]byte // nil: no revokedCertificates
	extensions [][]byte // nil: none
	after      []byte   // inside tbsCertList, at its end
	outside    []byte   // inside the CRL, after the signature
}

var (
	thisUpdate = utcTime("260601000000Z")
	nextUpdate = utcTime("260701000000Z")
	number7    = ext(20, false, element(2, []byte{7}))
)

func ext(last int, critical bool, value []byte) []byte {
	parts := [][]byte{oid(2, 5, 29, last)}
	if critical {
		parts = append(parts, []byte{1, 1, 0xff})
	}

	return sequence(append(parts, element(4, value))...)
}

func keyIDExt(ca authority) []byte { return ext(35, false, sequence(element(0x80, ca.SubjectKeyID))) }

func entryOf(serial []byte, revoked string, extensions ...[]byte) []byte {
	parts := [][]byte{element(2, serial), utcTime(revoked)}
	if len(extensions) > 0 {
		parts = append(parts, sequence(extensions...))
	}

	return sequence(parts...)
}

func plainCRL(ca authority) craftedCRL {
	return craftedCRL{
		version:    element(2, []byte{1}),
		algorithm:  sm2WithSM3,
		issuer:     ca.RawSubject,
		times:      [][]byte{thisUpdate, nextUpdate},
		extensions: [][]byte{keyIDExt(ca), number7},
	}
}

func (c craftedCRL) sign(t testing.TB, key *sm2sig.PrivateKey) []byte {
	t.Helper()
	content := [][]byte{c.version, c.algorithm, c.issuer, slices.Concat(c.times...)}
	if c.entries != nil {
		content = append(content, sequence(c.entries...))
	}

	if c.extensions != nil {
		content = append(content, element(0xa0, sequence(c.extensions...)))
	}

	tbs := sequence(append(content, c.after)...)
	signature, err := key.Sign(tbs)
	if err != nil {
		t.Fatal(err)
	}

	outer := c.outer
	if outer == nil {
		outer = c.algorithm
	}

	return sequence(tbs, outer, element(3, append([]byte{0}, signature...)), c.outside)
}

func testCA(t testing.TB) authority { return newRoot(t, caTemplate("CRL CA", -1)) }

func date(text string) trust.Time {
	at, err := trust.ParseTime(text + "T00:00:00Z")
	if err != nil {
		panic(err)
	}

	return at
}

func TestParseCRL(t *testing.T) {
	ca := testCA(t)
	for _, c := range []struct {
		name    string
		change  func(c *craftedCRL)
		want    []certs.RevokedEntry
		number  string
		defects []string
	}{
		{"empty", func(*craftedCRL) {}, nil, "7", nil},
		{
			"empty list written out",
			func(c *craftedCRL) { c.entries = [][]byte{} },
			nil,
			"7",
			[]string{"present but empty"},
		},
		{"reasons and dates", func(c *craftedCRL) {
			c.entries = [][]byte{
				entryOf([]byte{5}, "260501000000Z"),
				entryOf([]byte{0, 0x80}, "260502000000Z", ext(21, false, []byte{10, 1, 6})),
				entryOf([]byte{6}, "260503000000Z",
					ext(21, false, []byte{10, 1, 1}), ext(24, false, element(24, []byte("20260401000000Z"))),
					ext(23, false, oid(1, 2, 3))),
			}
		}, []certs.RevokedEntry{
			{SerialDER: []byte{2, 1, 5}, RevokedAt: date("2026-05-01")},
			{SerialDER: []byte{2, 2, 0, 0x80}, RevokedAt: date("2026-05-02"), Reason: certs.CertificateHold},
			{
				SerialDER:      []byte{2, 1, 6},
				RevokedAt:      date("2026-05-03"),
				Reason:         certs.KeyCompromise,
				InvalidityDate: date("2026-04-01"),
			},
		}, "7", nil},
		{
			"a serial number that is too long meets its certificate all the same",
			func(c *craftedCRL) { c.entries = [][]byte{entryOf([]byte{0, 0, 5}, "260501000000Z")} },
			[]certs.RevokedEntry{{SerialDER: []byte{2, 1, 5}, RevokedAt: date("2026-05-01")}},
			"7",
			[]string{"1 entries: serial number is not in its shortest form"},
		},
		{
			"negative and zero",
			func(c *craftedCRL) {
				c.entries = [][]byte{entryOf([]byte{0xfb}, "260501000000Z"), entryOf([]byte{0}, "260501000000Z")}
			},
			[]certs.RevokedEntry{
				{SerialDER: []byte{2, 1, 0xfb}, RevokedAt: date("2026-05-01")},
				{SerialDER: []byte{2, 1, 0}, RevokedAt: date("2026-05-01")},
			},
			"7",
			[]string{"2 entries: serial number is negative or zero"},
		},
		{
			"a reason that is none",
			func(c *craftedCRL) {
				c.entries = [][]byte{entryOf([]byte{5}, "260501000000Z", ext(21, false, []byte{10, 1, 7}))}
			},
			[]certs.RevokedEntry{{SerialDER: []byte{2, 1, 5}, RevokedAt: date("2026-05-01")}},
			"7",
			[]string{"1 entries: unknown reason code"},
		},
		{
			"removeFromCRL, a date to come",
			func(c *craftedCRL) {
				c.entries = [][]byte{entryOf([]byte{5}, "260602000000Z", ext(21, false, []byte{10, 1, 8}))}
			},
			[]certs.RevokedEntry{{
				SerialDER: []byte{2, 1, 5},
				RevokedAt: date("2026-06-02"),
				Reason:    certs.RemoveFromCRL,
			}},
			"7",
			[]string{"1 entries: removeFromCRL in a complete CRL", "1 entries: revocation date after thisUpdate"},
		},
		{"a serial number twice: the worst counts, once", func(c *craftedCRL) {
			c.entries = [][]byte{
				entryOf([]byte{5}, "260501000000Z", ext(21, false, []byte{10, 1, 5})),
				entryOf([]byte{6}, "260501000000Z"),
				entryOf([]byte{5}, "260502000000Z",
					ext(21, false, []byte{10, 1, 1}), ext(24, false, element(24, []byte("20260401000000Z")))),
				entryOf([]byte{5}, "260503000000Z", ext(21, false, []byte{10, 1, 6})),
			}
		}, []certs.RevokedEntry{
			{
				SerialDER:      []byte{2, 1, 5},
				RevokedAt:      date("2026-05-01"),
				Reason:         certs.KeyCompromise,
				InvalidityDate: date("2026-04-01"),
			},
			{SerialDER: []byte{2, 1, 6}, RevokedAt: date("2026-05-01")},
		}, "7", []string{"1 serial numbers appear twice"}},
		{
			"no number, no key identifier",
			func(c *craftedCRL) { c.extensions = nil },
			nil,
			"",
			[]string{"no CRL number", "no authority key identifier"},
		},
		{"version 1", func(c *craftedCRL) {
			c.version = nil
			c.extensions = nil
		}, nil, "", []string{"version 1", "no CRL number", "no authority key identifier"}},
		{"freshest CRL, and one that nobody knows", func(c *craftedCRL) {
			c.extensions = append(c.extensions, ext(46, false, sequence()), ext(99, false, nil))
		}, nil, "7", nil},
		{
			"removeFromCRL in a delta",
			func(c *craftedCRL) {
				c.extensions = append(c.extensions, ext(27, true, element(2, []byte{6})))
				c.entries = [][]byte{entryOf([]byte{5}, "260501000000Z", ext(21, false, []byte{10, 1, 8}))}
			},
			[]certs.RevokedEntry{{
				SerialDER: []byte{2, 1, 5},
				RevokedAt: date("2026-05-01"),
				Reason:    certs.RemoveFromCRL,
			}},
			"7",
			nil,
		},
		{"the largest number", func(c *craftedCRL) {
			c.extensions[1] = ext(20, false, element(2, append([]byte{0x7f}, bytes.Repeat([]byte{0xff}, 19)...)))
		}, nil, "730750818665451459101842416358141509827966271487", nil},
	} {
		crafted := plainCRL(ca)
		c.change(&crafted)
		got, err := certs.ParseCRL(crafted.sign(t, ca.key))
		if err != nil {
			t.Errorf("%s: ParseCRL = %v, want no error", c.name, err)
			continue
		}

		if err := got.CheckSignatureFrom(ca.Certificate); err != nil {
			t.Errorf("%s: CheckSignatureFrom = %v, want nil", c.name, err)
		}

		if got.Number != c.number ||
			got.EntryCount != len(c.want) ||
			got.ThisUpdate != date("2026-06-01") ||
			got.NextUpdate != date("2026-07-01") ||
			!bytes.Equal(got.RawIssuer, ca.RawSubject) {
			t.Errorf("%s: number %s, %d entries, %s to %s, want number %s, %d",
				c.name, got.Number, got.EntryCount, got.ThisUpdate, got.NextUpdate, c.number, len(c.want))
		}

		if entries := slices.Collect(got.Entries()); !slices.EqualFunc(entries, c.want, sameEntry) {
			t.Errorf("%s: entries %+v, want %+v", c.name, entries, c.want)
		}

		if len(got.Defects) != len(c.defects) {
			t.Errorf("%s: defects %q, want %q", c.name, got.Defects, c.defects)
			continue
		}

		for i, d := range c.defects {
			if !strings.Contains(got.Defects[i], d) {
				t.Errorf("%s: defect %q, want %q in it", c.name, got.Defects[i], d)
			}
		}
	}
}

func sameEntry(a, b certs.RevokedEntry) bool {
	return bytes.Equal(a.SerialDER, b.SerialDER) &&
		a.RevokedAt == b.RevokedAt &&
		a.Reason == b.Reason &&
		a.InvalidityDate == b.InvalidityDate
}

func TestParseCRLRejects(t *testing.T) {
	ca := testCA(t)
	entry := entryOf([]byte{5}, "260501000000Z")
	withExtension := func(e []byte) func(*craftedCRL) {
		return func(c *craftedCRL) { c.extensions = append(c.extensions, e) }
	}

	withEntry := func(e ...[]byte) func(*craftedCRL) { return func(c *craftedCRL) { c.entries = e } }
	for _, c := range []struct {
		name   string
		change func(c *craftedCRL)
		want   string
	}{
		{"extensions in version 1", func(c *craftedCRL) { c.version = nil }, "a version 1 CRL cannot have extensions"},
		{"version 3", func(c *craftedCRL) { c.version = element(2, []byte{2}) }, "malformed version"},
		{"no issuer", func(c *craftedCRL) { c.issuer = sequence() }, "issuer's name is empty"},
		{"no next update", func(c *craftedCRL) { c.times = c.times[:1] }, "missing nextUpdate"},
		{"times in the other order", func(c *craftedCRL) { slices.Reverse(c.times) }, "is not after thisUpdate"},
		{"equal times", func(c *craftedCRL) { c.times = [][]byte{thisUpdate, thisUpdate} }, "is not after thisUpdate"},
		{"before 1970", func(c *craftedCRL) { c.times[0] = utcTime("690101000000Z") }, "not after 1970"},
		{"indirect", withExtension(ext(28, true, sequence([]byte{0x84, 1, 0xff}))), "indirect CRLs"},
		{
			"indirect with a name",
			withExtension(ext(
				28,
				true,
				sequence(element(0xa0, element(0xa0, element(0x86, []byte("http://a")))), []byte{0x84, 1, 0xff}),
			)),
			"indirect CRLs",
		},
		{
			"attribute certificates",
			withExtension(ext(28, true, sequence([]byte{0x85, 1, 0xff}))),
			"attribute certificates",
		},
		{
			"a part with more",
			withExtension(ext(28, true, sequence([]byte{0x86, 1, 0xff}))),
			"malformed issuingDistributionPoint",
		},
		{
			"a part out of order",
			withExtension(ext(28, true, sequence([]byte{0x82, 1, 0xff}, []byte{0x81, 1, 0xff}))),
			"malformed issuingDistributionPoint",
		},
		{"malformed part", withExtension(ext(28, true, []byte{5, 0})), "malformed issuingDistributionPoint"},
		{
			"unknown critical extension",
			withExtension(ext(99, true, nil)),
			"unsupported critical extension 2.5.29.99",
		},
		{"number twice", withExtension(number7), "2.5.29.20 appears twice"},
		{
			"negative number",
			func(c *craftedCRL) { c.extensions[1] = ext(20, false, element(2, []byte{0x80})) },
			"malformed CRL number",
		},
		{"number of 21 bytes", func(c *craftedCRL) {
			c.extensions[1] = ext(20, false, element(2, append([]byte{1}, make([]byte, 20)...)))
		}, "malformed CRL number"},
		{
			"an entry of another issuer",
			withEntry(entryOf([]byte{5}, "260501000000Z", ext(29, true, sequence()))),
			"certificateIssuer, which only an indirect CRL has",
		},
		{
			"critical extension of an entry",
			withEntry(entry, entryOf([]byte{6}, "260501000000Z", ext(23, true, oid(1, 2)))),
			"entry 1: reading extension 2.5.29.23: unsupported critical extension",
		},
		{
			"reason in words",
			withEntry(entryOf([]byte{5}, "260501000000Z", ext(21, false, element(12, []byte("hold"))))),
			"malformed reasonCode",
		},
		{
			"reason twice",
			withEntry(entryOf([]byte{5}, "260501000000Z",
				ext(21, false, []byte{10, 1, 1}), ext(21, false, []byte{10, 1, 6}))),
			"appears twice",
		},
		{
			"malformed invalidity date",
			withEntry(entryOf([]byte{5}, "260501000000Z", ext(24, false, element(24, []byte("2026"))))),
			"malformed invalidityDate",
		},
		{"1001 serial numbers twice", func(c *craftedCRL) {
			for i := range 2002 {
				c.entries = append(c.entries, entryOf([]byte{1, byte(i / 2 >> 8), byte(i / 2)}, "260501000000Z"))
			}
		}, "1001 serial numbers appear twice"},
		{
			"a serial number of 65 bytes",
			withEntry(entryOf(bytes.Repeat([]byte{1}, 65), "260501000000Z")),
			"serial number has 65 bytes",
		},
		{"an entry without date", withEntry(sequence(element(2, []byte{5}))), "entry 0: reading revocationDate"},
		{
			"bytes after an entry's extensions",
			withEntry(sequence(element(2, []byte{5}), utcTime("260501000000Z"), sequence(), []byte{5, 0})),
			"entry 0: malformed extensions",
		},
		{
			"bytes after the extensions",
			func(c *craftedCRL) { c.after = []byte{5, 0} },
			"malformed extensions, or bytes after them",
		},
		{"bytes after the signature", func(c *craftedCRL) { c.outside = []byte{5, 0} }, "malformed signatureValue"},
		{
			"two algorithms",
			func(c *craftedCRL) { c.outer = sequence(oid(1, 2, 840, 10045, 4, 3, 2)) },
			"signature algorithms do not match",
		},
	} {
		crafted := plainCRL(ca)
		c.change(&crafted)
		_, err := certs.ParseCRL(crafted.sign(t, ca.key))
		wantRefused(t, c.name, err, trust.Malformed, c.want)
	}
}

// TestParseCRLPart covers the partitioned CRLs of large CAs.
func TestParseCRLPart(t *testing.T) {
	ca := testCA(t)
	point := element(0xa0, element(0xa0, element(0x86, []byte("ldap://ca.example/cn=crl17"))))
	for name, part := range map[string][]byte{
		"a distribution point": sequence(point),
		"for users only":       sequence([]byte{0x81, 1, 0xff}),
		"for CAs only":         sequence([]byte{0x82, 1, 0xff}),
		"of some reasons":      sequence(point, []byte{0x83, 2, 7, 0x80}),
		"false written out":    sequence(point, []byte{0x81, 1, 0}, []byte{0x84, 1, 0}),
	} {
		crafted := plainCRL(ca)
		crafted.extensions = append(crafted.extensions, ext(28, true, part))
		crl, err := certs.ParseCRL(crafted.sign(t, ca.key))
		if err != nil || !bytes.Equal(crl.RawPartition, part) || crl.CheckSignatureFrom(ca.Certificate) != nil {
			t.Errorf("%s: ParseCRL = %+v, %v, want its part", name, crl, err)
		}
	}
}

func wantRefused(t *testing.T, name string, err error, code trust.RefusalCode, detail string) {
	t.Helper()
	if r, ok := trust.AsRefusal(err); !ok || r.Code != code || !strings.Contains(r.Detail, detail) {
		t.Errorf("%s: %v, want %s with %q", name, err, code, detail)
	}
}

// TestCRLBytes covers corrupt DER and PEM framing.
func TestCRLBytes(t *testing.T) {
	ca := testCA(t)
	crafted := plainCRL(ca)
	crafted.entries = [][]byte{entryOf([]byte{5}, "260501000000Z")}
	whole := crafted.sign(t, ca.key)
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
		wantRefused(t, c.name, err, c.code, c.want)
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
			wantRefused(t, "PEM: "+c.name, err, trust.Malformed, c.want)
		} else if err != nil || !bytes.Equal(der, whole) {
			t.Errorf("PEM: %s: CRLFromFile = %d bytes, %v, want %d", c.name, len(der), err, len(whole))
		}
	}
}

func TestCRLSigner(t *testing.T) {
	ca := testCA(t)
	other := testCA(t)
	plain := craftedFrom(ca, ca.key)
	plain.subject = ca.RawSubject
	plain.extensions = []extension{basicConstraintsCA, keyUsage(certs.KeyCertSign)}
	noCRLSign := parse(t, plain.sign(t, ca.key))
	plain.extensions = []extension{keyUsage(certs.CRLSign)}
	listsOnly := parse(t, plain.sign(t, ca.key))
	plain.extensions = nil
	noCA := parse(t, plain.sign(t, ca.key))
	plain.extensions = []extension{basicConstraintsCA}
	noUsage := parse(t, plain.sign(t, ca.key))
	plain.extensions = []extension{basicConstraintsCA, {"1.2.3.4", true, nil}}
	critical := parse(t, plain.sign(t, ca.key))
	crl, err := certs.ParseCRL(plainCRL(ca).sign(t, ca.key))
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
		{"another name", newRoot(t, caTemplate("Another", -1)).Certificate, certs.ErrIssuerName},
	} {
		if err := crl.CheckSignatureFrom(c.ca); !errors.Is(err, c.want) {
			t.Errorf("%s: CheckSignatureFrom = %v, want %v", c.name, err, c.want)
		}
	}

	again, err := certs.ParseCRL(plainCRL(ca).sign(t, ca.key))
	if err != nil || again.ContentDigest() != crl.ContentDigest() || bytes.Equal(again.Raw, crl.Raw) {
		t.Errorf("signed again: content %s and %s (%v), want one content in other bytes",
			again.ContentDigest().Short(), crl.ContentDigest().Short(), err)
	}
}

// manyEntries returns n entries with serial numbers of 16 bytes, every third with a reason.
func manyEntries(n int) []certs.RevokedEntry {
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
	ca := testCA(b)
	der, err := certs.MakeCRL(
		certs.CRLTemplate{
			Number:     big.NewInt(1),
			ThisUpdate: date("2026-06-01"),
			NextUpdate: date("2026-07-01"),
			Entries:    manyEntries(100_000),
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

// ParseCRL terminates, is deterministic, and reports an EntryCount that matches Entries.
func FuzzParseCRL(f *testing.F) {
	ca := testCA(f)
	crafted := plainCRL(ca)
	f.Add(crafted.sign(f, ca.key))
	crafted.entries = [][]byte{
		entryOf([]byte{0, 0x80}, "260502000000Z", ext(21, false, []byte{10, 1, 6})),
		entryOf([]byte{6}, "260503000000Z", ext(24, false, element(24, []byte("20260401000000Z")))),
	}
	f.Add(crafted.sign(f, ca.key))
	crafted.entries = append(crafted.entries, crafted.entries...)
	f.Add(crafted.sign(f, ca.key))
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
