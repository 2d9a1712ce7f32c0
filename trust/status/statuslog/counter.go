package statuslog

import (
	"fmt"
	"maps"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An IgnoreReason is the reason why a leaf does not count.
type IgnoreReason string

// The reasons for ignoring a leaf. A leaf that counts has the empty reason.
const (
	NotIgnored         IgnoreReason = ""
	WrongProvince      IgnoreReason = "wrong-province"       // batch and list name different provinces
	UnknownAuthority   IgnoreReason = "unknown-authority"    // no anchor of the list has the batch's authority
	NoKey              IgnoreReason = "no-key"               // the authority has no status key with this id
	OperatorNotAllowed IgnoreReason = "operator-not-allowed" // no anchor of the authority lets the operator sign
	NoOperatorKey      IgnoreReason = "no-operator-key"      // no operator status key has this id
	// the key is listed, but none of its spans contains the position
	OutsideSpan IgnoreReason = "outside-span"
	// the signature is invalid; the caller of CountLeaf detects this
	NotVerified    IgnoreReason = "not-verified"
	NumberNotAbove IgnoreReason = "number-not-above" // at or below the number of the last leaf that counted
)

// LeafMeta is the input of a Counter: a leaf's position and the header of its batch.
type LeafMeta struct {
	Position  uint64
	Province  trust.Province
	Authority string
	Number    uint64
	KeyID     trust.KeyID
	Operator  bool
}

// Meta returns the LeafMeta of s for a leaf at position.
func (s *SignedBatch) Meta(position uint64) LeafMeta {
	return LeafMeta{
		Position:  position,
		Province:  s.Province,
		Authority: s.Authority,
		Number:    s.Number,
		KeyID:     s.KeyID,
		Operator:  s.Operator,
	}
}

// A Counter decides which leaves of a log count under one trust list (rules L3 and L4). It depends
// on nothing else and is not safe for concurrent use.
type Counter struct {
	province         trust.Province
	keys             map[signerID]listedKey
	operatorAllowed  map[string]bool // by authority: whether the operator may sign for it
	lastBatchNumbers map[string]uint64
	sharedNumbers    map[string]uint64 // the last result of LastBatchNumbers; nil once it is outdated
}

// signerID identifies a key of an authority, or of the operator if authority is empty.
type signerID struct {
	authority string
	keyID     trust.KeyID
}

type listedKey struct {
	key   *sm2sig.PublicKey
	spans []list.KeySpan
}

// ResumeCounter returns a counter that knows only key IDs, so KeyAtPosition and SignerKey return
// nil keys. It resumes from lastBatchNumbers, the result of LastBatchNumbers under the same trust
// list. Under a different list, pass nil and count from the first leaf.
func ResumeCounter(signers *list.Signers, lastBatchNumbers map[string]uint64) *Counter {
	c := &Counter{
		province:         signers.Province,
		keys:             map[signerID]listedKey{},
		operatorAllowed:  map[string]bool{},
		lastBatchNumbers: map[string]uint64{},
	}
	c.operatorAllowed[DisputeAuthority] = true
	c.operatorAllowed[CRLAuthority] = true
	maps.Copy(c.lastBatchNumbers, lastBatchNumbers)
	for _, a := range signers.Authorities {
		c.operatorAllowed[a.Code] = a.OperatorMaySign
		for _, k := range a.Keys {
			c.addSpan(a.Code, nil, k)
		}
	}

	for _, k := range signers.OperatorKeys {
		c.addSpan("", nil, k)
	}

	return c
}

// NewCounter returns a counter positioned before the first leaf. Later changes to trustList do not
// affect it.
func NewCounter(trustList *list.List) *Counter {
	c := ResumeCounter(&list.Signers{Province: trustList.Province}, nil)
	for i := range trustList.Anchors {
		a := &trustList.Anchors[i]
		c.operatorAllowed[a.Authority] = c.operatorAllowed[a.Authority] || a.StatusSigner == list.SignerOperator
		for _, k := range a.StatusKeys {
			c.addKey(a.Authority, k)
		}
	}

	for _, k := range trustList.OperatorStatusKeys {
		c.addKey("", k)
	}

	return c
}

func (c *Counter) addKey(authority string, k list.StatusKey) {
	if k.Key == nil {
		return
	}

	c.addSpan(authority, k.Key, list.KeySpan{ID: k.Key.ID(), From: k.From, Until: k.Until})
}

func (c *Counter) addSpan(authority string, key *sm2sig.PublicKey, span list.KeySpan) {
	if span.Until != nil {
		span.Until = new(*span.Until)
	}

	signer := signerID{authority, span.ID}
	existingKey := c.keys[signer]
	c.keys[signer] = listedKey{key: key, spans: append(existingKey.spans, span)}
}

// KeyAtPosition returns the key that must have signed the leaf, or the reason why there is none. It
// ignores numbers and does not change c.
func (c *Counter) KeyAtPosition(leaf LeafMeta) (*sm2sig.PublicKey, IgnoreReason) {
	signerKey, reason := c.lookupKey(leaf)
	if reason != NotIgnored {
		return nil, reason
	}

	for _, s := range signerKey.spans {
		if s.From <= leaf.Position && (s.Until == nil || leaf.Position < *s.Until) {
			return signerKey.key, NotIgnored
		}
	}

	return nil, OutsideSpan
}

// CheckSigner is like KeyAtPosition but returns a refusal: ForeignProvince, UnknownAuthority or
// UnknownKey. The error also wraps list.ErrOutsideSpan if the key is listed for other positions.
func (c *Counter) CheckSigner(leaf LeafMeta) error {
	switch _, reason := c.KeyAtPosition(leaf); reason {
	case NotIgnored:
		return nil
	case UnknownAuthority:
		return trust.Refuse(trust.UnknownAuthority, "%s has no anchor for authority %.40q", c.province, leaf.Authority)
	case OperatorNotAllowed:
		return trust.Refuse(trust.UnknownKey, "no anchor of authority %.40q allows the operator of %s to sign",
			leaf.Authority, c.province)
	case OutsideSpan:
		return fmt.Errorf("%w: %w",
			list.ErrOutsideSpan,
			trust.Refuse(trust.UnknownKey, "key %s at position %d", leaf.KeyID.Short(), leaf.Position))
	case WrongProvince:
		return trust.Refuse(trust.ForeignProvince, "province mismatch: the status batch is from %s, expected %s",
			leaf.Province, c.province)
	}

	return trust.Refuse(trust.UnknownKey, "key %s is not a status key of the authority %.40q",
		leaf.KeyID.Short(), leaf.Authority)
}

// SignerKey returns the key that the trust list has for the leaf's signer at any position, or nil.
// Keys are never removed from lists, so nil means that no honest cluster has accepted the leaf.
func (c *Counter) SignerKey(leaf LeafMeta) *sm2sig.PublicKey {
	signerKey, _ := c.lookupKey(leaf)
	return signerKey.key
}

// lookupKey returns the key of the leaf's signer with its spans, or the reason why there is none.
func (c *Counter) lookupKey(leaf LeafMeta) (listedKey, IgnoreReason) {
	if leaf.Province != c.province {
		return listedKey{}, WrongProvince
	}

	operatorAllowed, isKnownAuthority := c.operatorAllowed[leaf.Authority]
	if !isKnownAuthority {
		return listedKey{}, UnknownAuthority
	}

	signer := signerID{leaf.Authority, leaf.KeyID}
	missingKeyReason := NoKey
	if leaf.Operator {
		if !operatorAllowed {
			return listedKey{}, OperatorNotAllowed
		}

		signer = signerID{"", leaf.KeyID}
		missingKeyReason = NoOperatorKey
	}

	signerKey, ok := c.keys[signer]
	if !ok {
		return listedKey{}, missingKeyReason
	}

	return signerKey, NotIgnored
}

// CountLeaf reports whether the next leaf counts, and if not, why. Pass each leaf once, in log
// order, and only if its signature has been verified under the key that KeyAtPosition returns.
func (c *Counter) CountLeaf(leaf LeafMeta) (counts bool, reason IgnoreReason) {
	if _, reason := c.KeyAtPosition(leaf); reason != NotIgnored {
		return false, reason
	}

	lastNumber := c.lastBatchNumbers[leaf.Authority]
	if leaf.Number <= lastNumber {
		return false, NumberNotAbove
	}

	c.lastBatchNumbers[leaf.Authority] = leaf.Number
	c.sharedNumbers = nil
	return true, NotIgnored
}

// LastBatchNumbers returns the number of each authority's last counting leaf. Together with the
// list, this is the whole state of a counter. The result never changes, and the caller must not
// modify it. It is copied again only after another leaf has counted.
func (c *Counter) LastBatchNumbers() map[string]uint64 {
	if c.sharedNumbers == nil {
		c.sharedNumbers = maps.Clone(c.lastBatchNumbers)
	}

	return c.sharedNumbers
}

// NextBatchNumber returns the number that the authority's next batch should have.
func (c *Counter) NextBatchNumber(authority string) uint64 { return c.lastBatchNumbers[authority] + 1 }

// CanOperatorSign reports whether the operator may sign for an authority.
func (c *Counter) CanOperatorSign(authority string) bool { return c.operatorAllowed[authority] }
