package qrcode

import (
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// The structures that Encode writes. The encoder sorts the keys (RFC 8949 section 4.2.1),
// regardless of field order.
type (
	ht1ProtectedHeader struct {
		Algorithm int64  `cbor:"1,keyasint"`
		KID       []byte `cbor:"4,keyasint"`
		Type      string `cbor:"16,keyasint"`
		X5Chain   any    `cbor:"33,keyasint,omitempty"` // []byte or [][]byte
	}
	ht1Payload struct {
		Issuer        string           `cbor:"1,keyasint"`
		ExpiresAt     int64            `cbor:"4,keyasint,omitempty"`
		NotBefore     int64            `cbor:"5,keyasint,omitempty"`
		IssuedAt      int64            `cbor:"6,keyasint"`
		PrivateClaims ht1PrivateClaims `cbor:"-70001,keyasint"`
	}
	ht1PrivateClaims struct {
		_         struct{} `cbor:",toarray"`
		Version   uint
		Kind      uint
		Anchor    string
		Type      string
		Authority string
		Handle    []byte
		Fields    [][2]string
	}
	ht1UnprotectedHeader struct{}
	coseSign1            struct {
		_           struct{} `cbor:",toarray"`
		Protected   []byte
		Unprotected ht1UnprotectedHeader
		Payload     []byte
		Signature   []byte
	}
)

var deterministicCBOR = func() cbor.EncMode {
	mode, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		panic(err) // cannot happen: these are the library's own options
	}

	return mode
}()

// Encode signs c and returns a QR text of at most MaxPrintableLen characters. chain lists the
// certificates from the signer's up to, but excluding, the anchor's. It is empty if the anchor is
// the signer's certificate. Encode fails if Decode would reject the result.
func Encode(c Claims, key *sm2sig.PrivateKey, chain [][]byte) (string, error) {
	if problem := c.findProblem(); problem != "" {
		return "", fmt.Errorf("encoding an HT1 code: %s", problem)
	}

	return signAndEncode(c.payload(), key, chain, appendZlibStored)
}

// signAndEncode signs a payload and returns its QR text. appendZlib appends the zlib stream of its
// second argument to the first.
func signAndEncode(
	claims any,
	key *sm2sig.PrivateKey,
	chain [][]byte,
	appendZlib func(dst, cose []byte) []byte,
) (string, error) {
	protected, err := encodeProtectedHeader(key, chain)
	if err != nil {
		return "", fmt.Errorf("encoding an HT1 code: %w", err)
	}

	payload, err := deterministicCBOR.Marshal(claims)
	if err != nil {
		return "", fmt.Errorf("encoding an HT1 code: %w", err)
	}

	message, _, _ := appendSigStructure(nil, protected, MediaTypeHT1, payload)
	signature, err := key.SignRaw(message)
	if err != nil {
		return "", fmt.Errorf("signing an HT1 code: %w", err)
	}

	cose, err := deterministicCBOR.Marshal(cbor.Tag{
		Number: tagSign1,
		Content: coseSign1{
			Protected: protected,
			Payload:   payload,
			Signature: signature,
		},
	})
	if err != nil {
		return "", fmt.Errorf("encoding an HT1 code: %w", err)
	}

	text, err := encodeQRText(FormatHT1, appendZlib(nil, cose))
	if err != nil {
		return "", fmt.Errorf("encoding an HT1 code: %w", err)
	}

	// The encoder and decoder are independent, so check that they agree.
	if _, err := Decode(text); err != nil {
		return "", fmt.Errorf("encoding an HT1 code: %w", err)
	}

	return text, nil
}

// encodeQRText returns the QR text of a zlib stream.
func encodeQRText(format string, compressed []byte) (string, error) {
	text := appendBase45Encoded([]byte(format+":"), compressed)
	if len(text) > MaxPrintableLen {
		return "", fmt.Errorf("the text has %d characters, but a QR code holds at most %d", len(text), MaxPrintableLen)
	}

	return string(text), nil
}

func encodeProtectedHeader(key *sm2sig.PrivateKey, chain [][]byte) ([]byte, error) {
	if len(chain) > MaxChainLen {
		return nil, fmt.Errorf("the chain has %d certificates, must have at most %d", len(chain), MaxChainLen)
	}

	for i, der := range chain {
		if len(der) == 0 || len(der) > MaxCertificateSize {
			return nil, fmt.Errorf("certificate %d has %d bytes, must have 1 to %d", i, len(der), MaxCertificateSize)
		}
	}

	if key == nil {
		return nil, errors.New("missing signing key")
	}

	id := key.Public().ID()
	header := ht1ProtectedHeader{Algorithm: AlgorithmSM2, KID: id[:KIDSize], Type: MediaTypeHT1}
	switch len(chain) {
	case 0:
	case 1:
		header.X5Chain = chain[0]
	default:
		header.X5Chain = chain
	}

	return deterministicCBOR.Marshal(header)
}

func (c *Claims) payload() ht1Payload {
	privateClaims := ht1PrivateClaims{
		Version:   HT1Version,
		Kind:      kindCredential,
		Anchor:    c.Anchor,
		Type:      c.Type,
		Authority: c.Authority,
		Handle:    c.Handle[:],
		Fields:    make([][2]string, 0, len(c.Fields)),
	}
	if c.IsPresentation {
		privateClaims.Kind = kindPresentation
	}

	for _, claim := range c.Fields {
		privateClaims.Fields = append(privateClaims.Fields, [2]string{claim.Name, claim.Value})
	}

	return ht1Payload{
		Issuer:        string(c.Province),
		PrivateClaims: privateClaims,
		ExpiresAt:     int64(c.ExpiresAt),
		NotBefore:     int64(c.NotBefore),
		IssuedAt:      int64(c.IssuedAt),
	}
}
