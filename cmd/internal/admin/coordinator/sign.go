package coordinator

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/signer"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// next returns the list that follows the last published one.
func (c *Coordinator) next(d Draft, now trust.Time, days int) (*national.Document, error) {
	return d.after(c.Last(), now, days)
}

// after returns the unsigned list with the content of d that follows last, which may be nil.
func (d Draft) after(last *national.Document, now trust.Time, days int) (*national.Document, error) {
	if err := signing.CheckDays("national list", days); err != nil {
		return nil, err
	}

	l := &national.List{
		Version:             national.FormatVersion,
		Sequence:            1,
		Issued:              now,
		Operator:            d.Operator,
		Keys:                d.Keys,
		Threshold:           d.Threshold,
		Roots:               d.Roots,
		Provinces:           d.Provinces,
		Policy:              d.Policy,
		RevokedCertificates: d.RevokedCertificates,
		OutsideCodes:        d.OutsideCodes,
		Catalogue:           d.Catalogue,
		Extensions:          d.Extensions,
	}
	if last != nil {
		l.Sequence = last.Sequence + 1
		l.Previous = last.Digest
		l.Issued = max(now, last.Issued)
	}

	for i := range l.Provinces {
		// A withdrawal must not postdate the list. Change may have moved it one second ahead.
		if p := &l.Provinces[i]; p.Status == national.Withdrawn && p.Since == l.Issued+1 {
			l.Issued = p.Since
		}
	}

	l.Provinces = d.dated(last, l.Issued.Add(retireAfter)).Provinces
	l.NextUpdate = l.Issued.Add(time.Duration(days) * 24 * time.Hour)
	raw, err := l.Sign()
	if err != nil {
		return nil, err
	}

	return national.Read(raw)
}

// NewestFile returns the path of the list to pass on: see Offer.
func (c *Coordinator) NewestFile() string { return filepath.Join(c.dir, newestFile) }

// PublishedFile returns the path of a published list.
func (c *Coordinator) PublishedFile(number uint64) string {
	return filepath.Join(c.dir, "published", fmt.Sprintf("%06d.json", number))
}

// Chain returns the lists from number from up to newest, for a node that is behind.
func (c *Coordinator) Chain(from uint64, newest *national.Document) (chain [][]byte, _ error) {
	for n := max(from, 1); n < newest.Sequence; n++ {
		d, err := c.List(n)
		if err != nil {
			return nil, err
		}

		chain = append(chain, d.Raw)
	}

	return append(chain, newest.Raw), nil
}

func header(d *national.Document) signing.Header {
	return signing.Header{Number: d.Sequence, Digest: d.Digest, Raw: d.Raw}
}

// review compares d with last, which may be nil. If d raises the format version, review names the
// provinces that are behind.
func review(last, d *national.Document, behind []trust.Province) *signing.Preview {
	var old *national.List
	if last != nil {
		old = &last.List
	}

	p := &signing.Preview{
		Title:      phrase.New("national list %d", d.Sequence),
		NextUpdate: d.NextUpdate,
		Changes:    national.Diff(old, &d.List),
	}
	p.Warnings = national.DangerousChanges(last, d)
	if last != nil && d.NextUpdate < last.NextUpdate {
		p.Warnings = append(p.Warnings, phrase.New("It expires sooner than the list before it."))
	}

	if version := d.Policy.FormatVersion; old != nil && version > old.Policy.FormatVersion {
		for _, code := range behind {
			p.Changes = append(
				p.Changes,
				phrase.New(
					"%s: NOT ALL OF ITS NODES AND MIRRORS READ format version %d: its credentials are indeterminate until they are upgraded",
					code,
					version,
				),
			)
		}
	}

	return p
}

func ownQuorum(d *national.Document) signing.Quorum {
	return signing.Quorum{Keys: d.Keys, Threshold: d.Threshold, Description: "a key of the national list"}
}

// quorum also requires the previous list's keys if d changes the keys or the threshold.
func (c *Coordinator) quorum(d *national.Document) (signing.Quorum, error) {
	return quorumAfter(d, c.Last())
}

// CountCopy counts the signatures on a copy of a list. If last is nil, it cannot count those of the
// previous list's keys.
func CountCopy(d, last *national.Document) (*signing.Progress, error) {
	q, err := quorumAfter(d, last)
	if err != nil {
		return nil, err
	}

	return q.Count(header(d))
}

func quorumAfter(d, last *national.Document) (signing.Quorum, error) {
	q := ownQuorum(d)
	if last == nil {
		return q, nil
	}

	if d.Threshold != last.Threshold ||
		!slices.EqualFunc(d.Keys, last.Keys, func(x, y national.Key) bool { return x.Key.Equal(y.Key) }) {
		q.Before = last.Keys
		q.BeforeThreshold = last.Threshold
	}

	return q, checkFollows(d, last)
}

// checkFollows applies the nodes' succession check but tolerates missing signatures.
func checkFollows(d, last *national.Document) error {
	err := d.CheckFollows(last)
	if r, ok := trust.AsRefusal(err); ok && r.Code == trust.ThresholdMissed {
		return nil
	}

	return err
}

// PreviewCopy describes a copy of the pending list to a signer on another machine. If last is nil,
// it describes the whole list.
func PreviewCopy(d, last *national.Document) (*signing.Preview, error) {
	if last != nil {
		if err := checkFollows(d, last); err != nil {
			return nil, err
		}
	}

	return review(last, d, nil), nil
}

// SignCopy signs a copy of the pending list without the key directory. The key must be in that list
// or in last, which may be nil. Refusals: UnknownKey, and those of signer.Note.
func SignCopy(
	d, last *national.Document,
	keyFile string,
	protector keyfile.Protector,
	discarded signer.Discarded,
) ([]byte, error) {
	q := ownQuorum(d)
	if last != nil {
		q.Before = last.Keys
	}

	key, err := q.OpenKey(keyFile, protector)
	if err != nil {
		return nil, err
	}

	raw, err := signing.AddSignature(d.Raw, key)
	if err != nil {
		return nil, err
	}

	return raw, signer.Note(keyFile, raw, discarded)
}
