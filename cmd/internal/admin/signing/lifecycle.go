// Package signing collects the signatures of several people on one document, possibly on different
// machines and days. The national list and the trust list both pass through these steps:
//
//	draft → Preview → Sign (once per key) → pending → ToPublish, Published
//	                                                → Discard
//
// All signatures must cover the same bytes, so the first one freezes the content until the document
// is published or discarded. The caller keeps the draft, and describes its kind of document with
// Rules. The package does not use the network.
package signing

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// DefaultDays is the default lifetime of a list, about the six months of the EU's trusted lists
// (ETSI TS 119 612). Only in its last third do nodes warn, and does every publication renew an
// unchanged list. That third must therefore cover a month between publications, and a holiday. A long
// lifetime does not help an attacker who withholds newer lists, because heads name the newest list.
const DefaultDays = 180

var (
	// ErrPending is returned when the draft is changed while a list is being signed.
	ErrPending = errors.New("a list is being signed; publish it or discard it first")
	// ErrNothingPending is returned when there is no list to publish or discard.
	ErrNothingPending = errors.New("no list is being signed")
	// ErrComplete is returned when a fully signed list is discarded. A node may already have it.
	ErrComplete = errors.New(
		"the list has all its signatures and may have reached a node; two lists with the same number are equivocation",
	)
)

// A Header identifies a list.
type Header struct {
	Epoch  uint64 // 0 for a national list
	Number uint64
	Digest trust.Digest
	Raw    []byte // the envelope
}

// A Preview is what a signer reads before signing.
type Preview struct {
	Title      phrase.Text
	NextUpdate trust.Time
	Changes    []phrase.Text // since the last published list
	Summary    []Section     // the same changes in groups, the dangerous ones first; nil if Changes is short enough
	Warnings   []phrase.Text
}

// A Section is a group of changes in a Preview.
type Section = review.Section

// Rules describe one kind of list. D is its parsed form.
type Rules[D any] struct {
	Name    string // for messages, such as "trust list"
	Command string // for messages: the parent of the sign, publish and discard commands
	Read    func(raw []byte) (*D, error)
	Header  func(*D) Header
	// Next builds the unsigned successor of the last published list from the draft.
	Next func(now trust.Time, days int) (*D, error)
	// Review compares a list with the last published one.
	Review func(d *D, now trust.Time) *Preview
	// Quorum returns the keys that must sign a list. It fails if no signature can make the list
	// acceptable.
	Quorum func(*D) (Quorum, error)
	// Signing, if not nil, is called with the signed envelope before Sign stores it. An error drops
	// the signature.
	Signing func(keyFile string, signed []byte) error
	// Export, if not empty, is the path of a file that always contains the newest fully signed list.
	Export string
}

// A Lifecycle owns pending.json and published/ in a key directory. It is not safe for concurrent use.
type Lifecycle[D any] struct {
	rules   Rules[D]
	dir     string
	last    *D // nil before the first publication
	pending *D // nil unless a list is being signed
}

// Load reads the pending list and the last published list from dir.
func Load[D any](dir string, rules Rules[D]) (*Lifecycle[D], error) {
	l := &Lifecycle[D]{rules: rules, dir: dir}
	epoch, number, err := newestPublished(dir)
	if err == nil && number > 0 {
		l.last, err = l.ReadPublished(epoch, number)
	}

	if err != nil {
		return nil, err
	}

	if !keydir.Exists(l.pendingFile()) {
		return l, nil
	}

	if l.pending, err = keydir.ParseFile(l.pendingFile(), rules.Read); err != nil {
		return nil, err
	}

	if l.last != nil && rules.Header(l.pending).Digest == rules.Header(l.last).Digest {
		return l, l.clearPending() // Published was interrupted between its two writes
	}

	return l, nil
}

var publishedName = regexp.MustCompile(`^(?:([0-9]+)-)?([0-9]+)\.json$`)

