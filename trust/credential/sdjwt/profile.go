package sdjwt

import (
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/encoding/jws"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Format is the name of this format in an anchor's formats[].
const Format = "dc+sd-jwt"

// olderTyp is the typ of earlier drafts. It is accepted and reported as a defect.
const olderTyp = "vc+sd-jwt"

// typePrefix precedes the 证照类型代码 in the vct of the Hutong profile.
const typePrefix = "urn:hutong:type:"

// ownClaim is the claim that the Hutong profile adds to SD-JWT VC.
const ownClaim = "hutong"

// ownVersion is the only supported version of ownClaim.
const ownVersion = 1

// handleSize is the length of the status handle.
const handleSize = 16

// notDisclosable lists the claims that must not be selectively disclosable: those of SD-JWT VC and ownClaim.
var notDisclosable = []string{"iss", "nbf", "exp", "cnf", "vct", "vct#integrity", "status", ownClaim}

// registered lists the claims that are not shown as a credential's content.
var registered = map[string]bool{"iss": true, "iat": true, "nbf": true, "exp": true, "cnf": true, "vct": true,
	"vct#integrity": true, "status": true, "sub": true, ownClaim: true}

// Credential converts the token to the format-independent form. A token without the hutong claim comes from a partner. It has no
// province, anchor, authority or handle, and its vct is the credential type. The error is a trust.Refusal.
func (t *Token) Credential() (*credential.Credential, error) {
	c := &credential.Credential{
		Format: Format, Algorithm: t.Algorithm, Chain: t.Chain,
		Message: t.Message, Signature: t.Signature, Digest: t.Digest,
	}
	if t.Holder != nil || t.Binding != nil {
		c.Holder = t
	}
	switch t.Typ {
	case Format:
	case olderTyp:
		c.Defects = append(c.Defects, credential.Defect{Code: "older-typ", Detail: "typ is " + olderTyp + ", want " + Format})
	default:
		return nil, trust.Refuse(trust.Malformed, "wrong typ, want %s", Format)
	}
	for _, name := range notDisclosable {
		if t.selective[name] {
			return nil, trust.Refuse(trust.Malformed, "%s must not be in a disclosure", name)
		}
	}
	if c.Type = stringField(&t.Claims, "vct"); !credential.IsVisibleASCII(c.Type, 256) {
		return nil, trust.Refuse(trust.Malformed, "vct is not 1 to 256 visible ASCII characters")
	}
	if err := t.readTimes(c); err != nil {
		return nil, err
	}
	if own, found := t.Claims.Member(ownClaim); found {
		if err := t.readOwn(c, own); err != nil {
			return nil, err
		}
	} else {
		c.DatesWithheld = t.hidesTop && (c.Issued.IsZero() || c.Expires.IsZero())
	}
	for i := range t.Claims.Members {
		m := &t.Claims.Members[i]
		if registered[m.Name] {
			continue
		}
		var ok bool
		if c.Face, ok = appendFace(c.Face, m.Name, &m.Value); !ok {
			return nil, trust.Refuse(trust.TooLarge, "more than %d claims, or one with a path of more than %d bytes", maxFace, maxPath)
		}
	}
	if c.Handle != nil {
		if err := t.readIdentifier(c); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// readIdentifier reads the 证照标识 among the claims of the Hutong profile. The verdict uses it, so the holder must not control it.
func (t *Token) readIdentifier(c *credential.Credential) error {
	for name, selective := range t.selective {
		if selective && credential.NamesIdentifier(name) {
			return trust.Refuse(trust.Malformed, "%s must not be in a disclosure", name)
		}
	}
	var one bool
	if c.Identifier, one = credential.IdentifierIn(c.Face); !one {
		return trust.Refuse(trust.Malformed, "the claims state two identifiers")
	}
	return nil
}

func (t *Token) readTimes(c *credential.Credential) error {
	var err error
	if c.Issued, err = jws.Time(&t.Claims, "iat"); err != nil {
		return err
	}
	if c.NotBefore, err = jws.Time(&t.Claims, "nbf"); err != nil {
		return err
	}
	c.Expires, err = jws.Time(&t.Claims, "exp")
	return err
}

// readOwn reads {"version":1,"anchor":…,"authority":…,"handle":…}, with the province in iss and the type in vct.
func (t *Token) readOwn(c *credential.Credential, own *strictjson.Value) error {
	if t.Typ != Format {
		return trust.Refuse(trust.Malformed, "typ is %s, want %s", olderTyp, Format)
	}
	if own.Kind != strictjson.Object || len(own.Members) != 4 {
		return trust.Refuse(trust.Malformed, "%s must have exactly the fields version, anchor, authority and handle", ownClaim)
	}
	if v, ok := own.Member("version"); !ok || v.Kind != strictjson.Number || v.Text != strconv.Itoa(ownVersion) {
		return trust.Refuse(trust.Malformed, "the version in %s is not %d", ownClaim, ownVersion)
	}
	if c.Province = trust.Province(stringField(&t.Claims, "iss")); !c.Province.Valid() {
		return trust.Refuse(trust.Malformed, "iss is not a province code")
	}
	var found bool
	if c.Type, found = strings.CutPrefix(c.Type, typePrefix); !found || !credential.IsVisibleASCII(c.Type, 64) {
		return trust.Refuse(trust.Malformed, "vct is not %s and a type of 1 to 64 characters", typePrefix)
	}
	if c.Anchor = stringField(own, "anchor"); !credential.IsAnchorID(c.Anchor) {
		return trust.Refuse(trust.Malformed, "the anchor in %s is not 1 to 64 of [a-z0-9.-]", ownClaim)
	}
	if c.Authority = stringField(own, "authority"); !credential.IsVisibleASCII(c.Authority, 64) {
		return trust.Refuse(trust.Malformed, "the authority in %s is not 1 to 64 visible ASCII characters", ownClaim)
	}
	raw, err := jws.Decode([]byte(stringField(own, "handle")), "the handle")
	if err != nil || len(raw) != handleSize || [handleSize]byte(raw) == [handleSize]byte{} {
		return trust.Refuse(trust.Malformed, "the handle is not %d random bytes in base64url", handleSize)
	}
	c.Handle = raw
	if c.Issued.IsZero() {
		return trust.Refuse(trust.Malformed, "iat is missing")
	}
	return t.readKeyID(c)
}

// readKeyID parses the optional kid of the Hutong profile, which is the signer's key ID.
func (t *Token) readKeyID(c *credential.Credential) error {
	if t.KeyID == "" {
		return nil
	}
	kid, err := hex.DecodeString(t.KeyID)
	if err != nil || len(kid) != len(trust.KeyID{}) || strings.ToLower(t.KeyID) != t.KeyID {
		return trust.Refuse(trust.Malformed, "kid is not a key ID (64 lower-case hexadecimal digits)")
	}
	c.KID, c.KIDRule = kid, credential.KIDKey
	return nil
}

// Limits on displayed claims. Each path repeats the names of its parents, so a small token could otherwise exhaust memory.
const (
	maxFace = 1024
	maxPath = 512
)

// appendFace flattens v into claims named by path, such as address.city or nationalities[0]. It reports false if a limit is exceeded.
func appendFace(face []credential.Claim, name string, v *strictjson.Value) (longer []credential.Claim, ok bool) {
	if len(face) == maxFace || len(name) > maxPath {
		return face, false
	}
	switch v.Kind {
	case strictjson.Object:
		for i := range v.Members {
			if face, ok = appendFace(face, name+"."+v.Members[i].Name, &v.Members[i].Value); !ok {
				return face, false
			}
		}
		return face, true
	case strictjson.Array:
		for i := range v.Items {
			if face, ok = appendFace(face, name+"["+strconv.Itoa(i)+"]", &v.Items[i]); !ok {
				return face, false
			}
		}
		return face, true
	case strictjson.Null:
		return append(face, credential.Claim{Name: name, Value: "null"}), true
	}
	return append(face, credential.Claim{Name: name, Value: v.Text}), true
}

// stringField returns a field of a JSON object, or "" if it is missing or not a string.
func stringField(object *strictjson.Value, name string) string {
	if v, found := object.Member(name); found && v.Kind == strictjson.String {
		return v.Text
	}
	return ""
}
