package sdjwt

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/encoding/jws"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// bindingType is the typ of a key binding JWT (RFC 9901 section 4.3).
const bindingType = "kb+jwt"

// A Binding is a key binding JWT. It proves that the owner of the cnf key made this presentation.
type Binding struct {
	Audience string
	Nonce    string
	Issued   trust.Time

	algorithm          string
	message, signature []byte
	hashMatches        bool // sd_hash matches the presentation
}

// readBinding parses a key binding JWT. before is the preceding text, including the last ~, which sd_hash covers.
func readBinding(text, before []byte, hash HashName) (*Binding, error) {
	const what = "the key binding"
	j, err := jws.Read(text, MaxJWT, what)
	if err != nil {
		return nil, err
	}
	typ, err := j.Type()
	if err != nil {
		return nil, err
	}
	if typ != bindingType {
		return nil, trust.Refuse(trust.Malformed, "%s has the wrong typ, want %s", what, bindingType)
	}
	b := &Binding{algorithm: j.Algorithm, message: j.Message, signature: j.Signature}
	if b.Audience, err = textClaim(j.Payload, "aud"); err != nil {
		return nil, err
	}
	if b.Nonce, err = textClaim(j.Payload, "nonce"); err != nil {
		return nil, err
	}
	// Older drafts had no sd_hash. Such a proof never matches.
	b.hashMatches = stringField(j.Payload, "sd_hash") == hash.sum(before)
	if b.Issued, err = jws.Time(j.Payload, "iat"); err != nil {
		return nil, err
	}
	if b.Issued.IsZero() {
		return nil, trust.Refuse(trust.Malformed, "%s lacks iat", what)
	}
	return b, nil
}

func textClaim(payload *strictjson.Value, name string) (string, error) {
	v, found := payload.Member(name)
	if !found || v.Kind != strictjson.String || v.Text == "" || len(v.Text) > 1024 {
		return "", trust.Refuse(trust.Malformed, "%s of the key binding is not text of 1 to 1024 bytes", name)
	}
	return v.Text, nil
}

// CheckBinding verifies the holder's proof (RFC 9901 section 7.3). The proof must be signed by the cnf key, cover this presentation, be
// recent and match e. The error wraps one from package credential. The caller must also verify the issuer's signature, which covers
// cnf.
func (t *Token) CheckBinding(e credential.Expected) error {
	b := t.Binding
	switch {
	case b == nil:
		return credential.ErrBindingAbsent
	case t.Holder == nil:
		return credential.ErrNotBound
	case !b.hashMatches:
		return credential.ErrBindingHash
	case b.algorithm != t.Holder.Algorithm() || !t.Holder.Verify(b.message, b.signature):
		return credential.ErrBindingSignature
	case e.Audience != "" && e.Audience != b.Audience:
		return credential.ErrBindingAudience
	case e.Nonce != "" && e.Nonce != b.Nonce:
		return credential.ErrBindingNonce
	}
	if oldest, latest := e.Now.Add(-credential.MaxBindingAge-e.Skew), e.Now.Add(e.Skew); b.Issued < oldest || b.Issued > latest {
		return fmt.Errorf("%w: made %s, want %s to %s", credential.ErrBindingTime, b.Issued, oldest, latest)
	}
	return nil
}
