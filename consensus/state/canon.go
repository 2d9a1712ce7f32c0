package state

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Digest is the SHA-256 of all decisions up to an entry, in a canonical form. It shows whether
// nodes agree and never leaves the cluster.
type Digest [sha256.Size]byte

// String returns the first 12 hexadecimal digits, for logs.
func (d Digest) String() string { return hex.EncodeToString(d[:6]) }

// canon builds an unambiguous encoding: numbers as 8 big-endian bytes, texts and lists with a
// length prefix, digests unchanged.
type canon []byte

func (c canon) number(n uint64) canon            { return binary.BigEndian.AppendUint64(c, n) }
func (c canon) time(t trust.Time) canon          { return c.number(uint64(t)) }
func (c canon) text(s string) canon              { return append(c.number(uint64(len(s))), s...) }
func (c canon) digest(d [sha256.Size]byte) canon { return append(c, d[:]...) }
func (c canon) sum() Digest                      { return sha256.Sum256(c) }

func (c canon) flag(yes bool) canon {
	if yes {
		return append(c, 1)
	}

	return append(c, 0)
}

func (c canon) end(e logEnd) canon { return c.number(e.Position).time(e.Recorded) }

func (c canon) log(t *statuslog.Tree, e logEnd) canon {
	if t == nil {
		return c.flag(false)
	}

	return c.flag(true).number(t.Size()).digest(t.Root()).end(e)
}

// reply omits the message, which may differ between builds.
func (c canon) reply(r *Reply) canon {
	c = c.number(uint64(r.Outcome)).text(string(r.Code)).number(r.Got).number(r.Expected)
	c = c.number(uint64(len(r.Receipts)))
	for i := range r.Receipts {
		t := &r.Receipts[i]
		c = c.text(t.Authority).number(t.Number).number(t.Position).time(t.Recorded).
			digest(t.Digest).number(t.Leaf).number(uint64(t.First)).number(uint64(t.Count))
	}

	return c
}

// anchors appends the leader's findings about a list.
func (c canon) anchors(l *storedList) canon {
	if l == nil {
		return c.flag(false)
	}

	f := &l.Findings
	c = c.flag(true).number(f.Version).digest(f.InputDigest).flag(f.ListKeysRevoked)
	return c.number(f.AcceptedCount).number(f.RefusedCount).digest(sha256.Sum256(f.Outcomes))
}

// sumOfBatch returns the digest of a parsed batch that follows the digest before. It hashes in
// pieces, to avoid a copy of all events.
func sumOfBatch(before Digest, s *statuslog.SignedBatch) (sum Digest) {
	const piece = 2048
	h := sha256.New()
	c := make(canon, 0, 2*piece).digest(before).digest(s.Digest).text(s.Authority).number(s.Number).flag(s.Operator)
	for i := range s.Events {
		c = c.event(&s.Events[i])
		if len(c) >= piece {
			h.Write(c)
			c = c[:0]
		}
	}

	h.Write(c)
	h.Sum(sum[:0])
	return sum
}

func (c canon) event(e *statuslog.Event) canon {
	c = append(c, byte(e.Kind))
	c = c.digest(e.Subject).text(string(e.Status)).text(e.Reason).text(e.SourceStatusCode)
	c = c.time(e.Effective).time(e.Expires)
	c = c.flag(e.Successor != nil)
	if e.Successor != nil {
		c = c.text(string(e.Successor.Province)).digest(e.Successor.Subject)
	}

	c = c.flag(e.Corrects != nil)
	if e.Corrects != nil {
		c = c.number(e.Corrects.Position).number(uint64(e.Corrects.Index))
	}

	if e.Kind == statuslog.KindAffirmation {
		c = c.digest(*cmp.Or(e.Licence, &trust.Subject{}))
	}

	return c
}

func (c canon) member(m *Member) canon {
	return c.text(m.ID).text(m.Address).text(m.Peer).text(m.P2P).flag(m.Removed)
}
