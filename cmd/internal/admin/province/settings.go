package province

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/phrase"
)

// signedSettingsFile contains the newest signed province settings. It is written before a document
// leaves the directory, so that a number that a node may have accepted is never reused.
const signedSettingsFile = "settings.json"

// LastSettings returns the newest signed province settings, or nil if there are none.
func (p *Province) LastSettings() (*settings.SignedDocument, error) {
	path := filepath.Join(p.dir, signedSettingsFile)
	if !keydir.Exists(path) {
		return nil, nil
	}

	lastSettings, err := keydir.ParseFile(path, settings.Read)
	if err != nil {
		return nil, keydir.WithRemedy(err, "")
	}

	return lastSettings, nil
}

// DraftSettings returns the unnumbered province settings that access.yaml and settings.yaml yield.
func (p *Province) DraftSettings() (doc settings.Document, err error) {
	if doc.Access, err = p.accessFile.Principals(); err != nil {
		return doc, err
	}

	doc.Shared, err = p.SharedSettings()
	return doc, err
}

// CheckClientKey refuses a new requester's name that is missing from api.sharing.clientKeys, if
// other clients have keys and there is no default key. A token that is replaced under a new name would
// otherwise lose its encryption without notice.
func (p *Province) CheckClientKey(name string) error {
	draft, err := p.readSettingsFile()
	if err != nil {
		return err
	}

	sharing := draft.shared.API.Sharing
	if sharing == nil || len(sharing.ClientKeys) == 0 || sharing.PublicKey != "" {
		return nil
	}

	if _, hasEntry := sharing.ClientKeys[name]; hasEntry {
		return nil
	}

	return fmt.Errorf("%q has no key, so its CertShare responses would not be encrypted; under api.sharing.clientKeys in %s, add `%q: \"KEY\"` with the client's public key, or with an empty value for no encryption",
		name, p.path(SettingsFile), name)
}

func (p *Province) verifySettings(raw []byte) (*settings.SignedDocument, error) {
	return settings.Verify(
		raw,
		settings.Pin{Key: p.ConfigPublicKey(), Province: p.Code, ClusterID: p.ClusterID.String()},
	)
}

// IsSignedByCurrentKey reports whether the directory's current config key signed s, which may be
// nil.
func (p *Province) IsSignedByCurrentKey(s *settings.SignedDocument) bool {
	if s == nil {
		return false
	}

	_, err := p.verifySettings(s.Raw)
	return err == nil
}

// SignSettings signs and stores the content of doc, under a number above the directory's last one
// and above numberInForce.
func (p *Province) SignSettings(
	doc settings.Document,
	numberInForce uint64,
	protector keyfile.Protector,
	now trust.Time,
) (*settings.SignedDocument, error) {
	lastSettings, err := p.LastSettings()
	if err != nil {
		return nil, err
	}

	// The nodes compare numbers only between documents signed by the same key, so a new key need
	// not continue from a number that an attacker has inflated.
	if lastSettings != nil && (p.IsSignedByCurrentKey(lastSettings) || lastSettings.Number < strictjson.MaxInteger/2) {
		numberInForce = max(numberInForce, lastSettings.Number)
	}

	if numberInForce >= strictjson.MaxInteger {
		return nil, trust.Refuse(trust.TooLarge,
			"the province settings have reached the highest possible number, which means that the config key was stolen; run `hutong province key rotate config`")
	}

	key, err := p.OpenConfigKey(protector)
	if err != nil {
		return nil, err
	}

	doc.Province = p.Code
	doc.Cluster = p.ClusterID.String()
	doc.Number = numberInForce + 1
	doc.Issued = now
	doc.Access = append([]access.Principal{}, doc.Access...)
	raw, err := settings.Sign(doc, key)
	if err != nil {
		return nil, err
	}

	if err := keydir.WriteFile(filepath.Join(p.dir, signedSettingsFile), raw); err != nil {
		return nil, err
	}

	return settings.Read(raw)
}

