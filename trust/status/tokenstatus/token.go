package tokenstatus

import (
	"bytes"
	"compress/zlib"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// A Token is a list as its issuer signed it. It does not change after Parse.
type Token struct {
	List
	Algorithm string // "SM2", "ES256" or "PS256", as the token claims it; the key decides
	// Message is the signed data, and Signature the raw signature over it.
	Message, Signature []byte
}

// Parse reads a Status List Token in either form; they differ in their first byte. The signature is not verified. The error is a
// trust.Refusal: too-large, malformed or contradiction. Parse keeps no part of token.
func Parse(token []byte) (*Token, error) {
	if len(token) > MaxSize {
		return nil, trust.Refuse(trust.TooLarge, "a status list of %d bytes, at most %d", len(token), MaxSize)
	}
	read := readJWT
	if len(token) > 0 && token[0] == sign1Tag {
		read = readCWT
	}
	t, err := read(token)
	if err != nil {
		return nil, err
	}
	return t, t.check()
}

// decompress inflates a zlib stream and rejects trailing data. It inflates at most MaxDecompressed + 1 bytes.
func decompress(compressed []byte) ([]byte, error) {
	source := bytes.NewReader(compressed)
	stream, err := zlib.NewReader(source)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "lst of a status list: %v", err)
	}
	data, err := io.ReadAll(io.LimitReader(stream, MaxDecompressed+1))
	switch {
	case err != nil:
		return nil, trust.Refuse(trust.Malformed, "lst of a status list: %v", err)
	case len(data) > MaxDecompressed:
		return nil, trust.Refuse(trust.TooLarge, "a status list decompresses to more than %d bytes", MaxDecompressed)
	case source.Len() > 0:
		return nil, trust.Refuse(trust.Malformed, "lst of a status list has %d bytes after the zlib stream", source.Len())
	}
	return data, nil
}

func compress(data []byte) []byte {
	var compressed bytes.Buffer
	stream, _ := zlib.NewWriterLevel(&compressed, zlib.DefaultCompression) // the best level is 4× slower and saves 10%
	_, _ = stream.Write(data)                                              // writing to a buffer cannot fail
	_ = stream.Close()
	return compressed.Bytes()
}

// A Signer signs lists.
type Signer struct {
	Algorithm string                               // "SM2" or "ES256"
	KeyID     string                               // optional kid
	Sign      func(message []byte) ([]byte, error) // returns r ‖ s in 64 bytes
}

// SM2Signer signs with SM2 and SM3, which little software outside China supports. kid is the key id in hexadecimal.
func SM2Signer(key *sm2sig.PrivateKey) Signer {
	return Signer{Algorithm: "SM2", KeyID: key.Public().ID().String(), Sign: key.SignRaw}
}

// ES256Signer signs with a key on P-256.
func ES256Signer(key *ecdsa.PrivateKey, keyID string) Signer {
	return Signer{Algorithm: "ES256", KeyID: keyID, Sign: func(message []byte) ([]byte, error) {
		digest := sha256.Sum256(message)
		r, s, err := ecdsa.Sign(rand.Reader, key, digest[:])
		if err != nil {
			return nil, err
		}
		raw := make([]byte, 64)
		r.FillBytes(raw[:32])
		s.FillBytes(raw[32:])
		return raw, nil
	}}
}

// encode returns the output of write, unless Parse would reject it.
func (l *List) encode(write func(Signer) ([]byte, error), s Signer) ([]byte, error) {
	if err := l.check(); err != nil {
		return nil, fmt.Errorf("writing a status list: %w", err)
	}
	token, err := write(s)
	if err != nil {
		return nil, fmt.Errorf("signing a status list: %w", err)
	}
	if len(token) > MaxSize {
		return nil, trust.Refuse(trust.TooLarge, "a status list of %d bytes, at most %d", len(token), MaxSize)
	}
	return token, nil
}
