package certs

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/trust"
)

// A fileForm is the encoding of a certificate or CRL file. It does not affect the parsed result.
type fileForm int

const (
	formUnknown fileForm = iota
	formDER              // including decoded base64
	formPEM
)

// fileContent detects DER, base64 of DER, and PEM with surrounding text. Text may start with a byte order mark. It returns the DER or
// the PEM text, or data unchanged if the form is unknown.
func fileContent(data []byte) ([]byte, fileForm) {
	text := bytes.TrimPrefix(data, []byte("\xef\xbb\xbf"))
	switch {
	case len(data) > 1 && data[0] == 0x30 && data[1] >= 0x80: // text never starts like this
		return data, formDER
	case bytes.Contains(text, []byte("-----BEGIN ")):
		return text, formPEM
	}
	if der, err := base64.StdEncoding.DecodeString(string(bytes.Join(bytes.Fields(text), nil))); err == nil && len(der) > 1 && der[0] == 0x30 {
		return der, formDER
	}
	return data, formUnknown
}

// ParseFile reads every certificate of a file, in order: PEM, or one certificate as DER or its base64.
func ParseFile(data []byte) ([]*Certificate, error) {
	if len(data) > MaxPEMSize {
		return nil, fmt.Errorf("parsing a file with certificates: %d bytes, want at most %d", len(data), MaxPEMSize)
	}
	content, form := fileContent(data)
	switch {
	case form == formUnknown:
		return nil, errors.New("parsing a file with certificates: it is neither PEM, DER nor base64 of DER")
	case isBundle(content, form):
		return nil, errors.New("parsing a file with certificates: it is a PKCS #7 bundle (.p7b); extract the certificates first: " +
			"openssl pkcs7 -print_certs -in FILE -out certificates.pem (add -inform DER for a binary file)")
	case form == formPEM:
		return ParsePEM(content)
	}
	c, err := Parse(content)
	if err != nil {
		return nil, err
	}
	return []*Certificate{c}, nil
}

// isBundle reports whether content is a PKCS #7 message, such as a .p7b file.
func isBundle(content []byte, form fileForm) bool {
	if form == formPEM {
		block, _ := pem.Decode(content)
		return block != nil && (block.Type == "PKCS7" || block.Type == "CMS")
	}
	signedData := []byte("\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02") // 1.2.840.113549.1.7.2
	return bytes.Contains(content[:min(len(content), 32)], signedData)
}

// CRLFromFile returns the DER of the single CRL in a PEM, DER or base64 file. It returns other data unchanged, for ParseCRL to reject.
func CRLFromFile(data []byte) ([]byte, error) {
	content, form := fileContent(data)
	if form != formPEM {
		return content, nil
	}
	block, rest := pem.Decode(content)
	switch {
	case block == nil:
		return nil, trust.Refuse(trust.Malformed, "CRL: the PEM block is incomplete")
	case block.Type != "X509 CRL":
		return nil, trust.Refuse(trust.Malformed, "CRL: the PEM block is %.40q, want X509 CRL", block.Type)
	case bytes.Contains(rest, []byte("-----BEGIN ")):
		return nil, trust.Refuse(trust.Malformed, "CRL: a second PEM block after the first, want one CRL per file")
	case bytes.Count(content, []byte("-----BEGIN ")) > 1:
		return nil, trust.Refuse(trust.Malformed, "CRL: an earlier PEM block is incomplete")
	}
	return block.Bytes, nil
}