func newestPublished(dir string) (epoch, number uint64, err error) {
	entries, err := os.ReadDir(filepath.Join(dir, "published"))
	for _, e := range entries {
		if m := publishedName.FindStringSubmatch(e.Name()); m != nil {
			s, _ := strconv.ParseUint(m[1], 10, 64) // 0 if the name has no epoch
			n, _ := strconv.ParseUint(m[2], 10, 64)
			if s > epoch || (s == epoch && n > number) {
				epoch = s
				number = n
			}
		}
	}

	return epoch, number, err
}

func publishedFile(dir string, epoch, number uint64) string {
	name := fmt.Sprintf("%06d.json", number)
	if epoch > 0 {
		name = fmt.Sprintf("%d-%s", epoch, name)
	}

	return filepath.Join(dir, "published", name)
}

func (l *Lifecycle[D]) pendingFile() string { return filepath.Join(l.dir, "pending.json") }

// ReadPublished reads a published list.
func (l *Lifecycle[D]) ReadPublished(epoch, number uint64) (*D, error) {
	return keydir.ParseFile(publishedFile(l.dir, epoch, number), l.rules.Read)
}

// Last returns the last published list, or nil.
func (l *Lifecycle[D]) Last() *D { return l.last }

// CheckEditable returns ErrPending while a list is being signed.
func (l *Lifecycle[D]) CheckEditable() error {
	if l.pending != nil {
		return fmt.Errorf("%w: `%s publish` or `%[2]s discard`", ErrPending, l.rules.Command)
	}

	return nil
}

// CheckDays checks the lifetime of a list. See Rules for name.
func CheckDays(name string, days int) error {
	if days < 1 || days > 365 {
		return fmt.Errorf("signing a %s: valid for %d days, want 1 to 365", name, days)
	}

	return nil
}

// toSign returns the pending list or, if there is none, builds one from the draft.
func (l *Lifecycle[D]) toSign(now trust.Time, days int) (d *D, q Quorum, err error) {
	if d = l.pending; d == nil {
		if err := CheckDays(l.rules.Name, days); err != nil {
			return nil, q, err
		}

		if d, err = l.rules.Next(now, days); err != nil {
			return nil, q, err
		}
	}

	q, err = l.rules.Quorum(d)
	return d, q, err
}

// Next returns the list that Sign would sign: the pending one, or else the draft.
func (l *Lifecycle[D]) Next(now trust.Time, days int) (*D, error) {
	d, _, err := l.toSign(now, days)
	return d, err
}

// Preview describes the list that Sign would sign.
func (l *Lifecycle[D]) Preview(now trust.Time, days int) (*Preview, error) {
	d, _, err := l.toSign(now, days)
	if err != nil {
		return nil, err
	}

	return l.rules.Review(d, now), nil
}

// Sign adds the signature of the key in keyFile. The first signature freezes the list, so later
// calls ignore now and days. A key outside the quorum is rejected with UnknownKey.
func (l *Lifecycle[D]) Sign(keyFile string, protector keyfile.Protector, now trust.Time, days int) (*Progress, error) {
	d, q, err := l.toSign(now, days)
	if err != nil {
		return nil, err
	}

	key, err := q.OpenKey(keyFile, protector)
	if err != nil {
		return nil, err
	}

	raw, err := AddSignature(l.rules.Header(d).Raw, key)
	if err == nil && l.rules.Signing != nil {
		err = l.rules.Signing(keyFile, raw)
	}

	if err != nil {
		return nil, err
	}

	return l.savePending(raw)
}

// Merge adds the signatures from a copy of the pending list that was signed on another machine.
// A copy of a different list is rejected with Contradiction.
func (l *Lifecycle[D]) Merge(signed []byte) (*Progress, error) {
	if l.pending == nil {
		return nil, fmt.Errorf("%w here, so this copy is old; start again with `prepare`", ErrNothingPending)
	}

	if _, err := l.rules.Read(signed); err != nil {
		return nil, err
	}

	q, err := l.rules.Quorum(l.pending)
	if err != nil {
		return nil, err
	}

	raw, err := mergeSignatures(l.rules.Header(l.pending).Raw, signed, slices.Concat(q.Keys, q.Before))
	if err != nil {
		return nil, err
	}

	return l.savePending(raw)
}

