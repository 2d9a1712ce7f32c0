package statuslog

import (
	"fmt"
	"maps"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Why is the reason why a leaf does not count.
type Why string

// The reasons. A leaf that counts has none.
const (
	Counts           Why = ""
	WrongProvince    Why = "wrong-province"       // batch and list name different provinces
	UnknownAuthority Why = "unknown-authority"    // no anchor of the list has the batch's authority
	NoKey            Why = "no-key"               // the authority has no status key with this id
	NotOperated      Why = "operator-not-allowed" // no anchor of the authority lets the operator sign
	NoOperatorKey    Why = "no-operator-key"      // no operator status key has this id
	OutsideSpan      Why = "outside-span"         // the key is listed, but none of its spans contains the position
	NotVerified      Why = "not-verified"         // the signature is wrong; the caller of Next finds this
	NumberNotAbove   Why = "number-not-above"     // at or below the number of the last leaf that counted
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
	province trust.Province
	keys     map[signer]listedKey
	operated map[string]bool // by authority: whether the operator may sign for it
	last     map[string]uint64
}

// signer identifies a key of an authority, or of the operator if authority is empty.
type signer struct {
	authority string
	key       trust.KeyID
}

type listedKey struct {
	key   *sm2sig.PublicKey
	spans []list.KeySpan
}

// CounterOf returns a counter that knows only key ids, so Key and Signer return nil keys. It
// resumes from last, the result of Last under the same list. Under a different list, pass nil and
// count from the first leaf.
func CounterOf(s *list.Signers, last map[string]uint64) *Counter {
	c := &Counter{
		province: s.Province,
		keys:     map[signer]listedKey{},
		operated: map[string]bool{},
		last:     map[string]uint64{},
	}
	c.operated[DisputeAuthority] = true
	c.operated[CRLAuthority] = true
	maps.Copy(c.last, last)
	for _, a := range s.Authorities {
		c.operated[a.Code] = a.OperatorMaySign
		for _, k := range a.Keys {
			c.addSpan(a.Code, nil, k)
		}
	}

	for _, k := range s.OperatorKeys {
		c.addSpan("", nil, k)
	}

	return c
}

// NewCounter returns a counter positioned before the first leaf. Later changes to l do not affect it.
func NewCounter(l *list.List) *Counter {
	c := CounterOf(&list.Signers{Province: l.Province}, nil)
	for i := range l.Anchors {
		a := &l.Anchors[i]
		c.operated[a.Authority] = c.operated[a.Authority] || a.StatusSigner == list.SignerOperator
		for _, k := range a.StatusKeys {
			c.add(a.Authority, k)
		}
	}

	for _, k := range l.OperatorStatusKeys {
		c.add("", k)
	}

	return c
}

func (c *Counter) add(authority string, k list.StatusKey) {
	if k.Key == nil {
		return
	}

	c.addSpan(authority, k.Key, list.KeySpan{ID: k.Key.ID(), From: k.From, Until: k.Until})
}

func (c *Counter) addSpan(authority string, key *sm2sig.PublicKey, k list.KeySpan) {
	if k.Until != nil {
		k.Until = new(*k.Until)
	}

	who := signer{authority, k.ID}
	held := c.keys[who]
	c.keys[who] = listedKey{key: key, spans: append(held.spans, k)}
}

// Key returns the key that must have signed the leaf, or the reason why there is none. It ignores
// numbers and does not change c.
func (c *Counter) Key(m LeafMeta) (*sm2sig.PublicKey, Why) {
	listed, why := c.listed(m)
	if why != Counts {
		return nil, why
	}

	for _, s := range listed.spans {
		if s.From <= m.Position && (s.Until == nil || m.Position < *s.Until) {
			return listed.key, Counts
		}
	}

	return nil, OutsideSpan
}

// CheckSigner is like Key but returns a refusal: ForeignProvince, UnknownAuthority or UnknownKey.
// The error also wraps list.ErrOutsideSpan if the key is listed for other positions.
func (c *Counter) CheckSigner(m LeafMeta) error {
	switch _, why := c.Key(m); why {
	case Counts:
		return nil
	case UnknownAuthority:
		return trust.Refuse(trust.UnknownAuthority, "no anchor of %s has the authority %.40q", c.province, m.Authority)
	case NotOperated:
		return trust.Refuse(trust.UnknownKey, "no anchor of the authority %.40q lets the operator of %s sign",
			m.Authority, c.province)
	case OutsideSpan:
		return fmt.Errorf("%w: %w",
			list.ErrOutsideSpan, trust.Refuse(trust.UnknownKey, "key %s at position %d", m.KeyID.Short(), m.Position))
	case WrongProvince:
		return trust.Refuse(trust.ForeignProvince, "status batch of %s, want of %s", m.Province, c.province)
	}

	return trust.Refuse(trust.UnknownKey, "key %s is not a status key of the authority %.40q",
		m.KeyID.Short(), m.Authority)
}

// Signer returns the key that the list gives the leaf's signer at any position, or nil. Keys are
// never removed from lists, so nil means that no honest cluster has accepted the leaf.
func (c *Counter) Signer(m LeafMeta) *sm2sig.PublicKey {
	listed, _ := c.listed(m)
	return listed.key
}

// listed returns the key of the leaf's signer with its spans, or the reason why there is none.
func (c *Counter) listed(m LeafMeta) (listedKey, Why) {
	if m.Province != c.province {
		return listedKey{}, WrongProvince
	}

	operated, known := c.operated[m.Authority]
	if !known {
		return listedKey{}, UnknownAuthority
	}

	who := signer{m.Authority, m.KeyID}
	whyMissing := NoKey
	if m.Operator {
		if !operated {
			return listedKey{}, NotOperated
		}

		who = signer{"", m.KeyID}
		whyMissing = NoOperatorKey
	}

	listed, ok := c.keys[who]
	if !ok {
		return listedKey{}, whyMissing
	}

	return listed, Counts
}

// Next reports whether the next leaf counts, and if not, why. Pass each leaf once, in log order,
// and only if its signature has been verified under the key that Key returns.
func (c *Counter) Next(m LeafMeta) (counts bool, why Why) {
	if _, why := c.Key(m); why != Counts {
		return false, why
	}

	last := c.last[m.Authority]
	if m.Number <= last {
		return false, NumberNotAbove
	}

	c.last[m.Authority] = m.Number
	return true, Counts
}

// Last returns the number of each authority's last counting leaf. Together with the list, this is
// the whole state of a counter.
func (c *Counter) Last() map[string]uint64 { return maps.Clone(c.last) }

// Expected returns the number that the authority's next batch should have.
func (c *Counter) Expected(authority string) uint64 { return c.last[authority] + 1 }

// Operated reports whether the operator may sign for an authority.
func (c *Counter) Operated(authority string) bool { return c.operated[authority] }
