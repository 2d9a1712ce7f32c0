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

// canonicalBuf builds an unambiguous encoding: numbers take 8 big-endian bytes, strings and lists
// have a length prefix, and digests are appended unchanged.
type canonicalBuf []byte

func (c canonicalBuf) number(n uint64) canonicalBuf            { return binary.BigEndian.AppendUint64(c, n) }
func (c canonicalBuf) time(t trust.Time) canonicalBuf          { return c.number(uint64(t)) }
func (c canonicalBuf) text(s string) canonicalBuf              { return append(c.number(uint64(len(s))), s...) }
func (c canonicalBuf) digest(d [sha256.Size]byte) canonicalBuf { return append(c, d[:]...) }
func (c canonicalBuf) sum() Digest                             { return sha256.Sum256(c) }

func (c canonicalBuf) flag(value bool) canonicalBuf {
	if value {
		return append(c, 1)
	}

	return append(c, 0)
}

func (c canonicalBuf) logEnd(e logEnd) canonicalBuf { return c.number(e.Position).time(e.RecordedAt) }

func (c canonicalBuf) log(t *statuslog.Tree, e logEnd) canonicalBuf {
	if t == nil {
		return c.flag(false)
	}

	return c.flag(true).number(t.Size()).digest(t.Root()).logEnd(e)
}

// reply appends a reply without its message, which may differ between builds.
func (c canonicalBuf) reply(r *Reply) canonicalBuf {
	c = c.number(uint64(r.Outcome)).text(string(r.Code)).number(r.GotNumber).number(r.ExpectedNumber)
	c = c.number(uint64(len(r.Receipts)))
	for i := range r.Receipts {
		receipt := &r.Receipts[i]
		c = c.text(receipt.Authority).number(receipt.Number).number(receipt.Position).time(receipt.RecordedAt).
			digest(receipt.Digest).
			number(receipt.LeafIndex).number(uint64(receipt.FirstEvent)).number(uint64(receipt.EventCount))
	}

	return c
}

// findings appends the leader's findings about a list.
func (c canonicalBuf) findings(l *storedList) canonicalBuf {
	if l == nil {
		return c.flag(false)
	}

	f := &l.Findings
	c = c.flag(true).number(f.Version).digest(f.InputDigest).flag(f.ListKeysRevoked)
	return c.number(f.AcceptedCount).number(f.RefusedCount).digest(sha256.Sum256(f.Outcomes))
}

// chainBatchDigest returns the digest of prev followed by a parsed batch. It hashes in chunks to
// avoid copying all events.
func chainBatchDigest(prev Digest, signedBatch *statuslog.SignedBatch) (sum Digest) {
	const chunkSize = 2048
	h := sha256.New()
	c := make(
		canonicalBuf,
		0,
		2*chunkSize,
	).digest(prev).
		digest(signedBatch.Digest).
		text(signedBatch.Authority).
		number(signedBatch.Number).
		flag(signedBatch.Operator)
	for i := range signedBatch.Events {
		c = c.event(&signedBatch.Events[i])
		if len(c) >= chunkSize {
			h.Write(c)
			c = c[:0]
		}
	}

	h.Write(c)
	h.Sum(sum[:0])
	return sum
}

func (c canonicalBuf) event(e *statuslog.Event) canonicalBuf {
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

func (c canonicalBuf) member(m *Member) canonicalBuf {
	return c.text(m.ID).text(m.Address).text(m.Peer).text(m.P2P).flag(m.Removed)
}
