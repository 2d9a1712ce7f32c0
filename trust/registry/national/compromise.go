package national

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// A Compromise pins the last data that counts of a session whose keys were stolen (docs/decisions/0061).
type Compromise struct {
	Head      HeadRef      `json:"head"`
	TrustList trust.Digest `json:"trustList"` // as in that head
	Log       LogState     `json:"log"`       // as in that head
}

// InCompromisedSession reports whether only the data that p.Compromised pins counts. The next session ends that.
func (p *Province) InCompromisedSession() bool {
	return p.Compromised != nil && p.Compromised.Head.Session == p.Session
}

func (p *Province) checkCompromise() error {
	c, at := p.Compromised, p.at()+".compromised"
	switch {
	case c == nil:
		return nil
	case c.Head.Session < 1 || c.Head.Sequence < 1 || c.Head.Digest.IsZero() || c.TrustList.IsZero():
		return trust.BadField(at, "names no head or no trust list")
	case c.Head.Session > p.Session:
		return trust.Inconsistent(at, "session %d, want at most the entry's %d", c.Head.Session, p.Session)
	case p.InCompromisedSession() && p.Status == Admitted:
		return trust.Inconsistent(p.at(), "is admitted in its compromised session %d; begin a new session first", p.Session)
	}
	return c.Log.Check(at + ".log")
}

// checkCompromiseFollows verifies that data which stopped counting stays out, and that the thief's keys end with the session.
func (p *Province) checkCompromiseFollows(old *Province) error {
	was, is := old.Compromised, p.Compromised
	stolen := func(k Key) bool {
		return slices.ContainsFunc(slices.Concat(old.ListKeys, old.HeadKeys), func(o Key) bool { return o.Key.Equal(k.Key) })
	}
	switch {
	case !equal(was, is) && (!p.InCompromisedSession() || p.Session != old.Session):
		return trust.Refuse(trust.WrongSuccession, "%s: compromised may change only to a head of session %d, and not together with the session", p.at(), old.Session)
	case !old.InCompromisedSession():
		return nil
	case *is != *was && is.Head.Sequence >= was.Head.Sequence:
		return trust.Refuse(trust.WrongSuccession, "%s: the last head that counts is %d; only an earlier one may replace it", p.at(), was.Head.Sequence)
	case p.Session == old.Session:
		return nil
	case !equal(p.LogState, &was.Log):
		return trust.Refuse(trust.WrongSuccession, "%s: the session after a compromise must begin with the pinned log: %s", p.at(), logLine(&was.Log))
	case slices.ContainsFunc(slices.Concat(p.ListKeys, p.HeadKeys), stolen):
		return trust.Refuse(trust.WrongSuccession, "%s: the session after a compromise must replace all list keys and head keys", p.at())
	}
	return nil
}