// RevertSettings undoes SignSettings, so that no bundle carries a document that the nodes have
// refused. previousSettings is what LastSettings returned before, and may be nil. The number
// becomes free again, so the caller must know that no node has accepted the document.
func (p *Province) RevertSettings(previousSettings *settings.SignedDocument) error {
	if previousSettings == nil {
		return keydir.RemoveFile(p.path(signedSettingsFile))
	}

	return keydir.WriteFile(p.path(signedSettingsFile), previousSettings.Raw)
}

// EnsureSignedSettings returns the envelope of the newest province settings. It signs the draft
// only if there are none, so a bundle never publishes a change. After the config key has changed,
// it signs the newest settings again, without the entries that have been removed from the draft.
func (p *Province) EnsureSignedSettings(protector keyfile.Protector) ([]byte, error) {
	lastSettings, err := p.LastSettings()
	if err != nil {
		return nil, err
	}

	if p.IsSignedByCurrentKey(lastSettings) {
		return lastSettings.Raw, nil
	}

	doc, err := p.DraftSettings()
	if err != nil {
		return nil, err
	}

	if lastSettings != nil {
		draftEntries := principalsByEntryID(doc.Access)
		doc.Shared = lastSettings.Shared
		doc.Access = slices.DeleteFunc(lastSettings.Access, func(e access.Principal) bool {
			return draftEntries[e.EntryID()].Name == ""
		})
	}

	signedSettings, err := p.SignSettings(doc, 0, protector, trust.TimeOf(time.Now()))
	if err != nil {
		return nil, err
	}

	return signedSettings.Raw, nil
}

// RestoreSettings makes the province settings of a node the directory's newest, if they are not
// older, and resets access.yaml to them. It does not change settings.yaml, which is written by
// hand.
func (p *Province) RestoreSettings(nodeSettings api.Settings) (*settings.SignedDocument, error) {
	signedSettings, err := p.verifySettings(nodeSettings.Envelope)
	if err != nil {
		return nil, err
	}

	remainingEntries := settings.RemainingEntries(signedSettings.Access, nodeSettings.Removals)
	if err := access.WriteTokenFile(p.AccessFilePath(), remainingEntries); err != nil {
		return nil, err
	}

	return signedSettings, keydir.WriteFile(filepath.Join(p.dir, signedSettingsFile), signedSettings.Raw)
}

// ApplyAccessRemovals deletes from access.yaml the entries that were removed at the nodes, and
// returns the removals that applied.
func (p *Province) ApplyAccessRemovals(removals []api.Removal) ([]api.Removal, error) {
	principals, err := p.accessFile.Principals()
	if err != nil {
		return nil, err
	}

	draftEntries := principalsByEntryID(principals)
	appliedRemovals := slices.DeleteFunc(slices.Clone(removals), func(r api.Removal) bool {
		return draftEntries[r.Entry].Name == ""
	})
	if len(appliedRemovals) == 0 {
		return nil, nil
	}

	return appliedRemovals, access.WriteTokenFile(
		p.AccessFilePath(),
		settings.RemainingEntries(principals, appliedRemovals),
	)
}

func principalsByEntryID(principals []access.Principal) map[string]access.Principal {
	m := make(map[string]access.Principal, len(principals))
	for _, e := range principals {
		m[e.EntryID()] = e
	}

	return m
}

// maxShownImportedEntries is the number of imported tokens that SettingsChanges lists by name.
const maxShownImportedEntries = 20

