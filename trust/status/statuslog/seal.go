package statuslog

import (
	"strings"
	"unicode"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

const sealPrefix = "hutong/seal/v1\x00"

// IsSealCode reports whether an esID is a national seal code (印章编码): a region code and 8 digits.
// Only such an esID is unique. Other vendors write free text, some of them the same text in every seal.
func IsSealCode(id string) bool { return len(id) == 14 && strings.Trim(id, "0123456789") == "" }

// SealSubject returns the subject of the seal with this esID and name. The name counts only if the
// esID is not a seal code. White space in the name and the width of its parentheses are ignored,
// because people retype it. The seal's maker signs both values, so an attacker cannot change them.
func SealSubject(id, name string) trust.Subject {
	id = strings.TrimSpace(id)
	if IsSealCode(id) {
		name = ""
	}

	name = strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return -1
		case r == '（':
			return '('
		case r == '）':
			return ')'
		}

		return r
	}, name)

	digest := sm3.Sum([]byte(id))
	return trust.Subject(sm3.Sum([]byte(sealPrefix), digest[:], []byte(name)))
}

// ParseSealSubject is like SealSubject, for values that a person has typed. It refuses values that
// cannot identify a single seal (Malformed).
func ParseSealSubject(id, name string) (trust.Subject, error) {
	id = strings.TrimSpace(id)
	switch {
	case id == "":
		return trust.Subject{}, trust.Refuse(trust.Malformed, "the seal's esID is missing")
	case !IsSealCode(id) && strings.TrimSpace(name) == "":
		return trust.Subject{}, trust.Refuse(trust.Malformed,
			"the seal's name is required, because the esID is not a 14-digit seal code")
	}

	return SealSubject(id, name), nil
}

// ParseSealStatus is like ParseStatus, but also accepts the terms used for seals. A lost seal is
// revoked, because only that status makes verifiers distrust the signing times that the seal's user
// states.
func ParseSealStatus(s string) (Status, error) {
	switch s {
	case "lost", "挂失":
		return StatusRevoked, nil
	case "停用":
		return StatusSuspended, nil
	case "ended":
		return StatusCancelled, nil
	}

	return ParseStatus(s)
}
