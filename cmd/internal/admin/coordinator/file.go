package coordinator

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Recent is how long a list counts as the one that people are working on. Until then, signing continues
// it instead of starting a list with new dates, which would void the signatures on its copies.
const Recent = 3 * day

const day = 24 * time.Hour

// IsRecent reports whether d was issued less than Recent ago.
func IsRecent(d *national.Document, now trust.Time) bool { return now.Sub(d.Issued) < Recent }

// Days returns the lifetime of d.
func Days(d *national.Document) int { return int(d.NextUpdate.Sub(d.Issued) / day) }

// isDraft reports whether d is the draft as the next list, whatever its dates.
func (c *Coordinator) isDraft(d *national.Document) bool {
	own, err := c.next(c.Draft, d.Issued, Days(d))
	return err == nil && own.Digest == d.Digest && !c.Discarded(d.Digest)
}

// offered returns the list in NewestFile if that is the draft, and otherwise nil.
func (c *Coordinator) offered() *national.Document {
	if d, err := keydir.ParseFile(c.NewestFile(), national.ReadTrusted); err == nil && c.isDraft(d) {
		return d
	}

	return nil
}

// toSign returns the draft as an unsigned list: the offered one if that is recent, and never a
// discarded one.
func (c *Coordinator) toSign(now trust.Time, days int) (*national.Document, error) {
	if d := c.offered(); d != nil && IsRecent(d, now) && Days(d) == days {
		now = d.Issued
	}

	for ; ; now++ {
		if d, err := c.next(c.Draft, now, days); err != nil || !c.Discarded(d.Digest) {
			return d, err
		}
	}
}

// majority reports whether any two complete lists have a signer in common. That key's memory then
// refuses the second list, so the draft may change while copies of it are out. Otherwise only
// freezing the list prevents two with one number.
func (c *Coordinator) majority() bool {
	if last := c.Last(); last != nil {
		return draft.QuorumsOverlap(&last.List)
	}

	return draft.QuorumsOverlap(&national.List{Keys: c.Draft.Keys, Threshold: c.Draft.Threshold})
}

// Offer brings NewestFile up to date, and returns its list or nil. That is the list that is being
// signed, or else the changed draft as an unsigned list, or else the last published list. Call
// TakeBack first, because signatures in the file are lost.
func (c *Coordinator) Offer(now trust.Time) (d *national.Document, err error) {
	d = c.offered()
	switch {
	case c.pending() != nil:
		d = c.pending()
	case d != nil:
		return d, nil
	case c.Changed() && c.majority():
		if d, err = c.toSign(now, signing.DefaultDays); err != nil {
			return nil, err
		}
	case c.Last() == nil:
		return nil, keydir.Remove(c.NewestFile())
	default:
		d = c.Last()
	}

	if raw, _ := keydir.Read(c.NewestFile()); bytes.Equal(raw, d.Raw) {
		return d, nil
	}

	return d, keydir.Write(c.NewestFile(), d.Raw)
}

// Prepare writes the next list to NewestFile for signers elsewhere, even if only its dates change.
// It needs no key.
func (c *Coordinator) Prepare(now trust.Time, days int) (*national.Document, error) {
	next := c.Next
	if !c.majority() {
		next = c.Freeze
	}

	d, err := next(now, days)
	if err != nil {
		return nil, err
	}

	return d, keydir.Write(c.NewestFile(), d.Raw)
}

// pending returns the list that is being signed, or nil.
func (c *Coordinator) pending() *national.Document {
	if _, err := c.Pending(); err != nil {
		return nil
	}

	d, _ := c.Next(0, 0) // the pending list has passed the same checks in Pending
	return d
}

// Expected returns the list that is being signed or offered, or nil.
func (c *Coordinator) Expected() *national.Document {
	if d := c.pending(); d != nil {
		return d
	}

	return c.offered()
}

// Expects reports whether Expected has a digest.
func (c *Coordinator) Expects(digest trust.Digest) bool {
	d := c.Expected()
	return d != nil && d.Digest == digest
}

