package certs_test

import (
	"encoding/base64"
	"encoding/pem"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// All file encodings give the same certificate, and other files get a specific error.
func TestParseFile(t *testing.T) {
	a := newRoot(t, caTemplate("A", anyPathLen))
	block := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Raw})
	encoded := base64.StdEncoding.EncodeToString(a.Raw)
	signedData := oid(1, 2, 840, 113549, 1, 7, 2)
	const byteOrderMark = "\xef\xbb\xbf"
	for name, file := range map[string][]byte{
		"PEM":                           block,
		"PEM with a mark of byte order": append([]byte(byteOrderMark), block...),
		"PEM with text":                 append([]byte("subject=A\n"), block...),
		"a bundle": sequence(
			signedData,
			element(0xa0, sequence([]byte{2, 1, 1, 0x31, 0}, sequence(), element(0xa0, a.Raw))),
		),
		// Microsoft's certificate service is reported to write this, and OpenSSL and the JDK read it.
		"a bundle labelled as a certificate": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: sequence(
			signedData,
			element(0xa0, sequence([]byte{2, 1, 1, 0x31, 0}, sequence(), element(0xa0, a.Raw))),
		)}),
		"a bundle of indefinite length": slices.Concat([]byte{0x30, 0x80}, signedData,
			[]byte("\xa0\x80\x30\x80\x02\x01\x01\x31\x00\x30\x80\x05\x00\x00\x00\xa0\x80"), a.Raw, make([]byte, 8)),
		"DER":             a.Raw,
		"base64":          []byte(encoded),
		"base64 in lines": []byte(byteOrderMark + encoded[:64] + "\r\n" + encoded[64:] + "\r\n"),
	} {
		all, err := certs.ParseFile(file)
		if err != nil {
			t.Errorf("%s: ParseFile() = %v, want nil", name, err)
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

	bundle := sequence(signedData, element(0xa0, sequence(a.Raw)))
	for name, c := range map[string]struct {
		file        []byte
		wantErrText string
	}{
		"nothing":                       {nil, "unknown format"},
		"text":                          {[]byte("hello"), "unknown format"},
		"base64 with a wrong character": {[]byte(strings.Replace(encoded, encoded[40:41], "!", 1)), "unknown format"},
		"base64 that is cut off":        {[]byte(encoded[:len(encoded)/8*4]), "parsing a certificate"},
		"base64 of something else": {
			[]byte(base64.StdEncoding.EncodeToString([]byte("0 hello"))),
			"parsing a certificate",
		},
		"DER with a byte behind it": {append(slices.Clone(a.Raw), 0), "1 bytes after the end"},
		"a malformed bundle":        {bundle, "malformed"},
		"a malformed bundle in PEM": {pem.EncodeToMemory(&pem.Block{Type: "PKCS7", Bytes: bundle}), "malformed"},
		"more than is read":         {make([]byte, certs.MaxPEMSize+1), "must be at most"},
		"a key beside the certificate": {
			append(slices.Clone(block), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte{1}})...),
			"expected CERTIFICATE",
		},
	} {
		if all, err := certs.ParseFile(c.file); err == nil || !strings.Contains(err.Error(), c.wantErrText) {
			t.Errorf("ParseFile(%s) = %d certificates, %v, want an error with %q", name, len(all), err, c.wantErrText)
		}
	}
}

func FuzzParseFile(f *testing.F) {
	f.Add(
		[]byte("\x30\x80\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02\xa0\x80\x30\x80\x02\x01\x01\x31\x00\x30\x80\x00\x00\xa0\x80\x30\x00"),
	)
	f.Fuzz(func(t *testing.T, file []byte) {
		if all, err := certs.ParseFile(file); err == nil && len(all) == 0 {
			t.Error("ParseFile = no certificate and no error")
		}
	})
}
