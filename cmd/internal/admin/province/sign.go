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
var ErrNoListKey = errors.New(
	"no list key is in the key directory; name one with --key, or write the list for another machine with --out FILE",
)

// BeingSigned returns the pending list and its signatures, or nil.
func (l *TrustList) BeingSigned() (*list.Document, *signing.Progress) {
	progress, err := l.Pending()
	if err != nil {
		return nil, nil
	}

	d, err := l.Next(0, 0) // the pending list has its dates
	if err != nil {
		return nil, nil
	}

	return d, progress
}

// Newest returns the newest list that nodes would accept by its epoch and signatures, or nil.
func (l *TrustList) Newest() *list.Document {
	pending, _ := l.BeingSigned()
	for _, d := range []*list.Document{pending, l.Last()} {
		if d != nil && l.enrollment.National != nil && d.CheckSigned(l.enrollment.Entry()) == nil {
			return d
		}
	}

	return nil
}

// Due reports whether d is in the last third of its lifetime, in which nodes warn of its expiry.
func Due(d *list.Document, now trust.Time) bool { return now >= d.NextUpdate-(d.NextUpdate-d.Issued)/3 }

// ToSign returns the list for the next signature: the pending list if it still matches the draft
// and is not Due, or else a new one. Deliver a complete pending list first, because a new list
// would replace it.
func (l *TrustList) ToSign(now trust.Time, days int) (*list.Document, error) {
	if d, _ := l.BeingSigned(); l.IsDraft(d) && !Due(d, now) {
		return d, nil
	}

	if err := signing.CheckDays("trust list", days); err != nil {
		return nil, err
	}

	return l.next(now, days)
}

// Drafted returns the unsigned list that the draft yields.
func (l *TrustList) Drafted(now trust.Time) (*list.Document, error) {
	return l.next(now, signing.DefaultDays)
}

// KeyFiles returns the files of list keys in the directory.
func (l *TrustList) KeyFiles() (files []string) {
	entries, _ := os.ReadDir(filepath.Join(l.dir, "keys")) // the directory may be on a medium that is not mounted
	for _, e := range entries {
		if is, _ := filepath.Match("list-*.pem", e.Name()); is {
			files = append(files, filepath.Join(l.dir, "keys", e.Name()))
		}
	}

	return files
}

// OpenKeys opens the list key in the file chosen. If that is empty, it opens those of the directory
// that the national list names and protector can open, since each officer may have a passphrase of
// their own. It fails if there is none.
func (l *TrustList) OpenKeys(chosen string, protector keyfile.Protector) (keys []*sm2sig.PrivateKey, err error) {
	q, err := l.enrollment.quorum()
	if err != nil {
		return nil, err
	}

	files := []string{chosen}
	if chosen == "" {
		files = l.KeyFiles()
	}

	var first error
	for _, file := range files {
		key, err := q.OpenKey(file, protector)
		if err == nil {
			keys = append(keys, key)
		} else if first == nil {
			first = err
		}
	}

	if len(keys) == 0 {
		if first != nil {
			return nil, first
		}

		return nil, ErrNoListKey
	}

	return keys, nil
}

// SignWith makes d, a result of ToSign, the pending list and adds the signatures of keys. It drops
// another pending list.
func (l *TrustList) SignWith(d *list.Document, keys []*sm2sig.PrivateKey) (*signing.Progress, error) {
	signed, err := AddSignatures(d.Raw, keys)
	if err != nil {
		return nil, err
	}

	pending, progress := l.BeingSigned()
	if pending != nil && pending.Digest != d.Digest && progress.Complete && pending.Epoch == d.Epoch {
		return nil, fmt.Errorf("signing trust list %d: %w", d.Number, signing.ErrComplete)
	}

	return l.Replace(signed)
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