// SettingsChanges describes how doc differs from prev, which may be nil. The result is empty if
// they have the same content.
// Unless showAll is set, one line stands for the entries that a large import has added, and one for
// the tokens of each large spreadsheet.
func SettingsChanges(prev *settings.SignedDocument, doc settings.Document, showAll bool) (changes []phrase.Text) {
	oldSettings := cmp.Or(prev, new(settings.SignedDocument))
	oldEntries := principalsByEntryID(oldSettings.Access)
	newEntries := principalsByEntryID(doc.Access)
	removedEntries := slices.DeleteFunc(slices.Clone(oldSettings.Access), func(e access.Principal) bool {
		return e.Equal(newEntries[e.EntryID()])
	})
	removedEntries, removedBySheet := splitOffLargeSheets(removedEntries, showAll)
	for _, e := range removedEntries {
		changes = append(changes, phrase.New("- access for %s", DescribeAccess(e)))
	}

	for _, name := range slices.Sorted(maps.Keys(removedBySheet)) {
		changes = append(changes, phrase.New("- the tokens of the spreadsheet %q for the programs of %d authorities; pass --all to list them",
			name, removedBySheet[name]))
	}

	addedEntries := slices.DeleteFunc(slices.Clone(doc.Access), func(e access.Principal) bool {
		return e.Equal(oldEntries[e.EntryID()])
	})
	addedEntries, addedBySheet := splitOffLargeSheets(addedEntries, showAll)
	for _, name := range slices.Sorted(maps.Keys(addedBySheet)) {
		changes = append(changes, phrase.New("+ the tokens of the spreadsheet %q for the programs of %d authorities; pass --all to list them",
			name, addedBySheet[name]))
	}

	hadAccess := map[string]bool{}
	for _, e := range oldSettings.Access {
		hadAccess[e.Authority] = true
	}

	var importedEntries []phrase.Text
	for _, e := range addedEntries {
		line := phrase.New("+ access for %s", DescribeAccess(e))
		imported := importedPrincipal(e.Authority)
		imported.Digest = e.Digest
		if e.Equal(imported) && !hadAccess[e.Authority] {
			importedEntries = append(importedEntries, line)
		} else {
			changes = append(changes, line)
		}
	}

	if len(importedEntries) > maxShownImportedEntries && !showAll {
		importedEntries = []phrase.Text{phrase.New("+ a first token for the program of each of %d authorities; pass --all to list them",
			len(importedEntries))}
	}

	changes = append(changes, importedEntries...)
	if oldSettings.Shared != doc.Shared {
		changes = append(changes, phrase.New("settings.yaml changes:"))
		lines := diffSettings(oldSettings.Shared, doc.Shared)
		for _, line := range lines {
			changes = append(changes, phrase.New("%s", line))
		}

		if len(lines) == 0 {
			changes = append(changes, phrase.New("the order or the number of entries in a list has changed"))
		}
	}

	return changes
}

// splitOffLargeSheets counts the entries of each spreadsheet that has too many of them to list, and
// returns the other entries. It modifies entries.
func splitOffLargeSheets(entries []access.Principal, showAll bool) (_ []access.Principal, counts map[string]int) {
	if showAll {
		return entries, nil
	}

	counts = map[string]int{}
	for _, e := range entries {
		counts[SheetNameOf(e)]++
	}

	maps.DeleteFunc(counts, func(name string, count int) bool { return name == "" || count <= maxShownImportedEntries })
	return slices.DeleteFunc(entries, func(e access.Principal) bool { return counts[SheetNameOf(e)] > 0 }), counts
}

// DescribeAccess returns an entry's name, its rights and the start of its digest. In English, it
// uses the words of access.yaml.
func DescribeAccess(principal access.Principal) phrase.Text {
	parts := []phrase.Text{phrase.New("%s", phrase.TermOf("role", cmp.Or(principal.Role, access.RoleAuthority)))}
	for _, value := range []string{principal.RequesterCode(), principal.Region, principal.Address, principal.Person} {
		if value != "" {
			parts = append(parts, phrase.New("%s", value))
		}
	}

	for _, flag := range []struct {
		isSet bool
		name  string
	}{
		{principal.Certificate != "", "certificate"},
		{principal.Machine, "machine"},
		{principal.SubjectKeys, "subjectKeys"},
	} {
		if flag.isSet {
			parts = append(parts, phrase.New("%s", phrase.TermOf("access", flag.name)))
		}
	}

	parts = append(parts, phrase.New("%s", principal.Digest[:min(len(principal.Digest), minKeyPrefixLen)]))
	return phrase.New("%s (%s)", strconv.Quote(principal.Name), phrase.Join(parts...))
}
