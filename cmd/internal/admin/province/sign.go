package province

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// ErrNoListKey is returned when a list must be signed and the directory has no list key.
var ErrNoListKey = errors.New("the key directory has no list key; specify one with --key, or use --out FILE to write the trust list for signing on another machine")

// PendingList returns the pending list and its signing progress, or nil.
func (l *TrustList) PendingList() (*list.Document, *signing.Progress) {
	progress, err := l.PendingProgress()
	if err != nil {
		return nil, nil
	}

	doc, err := l.NextList(0, 0) // the arguments are unused, because the pending list already has its dates
	if err != nil {
		return nil, nil
	}

	return doc, progress
}

// NewestSignedList returns the newest list that nodes would accept based on its epoch and
// signatures, or nil.
func (l *TrustList) NewestSignedList() *list.Document {
	pending, _ := l.PendingList()
	for _, d := range []*list.Document{pending, l.LastPublished()} {
		if d != nil && l.membership.NationalList != nil && d.CheckSigned(l.membership.NationalEntry()) == nil {
			return d
		}
	}

	return nil
}

// IsDueForRenewal reports whether doc is in the last third of its lifetime, in which nodes warn of
// its expiry.
func IsDueForRenewal(doc *list.Document, now trust.Time) bool {
	return now >= doc.NextUpdate-(doc.NextUpdate-doc.Issued)/3
}

// ListToSign returns the list for the next signature: the pending list if it still matches the
// draft and is not due for renewal, or else a new one. Deliver a complete pending list first,
// because a new list would replace it.
func (l *TrustList) ListToSign(now trust.Time, lifetimeDays int) (*list.Document, error) {
	if d, _ := l.PendingList(); l.MatchesDraft(d) && !IsDueForRenewal(d, now) {
		return d, nil
	}

	if err := signing.ValidateLifetime("trust list", lifetimeDays); err != nil {
		return nil, err
	}

	return l.buildValidatedList(now, lifetimeDays)
}

// DraftList returns the unsigned list that the draft yields.
func (l *TrustList) DraftList(now trust.Time) (*list.Document, error) {
	return l.buildValidatedList(now, signing.DefaultLifetimeDays)
}

// KeyFiles returns the files of list keys in the directory.
func (l *TrustList) KeyFiles() (files []string) {
	entries, _ := os.ReadDir(filepath.Join(l.dir, "keys")) // the directory may be on a medium that is not mounted
	for _, e := range entries {
		if isListKey, _ := filepath.Match("list-*.pem", e.Name()); isListKey {
			files = append(files, filepath.Join(l.dir, "keys", e.Name()))
		}
	}

	return files
}

// OpenKeys opens the list key in keyFile. If keyFile is empty, it opens every key in the directory
// that the national list names and that protector can open, since each officer may have their own
// passphrase. It fails if no key can be opened.
func (l *TrustList) OpenKeys(keyFile string, protector keyfile.Protector) (keys []*sm2sig.PrivateKey, err error) {
	quorum, err := l.membership.listQuorum()
	if err != nil {
		return nil, err
	}

	files := []string{keyFile}
	if keyFile == "" {
		files = l.KeyFiles()
	}

	var firstErr error
	for _, file := range files {
		key, err := quorum.OpenKey(file, protector)
		if err == nil {
			keys = append(keys, key)
		} else if firstErr == nil {
			firstErr = err
		}
	}

	if len(keys) == 0 {
		if firstErr != nil {
			return nil, firstErr
		}

		return nil, ErrNoListKey
	}

	return keys, nil
}

// SignWith makes doc, a result of ListToSign, the pending list and adds the signatures of keys. It
// drops any other pending list.
func (l *TrustList) SignWith(doc *list.Document, keys []*sm2sig.PrivateKey) (*signing.Progress, error) {
	signedList, err := AddSignatures(doc.Raw, keys)
	if err != nil {
		return nil, err
	}

	pending, progress := l.PendingList()
	if pending != nil && pending.Digest != doc.Digest && progress.Complete && pending.Epoch == doc.Epoch {
		return nil, fmt.Errorf("signing trust list %d: %w", doc.Number, signing.ErrFullySigned)
	}

	if l.isDraftUnsaved {
		if err := l.writeDraft(l.Draft); err != nil {
			return nil, err
		}
	}

	return l.ReplacePending(signedList)
}

// AddSignatures returns the envelope raw with the signatures of keys.
func AddSignatures(raw []byte, keys []*sm2sig.PrivateKey) (_ []byte, err error) {
	for _, key := range keys {
		if raw, err = signing.AddSignature(raw, key); err != nil {
			return nil, err
		}
	}

	return raw, nil
}