// Take takes back the untrusted copy d of a list. The first valid signature on the draft freezes
// it. Any other fully signed successor of the last list may be at a node, so Take follows it and
// returns what Follow drops. A published list changes nothing. Refusals: Contradiction (an outdated
// or foreign copy).
func (c *Coordinator) Take(d *national.Document) (dropped []phrase.Text, _ error) {
	if published, err := c.List(d.Sequence); err == nil && published.Digest == d.Digest {
		return nil, nil
	}

	switch pending := c.pending(); {
	case pending != nil && pending.Digest == d.Digest:
		_, err := c.Merge(d.Raw)
		return nil, err
	case pending == nil && c.isDraft(d):
		return nil, c.freezeAs(d)
	case !c.Discarded(d.Digest) && c.checkComplete(d) == nil:
		return c.Follow(d)
	}

	return nil, trust.Refuse(
		trust.Contradiction,
		"the copy is another list, with digest %s, or the draft has changed since; have the signers sign %s",
		d.Digest.Short(), c.NewestFile(),
	)
}

// freezeAs offers the draft with the dates of its copy d, and freezes it if d has a valid signature.
func (c *Coordinator) freezeAs(d *national.Document) error {
	q, err := c.quorum(d)
	if err != nil {
		return err
	}

	p, err := q.Count(header(d))
	if err != nil {
		return err
	}

	if err := keydir.Write(c.NewestFile(), d.Raw); err != nil || p.Signatures+p.Before == 0 {
		return err
	}

	if _, err := c.Freeze(d.Issued, Days(d)); err != nil {
		return err
	}

	_, err = c.Merge(d.Raw)
	return err
}

// TakeBack takes the list in NewestFile, which signers may have signed in place or replaced. It
// renames a file that Take refuses, because that may be evidence, and says so in the result.
func (c *Coordinator) TakeBack() (notes []phrase.Text, _ error) {
	if !keydir.Exists(c.NewestFile()) {
		return nil, nil
	}

	raw, err := keydir.Read(c.NewestFile())
	if err != nil {
		return nil, err
	}

	d, err := national.Read(raw)
	if err == nil {
		notes, err = c.Take(d)
	}

	if _, refused := trust.AsRefusal(err); !refused {
		return notes, err
	}

	if d != nil {
		if signers, _ := d.Signers(); len(signers) == 0 { // an earlier offer
			return nil, nil
		}
	}

	renamed := filepath.Join(c.dir, keydir.UnusedName(c.dir, "refused-%d.json", 1))
	return []phrase.Text{
			phrase.New("%s was not the list that this directory expects, and is renamed to %s",
				c.NewestFile(), renamed),
		},
		os.Rename(c.NewestFile(), renamed)
}

func (c *Coordinator) discardedFile(digest trust.Digest) string {
	return filepath.Join(c.dir, "discarded", fmt.Sprint(digest, ".json"))
}

// Discarded reports whether the list with a digest was discarded here.
func (c *Coordinator) Discarded(digest trust.Digest) bool {
	return keydir.Exists(c.discardedFile(digest))
}

// Discard drops the list that is being signed or offered, and keeps a copy, so that the directory's
// keys may sign another list with its number. It fails like signing.Lifecycle.Discard.
func (c *Coordinator) Discard(neverPublished bool) error {
	d := c.pending()
	drop := func() error { return c.Lifecycle.Discard(neverPublished) }
	if p, err := c.Pending(); err == nil && p.Complete && !neverPublished {
		return signing.ErrComplete
	} else if err != nil {
		if d = c.offered(); d == nil {
			return err
		}

		drop = func() error { return keydir.Remove(c.NewestFile()) }
	}

	if err := os.MkdirAll(filepath.Dir(c.discardedFile(d.Digest)), 0o700); err != nil {
		return err
	}

	if err := keydir.Write(c.discardedFile(d.Digest), d.Raw); err != nil {
		return err
	}

	return drop()
}