// Freeze makes the next list pending without a signature and returns it. A list that is already
// pending stays unchanged.
func (l *Lifecycle[D]) Freeze(now trust.Time, days int) (*D, error) {
	d, _, err := l.toSign(now, days)
	if err != nil {
		return nil, err
	}

	_, err = l.savePending(l.rules.Header(d).Raw)
	return d, err
}

func (l *Lifecycle[D]) savePending(raw []byte) (*Progress, error) {
	d, err := l.rules.Read(raw)
	if err != nil {
		return nil, err
	}

	p, err := l.progress(d) // before the write, so that a list which no node would accept is never completed
	if err != nil {
		return nil, err
	}

	p.Again = l.pending != nil && bytes.Equal(raw, l.rules.Header(l.pending).Raw)
	if err := keydir.Write(l.pendingFile(), raw); err != nil {
		return nil, err
	}

	l.pending = d
	if p.Complete {
		err = l.export(d)
	}

	return p, err
}

func (l *Lifecycle[D]) clearPending() error {
	l.pending = nil
	return keydir.Remove(l.pendingFile())
}

func (l *Lifecycle[D]) export(d *D) error {
	switch {
	case l.rules.Export == "":
		return nil
	case d == nil:
		return keydir.Remove(l.rules.Export)
	}

	return keydir.Write(l.rules.Export, l.rules.Header(d).Raw)
}

func (l *Lifecycle[D]) progress(d *D) (*Progress, error) {
	q, err := l.rules.Quorum(d)
	if err != nil {
		return nil, err
	}

	return q.Count(l.rules.Header(d))
}

// Pending returns the progress of the list that is being signed, or ErrNothingPending.
func (l *Lifecycle[D]) Pending() (*Progress, error) {
	if l.pending == nil {
		return nil, fmt.Errorf("%w; sign a %s with `%s sign`", ErrNothingPending, l.rules.Name, l.rules.Command)
	}

	return l.progress(l.pending)
}

// ToPublish returns the pending list or, if there is none, the last published one. It fails with
// ThresholdMissed if the pending list lacks signatures, and with ErrNothingPending if there is no
// list at all.
func (l *Lifecycle[D]) ToPublish() (*D, error) {
	if l.pending == nil && l.last != nil {
		return l.last, nil
	}

	p, err := l.Pending()
	if err == nil {
		err = p.checkComplete(l.rules.Name, l.rules.Command)
	}

	if err != nil {
		return nil, err
	}

	return l.pending, nil
}

// Published records that a node has accepted the list that ToPublish returned.
func (l *Lifecycle[D]) Published() error {
	if l.pending == nil {
		return nil // the last published list was sent to one more node
	}

	h := l.rules.Header(l.pending)
	if err := keydir.Write(publishedFile(l.dir, h.Epoch, h.Number), h.Raw); err != nil {
		return err
	}

	l.last = l.pending
	return l.clearPending()
}

// Discard drops the pending list, also from the Export file. It returns ErrComplete for a fully
// signed list unless the caller asserts that no node has received it.
func (l *Lifecycle[D]) Discard(neverPublished bool) error {
	p, err := l.Pending()
	if err != nil {
		return err
	}

	if p.Complete && !neverPublished {
		return ErrComplete
	}

	if err := l.export(l.last); err != nil {
		return err
	}

	return l.clearPending()
}

// Restore makes d the last published list, and drops the pending one. It renames the files of later
// lists to *.void.
func (l *Lifecycle[D]) Restore(d *D) error {
	h := l.rules.Header(d)
	if err := l.clearPending(); err != nil {
		return err
	}

	for {
		epoch, number, err := newestPublished(l.dir)
		if err != nil {
			return err
		}

		if epoch < h.Epoch || (epoch == h.Epoch && number <= h.Number) {
			break
		}

		later := publishedFile(l.dir, epoch, number)
		if err := os.Rename(later, later+".void"); err != nil {
			return err
		}
	}

	l.last = d
	if err := l.export(d); err != nil {
		return err
	}

	return keydir.Write(publishedFile(l.dir, h.Epoch, h.Number), h.Raw)
}

// Describe returns the name of this kind of list and the header of d.
func (l *Lifecycle[D]) Describe(d *D) (name string, h Header) { return l.rules.Name, l.rules.Header(d) }
