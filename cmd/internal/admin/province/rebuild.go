package province

import (
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A key directory that replaces a lost one has new keys, but must continue the last trust list.
// Revocations count only under the status keys of that list, and are found only with its subject
// keys. Other provinces still have the list, and the old nodes have the subject keys.

// ErrMissingLastList is returned when a key directory would sign its first trust list, although the
// province has a status log from an earlier epoch.
var ErrMissingLastList = trust.Refuse(trust.WrongSuccession,
	"this key directory is missing the province's last trust list, without which its revocations do not count; run `hutong province discard --restore --node URL` with a node of another province")

// IsKeyDirRebuilt reports whether the province has had an earlier epoch, while this directory has
// no published list.
func (l *TrustList) IsKeyDirRebuilt() bool {
	entry := l.membership.NationalEntry()
	return entry != nil && entry.Epoch > 1 && l.LastPublished() == nil
}

// ContinueFrom makes doc, a list of an earlier epoch, the draft and the last published list of a
// rebuilt directory. pastEntry is the province's authentic entry at the end of that epoch. The
// refusals are those of list.Document.CheckSigned.
func (l *TrustList) ContinueFrom(doc *list.Document, pastEntry *national.Province, now trust.Time) error {
	if err := doc.CheckSigned(pastEntry); err != nil {
		return err
	}

	return l.resetTo(doc, now)
}

// resetTo makes doc the draft and the last published list.
func (l *TrustList) resetTo(doc *list.Document, now trust.Time) error {
	draft := draftFromList(doc).clone()
	if l.IsKeyDirRebuilt() {
		draft.addLocalKeys(l.Draft)
	}

	// Save the draft first, so that publishing still fails after an interruption.
	if err := l.saveDraft(draft, now); err != nil {
		return err
	}

	return l.ResetTo(doc)
}

// addLocalKeys puts the operator and encryption keys of a rebuilt directory's draft into d, because
// the new nodes have no others.
func (d *Draft) addLocalKeys(localDraft Draft) {
	for _, key := range localDraft.OperatorStatusKeys {
		isListed := slices.ContainsFunc(d.OperatorStatusKeys, func(k list.StatusKey) bool {
			return k.Key.Equal(key.Key)
		})
		if !isListed {
			d.OperatorStatusKeys = append(d.OperatorStatusKeys, key)
			d.EncryptionKey = localDraft.EncryptionKey
		}
	}
}

// ImportSubjectKeys stores the given keys, oldest first, skipping those that the directory already
// has. It leaves the draft unchanged, and fails if the passphrase is wrong. Call WriteBundles
// afterwards.
func (p *Province) ImportSubjectKeys(keys []*statuslog.SubjectKey, protector keyfile.Protector) error {
	if err := p.checkProtector(protector); err != nil {
		return err
	}

	return p.updateState(func(s *State) error { return s.addSubjectKeys(p.dir, keys, protector) })
}

func (s *State) addSubjectKeys(dir string, keys []*statuslog.SubjectKey, protector keyfile.Protector) error {
	for _, key := range keys {
		if s.hasSubjectKey(key.Digest()) {
			continue
		}

		k := s.nextKeyEntry(dir, SubjectKey, "", 1)
		k.ID = trust.KeyID(key.Digest())
		if err := keyfile.SaveSubjectKey(filepath.Join(dir, k.File), key, protector); err != nil {
			return err
		}

		s.Keys = append(s.Keys, k)
	}

	return nil
}

func (s *State) hasSubjectKey(digest trust.Digest) bool {
	return slices.ContainsFunc(s.keysOf(SubjectKey, ""), func(k Key) bool { return k.ID == trust.KeyID(digest) })
}

// CheckSubjectKeys returns an UnknownKey refusal if doc names a subject key that the directory does
// not have.
func (s *State) CheckSubjectKeys(doc *list.Document) error {
	for _, digest := range doc.SubjectKeyDigests() {
		if !s.hasSubjectKey(digest) {
			return bundle.NewMissingSubjectKeyError(digest)
		}
	}

	return nil
}
