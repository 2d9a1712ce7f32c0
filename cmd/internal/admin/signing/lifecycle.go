// Package signing collects the signatures of several people on one document, possibly on different
// machines and days. The national list and the trust list both pass through these steps:
//
//	draft → Preview → Sign (once per key) → pending → ListToPublish, MarkPublished
//	                                                → Discard
//
// All signatures must cover the same bytes, so the first one freezes the content until the document
// is published or discarded. The caller keeps the draft, and describes its kind of document with a
// ListKind. The package does not use the network.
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

// DefaultLifetimeDays is the default lifetime of a list, about the six months of the EU's trusted
// lists (ETSI TS 119 612). Nodes warn about expiry, and publishing renews an unchanged list, only
// in the last third of that lifetime. That third must therefore cover a month between publications,
// and a holiday. A long lifetime does not help an attacker who withholds newer lists, because heads
// name the newest list.
const DefaultLifetimeDays = 180

var (
	// ErrPending is returned when the draft is changed while a list is being signed.
	ErrPending = errors.New("a list is being signed; publish it or discard it first")
	// ErrNothingPending is returned when there is no list to publish or discard.
	ErrNothingPending = errors.New("no list is being signed")
	// ErrFullySigned is returned when a fully signed list is discarded. A node may already have it.
	ErrFullySigned = errors.New("the list is fully signed and may have reached a node; a second list with the same number would be equivocation")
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

// A ListKind describes one kind of list. D is its parsed form.
type ListKind[D any] struct {
	Name          string // for messages, such as "trust list"
	ParentCommand string // for messages: the parent of the sign, publish and discard commands
	Parse         func(raw []byte) (*D, error)
	Header        func(*D) Header
	// BuildNext builds the unsigned successor of the last published list from the draft.
	BuildNext func(now trust.Time, lifetimeDays int) (*D, error)
	// BuildPreview compares a list with the last published one.
	BuildPreview func(d *D, now trust.Time) *Preview
	// Quorum returns the keys that must sign a list. It fails if no signature can make the list
	// acceptable.
	Quorum func(*D) (Quorum, error)
	// OnSign, if not nil, is called with the signed envelope before Sign stores it. An error drops
	// the signature.
	OnSign func(keyFile string, signed []byte) error
	// ExportFile, if not empty, is the path of a file that always contains the newest fully signed
	// list.
	ExportFile string
}

// A Lifecycle owns pending.json and published/ in a key directory. It is not safe for concurrent use.
type Lifecycle[D any] struct {
	kind          ListKind[D]
	dir           string
	lastPublished *D // nil before the first publication
	pendingList   *D // nil unless a list is being signed
}

// Load reads the pending list and the last published list from dir.
func Load[D any](dir string, kind ListKind[D]) (*Lifecycle[D], error) {
	lifecycle := &Lifecycle[D]{kind: kind, dir: dir}
	epoch, number, err := newestPublished(dir)
	if err != nil {
		return nil, err
	}

	if number > 0 {
		lifecycle.lastPublished, err = lifecycle.ReadPublished(epoch, number)
		if err != nil {
			return nil, err
		}
	}

	if !keydir.Exists(lifecycle.pendingFile()) {
		return lifecycle, nil
	}

	if lifecycle.pendingList, err = keydir.ParseFile(lifecycle.pendingFile(), kind.Parse); err != nil {
		return nil, err
	}

	if lifecycle.lastPublished != nil &&
		kind.Header(lifecycle.pendingList).Digest == kind.Header(lifecycle.lastPublished).Digest {
		return lifecycle, lifecycle.clearPending() // MarkPublished was interrupted between its two writes
	}

	return lifecycle, nil
}

var publishedNamePattern = regexp.MustCompile(`^(?:([0-9]+)-)?([0-9]+)\.json$`)

func newestPublished(dir string) (epoch, number uint64, err error) {
	entries, err := os.ReadDir(filepath.Join(dir, "published"))
	for _, e := range entries {
		if m := publishedNamePattern.FindStringSubmatch(e.Name()); m != nil {
			fileEpoch, _ := strconv.ParseUint(m[1], 10, 64) // 0 if the name has no epoch
			fileNumber, _ := strconv.ParseUint(m[2], 10, 64)
			if fileEpoch > epoch || (fileEpoch == epoch && fileNumber > number) {
				epoch = fileEpoch
				number = fileNumber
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
	return keydir.ParseFile(publishedFile(l.dir, epoch, number), l.kind.Parse)
}

// LastPublished returns the last published list, or nil.
func (l *Lifecycle[D]) LastPublished() *D { return l.lastPublished }

// CheckEditable returns ErrPending while a list is being signed.
func (l *Lifecycle[D]) CheckEditable() error {
	if l.pendingList != nil {
		return fmt.Errorf("%w: `%s publish` or `%[2]s discard`", ErrPending, l.kind.ParentCommand)
	}

	return nil
}

// ValidateLifetime checks the lifetime of a list. See ListKind for name.
func ValidateLifetime(name string, days int) error {
	if days < 1 || days > 365 {
		return fmt.Errorf("signing a %s: lifetime is %d days, must be between 1 and 365", name, days)
	}

	return nil
}

// nextListAndQuorum returns the pending list or, if there is none, builds one from the draft.
func (l *Lifecycle[D]) nextListAndQuorum(now trust.Time, lifetimeDays int) (doc *D, quorum Quorum, err error) {
	if doc = l.pendingList; doc == nil {
		if err := ValidateLifetime(l.kind.Name, lifetimeDays); err != nil {
			return nil, quorum, err
		}

		if doc, err = l.kind.BuildNext(now, lifetimeDays); err != nil {
			return nil, quorum, err
		}
	}

	quorum, err = l.kind.Quorum(doc)
	return doc, quorum, err
}

// NextList returns the list that Sign would sign: the pending one, or else the draft.
func (l *Lifecycle[D]) NextList(now trust.Time, lifetimeDays int) (*D, error) {
	d, _, err := l.nextListAndQuorum(now, lifetimeDays)
	return d, err
}

// Preview describes the list that Sign would sign.
func (l *Lifecycle[D]) Preview(now trust.Time, lifetimeDays int) (*Preview, error) {
	d, _, err := l.nextListAndQuorum(now, lifetimeDays)
	if err != nil {
		return nil, err
	}

	return l.kind.BuildPreview(d, now), nil
}

// Sign adds the signature of the key in keyFile. The first signature freezes the list, so later
// calls ignore now and lifetimeDays. A key outside the quorum is rejected with UnknownKey.
func (l *Lifecycle[D]) Sign(
	keyFile string,
	protector keyfile.Protector,
	now trust.Time,
	lifetimeDays int,
) (*Progress, error) {
	doc, quorum, err := l.nextListAndQuorum(now, lifetimeDays)
	if err != nil {
		return nil, err
	}

	key, err := quorum.OpenKey(keyFile, protector)
	if err != nil {
		return nil, err
	}

	raw, err := AddSignature(l.kind.Header(doc).Raw, key)
	if err != nil {
		return nil, err
	}

	if l.kind.OnSign != nil {
		if err := l.kind.OnSign(keyFile, raw); err != nil {
			return nil, err
		}
	}

	return l.savePending(raw)
}

// MergeSignatures adds the signatures from a copy of the pending list that was signed on another
// machine. A copy of a different list is rejected with Contradiction.
func (l *Lifecycle[D]) MergeSignatures(signedCopy []byte) (*Progress, error) {
	if l.pendingList == nil {
		return nil, fmt.Errorf("%w here, so this copy is outdated; start signing again", ErrNothingPending)
	}

	if _, err := l.kind.Parse(signedCopy); err != nil {
		return nil, err
	}

	quorum, err := l.kind.Quorum(l.pendingList)
	if err != nil {
		return nil, err
	}

	raw, err := mergeSignatures(
		l.kind.Header(l.pendingList).Raw,
		signedCopy,
		slices.Concat(quorum.Keys, quorum.PreviousKeys),
	)
	if err != nil {
		return nil, err
	}

	return l.savePending(raw)
}

// FreezeNextList makes the next list pending without a signature and returns it. A list that is
// already pending stays unchanged.
func (l *Lifecycle[D]) FreezeNextList(now trust.Time, lifetimeDays int) (*D, error) {
	d, _, err := l.nextListAndQuorum(now, lifetimeDays)
	if err != nil {
		return nil, err
	}

	_, err = l.savePending(l.kind.Header(d).Raw)
	return d, err
}

func (l *Lifecycle[D]) savePending(raw []byte) (*Progress, error) {
	doc, err := l.kind.Parse(raw)
	if err != nil {
		return nil, err
	}

	// Check before writing, so that a list that no node would accept is never completed.
	progress, err := l.countSignatures(doc)
	if err != nil {
		return nil, err
	}

	progress.Again = l.pendingList != nil && bytes.Equal(raw, l.kind.Header(l.pendingList).Raw)
	if err := keydir.WriteFile(l.pendingFile(), raw); err != nil {
		return nil, err
	}

	l.pendingList = doc
	if progress.Complete {
		err = l.updateExportFile(doc)
	}

	return progress, err
}

func (l *Lifecycle[D]) clearPending() error {
	l.pendingList = nil
	return keydir.RemoveFile(l.pendingFile())
}

func (l *Lifecycle[D]) updateExportFile(doc *D) error {
	switch {
	case l.kind.ExportFile == "":
		return nil
	case doc == nil:
		return keydir.RemoveFile(l.kind.ExportFile)
	}

	return keydir.WriteFile(l.kind.ExportFile, l.kind.Header(doc).Raw)
}

func (l *Lifecycle[D]) countSignatures(doc *D) (*Progress, error) {
	q, err := l.kind.Quorum(doc)
	if err != nil {
		return nil, err
	}

	return q.CountSignatures(l.kind.Header(doc))
}

// PendingProgress returns the progress of the list that is being signed, or ErrNothingPending.
func (l *Lifecycle[D]) PendingProgress() (*Progress, error) {
	if l.pendingList == nil {
		return nil, fmt.Errorf("%w; sign a %s with `%s sign`", ErrNothingPending, l.kind.Name, l.kind.ParentCommand)
	}

	return l.countSignatures(l.pendingList)
}

// ListToPublish returns the pending list or, if there is none, the last published one. It fails
// with ThresholdMissed if the pending list is missing signatures, and with ErrNothingPending if
// there is no list at all.
func (l *Lifecycle[D]) ListToPublish() (*D, error) {
	if l.pendingList == nil && l.lastPublished != nil {
		return l.lastPublished, nil
	}

	progress, err := l.PendingProgress()
	if err != nil {
		return nil, err
	}

	if err := progress.checkComplete(l.kind.Name, l.kind.ParentCommand); err != nil {
		return nil, err
	}

	return l.pendingList, nil
}

// MarkPublished records that a node has accepted the list that ListToPublish returned.
func (l *Lifecycle[D]) MarkPublished() error {
	if l.pendingList == nil {
		return nil // the last published list was sent to one more node
	}

	header := l.kind.Header(l.pendingList)
	if err := keydir.WriteFile(publishedFile(l.dir, header.Epoch, header.Number), header.Raw); err != nil {
		return err
	}

	l.lastPublished = l.pendingList
	return l.clearPending()
}

// Discard drops the pending list and removes it from ExportFile. It returns ErrFullySigned for a
// fully signed list unless the caller asserts that no node has received it.
func (l *Lifecycle[D]) Discard(neverPublished bool) error {
	progress, err := l.PendingProgress()
	if err != nil {
		return err
	}

	if progress.Complete && !neverPublished {
		return ErrFullySigned
	}

	if err := l.updateExportFile(l.lastPublished); err != nil {
		return err
	}

	return l.clearPending()
}

// ResetTo makes doc the last published list, and drops the pending one. It renames the files of
// later lists to *.void.
func (l *Lifecycle[D]) ResetTo(doc *D) error {
	header := l.kind.Header(doc)
	if err := l.clearPending(); err != nil {
		return err
	}

	for {
		epoch, number, err := newestPublished(l.dir)
		if err != nil {
			return err
		}

		if epoch < header.Epoch || (epoch == header.Epoch && number <= header.Number) {
			break
		}

		laterFile := publishedFile(l.dir, epoch, number)
		if err := os.Rename(laterFile, laterFile+".void"); err != nil {
			return err
		}
	}

	l.lastPublished = doc
	if err := l.updateExportFile(doc); err != nil {
		return err
	}

	return keydir.WriteFile(publishedFile(l.dir, header.Epoch, header.Number), header.Raw)
}

// Describe returns the name of this kind of list and the header of d.
func (l *Lifecycle[D]) Describe(d *D) (name string, h Header) { return l.kind.Name, l.kind.Header(d) }
