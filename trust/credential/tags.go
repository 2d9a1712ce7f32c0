package credential

import "github.com/hutong-project/hutong/trust"

// Tags are the signed custom tags (自定义标引) of an OFD file. A tag gives a name to text on a page.
// Tags cannot extend the period of validity. They never supply the identifier, type, authority,
// holder or signing time that a verdict uses.
//
// The methods parse the file on demand and are safe for concurrent use. Each has its own fixed work
// limit, outside the budget of the request, and ignores tags that it cannot read.
type Tags interface {
	// Period returns the first and last second of validity. Each is zero if no tag states it.
	Period() (notBefore, expiresAt trust.Time)

	// IsPermanent reports whether a tag declares that the licence never expires (长期).
	IsPermanent() bool

	// Fields returns the tagged fields in the order of the file, each name once. It omits a name
	// whose tags have different values.
	Fields() []Claim

	// AllFields is like Fields, but returns every value of a repeated name.
	AllFields() []Claim
}

// Period returns the first and last second of validity that a sealed file states: the stricter of
// its metadata and its tags. Each is zero if the file states no such date, which does not mean that
// the file is permanent.
func (c *Credential) Period() (notBefore, expiresAt trust.Time) {
	if c.Tags == nil {
		return c.NotBefore, c.ExpiresAt
	}

	notBefore, expiresAt = c.Tags.Period()
	if notBefore.IsZero() || (!c.NotBefore.IsZero() && c.NotBefore > notBefore) {
		notBefore = c.NotBefore
	}

	if expiresAt.IsZero() || (!c.ExpiresAt.IsZero() && c.ExpiresAt < expiresAt) {
		expiresAt = c.ExpiresAt
	}

	return notBefore, expiresAt
}
