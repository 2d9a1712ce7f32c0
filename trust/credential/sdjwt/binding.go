package sdjwt

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/jws"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// bindingType is the typ of a key binding JWT (RFC 9901 section 4.3).
const bindingType = "kb+jwt"

// A Binding is the holder's proof that he holds the key in cnf and made this presentation: a key binding JWT.
type Binding struct {
	Audience string
	Nonce    string
	Issued   trust.Time

	algorithm          string
	message, signature []byte
	hashMatches        bool // sd_hash is that of the presentation it stands behind
}

// readBinding reads a key binding JWT. before is all that stands in front of it, ~ included, hashed like disclosures.
func readBinding(text, before []byte, hash HashName) (*Binding, error) {
	const what = "the key binding"
	j, err := jws.Read(text, MaxJWT, what)
	if err != nil {
		return nil, err
	}
	typ, err := j.Text("typ")
	if err != nil {
		return nil, err
	}
	if typ != bindingType {
		return nil, trust.Refuse(trust.Malformed, "the typ of %s is another one, want %s", what, bindingType)
	}
	b := &Binding{algorithm: j.Algorithm, message: j.Message, signature: j.Signature}
	if b.Audience, err = textClaim(j.Payload, "aud"); err != nil {
		return nil, err
	}
	if b.Nonce, err = textClaim(j.Payload, "nonce"); err != nil {
		return nil, err
	}
	// Older drafts had no sd_hash. Such a proof fits no presentation.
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

// CheckBinding reports whether the holder's proof holds (RFC 9901 section 7.3): the key in cnf signed it, over this very
// presentation, lately, and as asked. The error is one of package credential's, perhaps wrapped. It says nothing about who issued the
// credential: the key is the holder's only if the issuer's signature verifies.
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
