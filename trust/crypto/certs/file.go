package certs

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// A fileForm is the encoding of a certificate or CRL file. It does not affect the parsed result.
type fileForm int

const (
	formUnknown fileForm = iota
	formDER              // including decoded base64
	formPEM
)

// detectFileForm detects DER, base64 of DER, and PEM with surrounding text. Text may start with a
// byte order mark. It returns the DER or the PEM text, or data unchanged if the form is unknown.
func detectFileForm(data []byte) ([]byte, fileForm) {
	text := charset.DecodeBOM(data)
	switch {
	case len(data) > 1 && data[0] == 0x30 && data[1] >= 0x80: // text never starts like this
		return data, formDER
	case bytes.Contains(text, []byte("-----BEGIN ")):
		return text, formPEM
	}

	der, err := base64.StdEncoding.DecodeString(string(bytes.Join(bytes.Fields(text), nil)))
	if err == nil && len(der) > 1 && der[0] == 0x30 {
		return der, formDER
	}

	return data, formUnknown
}

// ParseFile reads every certificate of a file, in order: PEM, a PKCS #7 bundle, or one certificate
// as DER or its base64.
func ParseFile(data []byte) ([]*Certificate, error) {
	if len(data) > MaxPEMSize {
		return nil, fmt.Errorf("parsing a certificate file: size is %d bytes, must be at most %d",
			len(data), MaxPEMSize)
	}

	content, form := detectFileForm(data)
	switch pkcs7 := findPKCS7(content, form); {
	case form == formUnknown:
		return nil, errors.New("parsing a certificate file: unknown format, expected PEM, DER or base64-encoded DER")
	case pkcs7 != nil:
		return parsePKCS7Certificates(pkcs7)
	case form == formPEM:
		return ParsePEM(content)
	}

	c, err := Parse(content)
	if err != nil {
		return nil, err
	}

	return []*Certificate{c}, nil
}

// CRLFromFile returns the DER of the single CRL in a PEM, DER or base64 file. It returns other data
// unchanged, for ParseCRL to reject.
func CRLFromFile(data []byte) ([]byte, error) {
	content, form := detectFileForm(data)
	if form != formPEM {
		return content, nil
	}

	block, rest := pem.Decode(content)
	switch {
	case block == nil:
		return nil, trust.Refuse(trust.Malformed, "CRL: the PEM block is incomplete")
	case block.Type != "X509 CRL":
		return nil, trust.Refuse(trust.Malformed, "CRL: wrong PEM block type, expected X509 CRL")
	case bytes.Contains(rest, []byte("-----BEGIN ")):
		return nil, trust.Refuse(trust.Malformed, "CRL: unexpected second PEM block; a file must contain only one CRL")
	case bytes.Count(content, []byte("-----BEGIN ")) > 1:
		return nil, trust.Refuse(trust.Malformed, "CRL: an earlier PEM block is incomplete")
	}

	return block.Bytes, nil
}
