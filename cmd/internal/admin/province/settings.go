package province

import (
	"cmp"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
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

// signedSettingsFile has the newest signed province settings. It is written before a document
// leaves the directory, so that no number is used twice that a node may have accepted.
const signedSettingsFile = "settings.json"

// LastSettings returns the newest signed province settings, or nil if there are none.
func (p *Province) LastSettings() (*settings.Signed, error) {
	path := filepath.Join(p.dir, signedSettingsFile)
	if !keydir.Exists(path) {
		return nil, nil
	}

	last, err := keydir.ParseFile(path, settings.Read)
	if err != nil {
		return nil, keydir.WithRemedy(err, "")
	}

	return last, nil
}

// DraftSettings returns the unnumbered province settings that access.yaml and settings.yaml yield.
func (p *Province) DraftSettings() (d settings.Document, err error) {
	if d.Access, err = access.List(p.TokensFile()); err != nil {
		return d, err
	}

	d.Shared, err = p.SharedSettings()
	return d, err
}

func (p *Province) verifySettings(raw []byte) (*settings.Signed, error) {
	return settings.Verify(raw, settings.Pin{Key: p.ConfigPublic(), Province: p.Code, ClusterID: p.ClusterID.String()})
}

// SignedByCurrentKey reports whether the directory's current config key signed s, which may be nil.
func (p *Province) SignedByCurrentKey(s *settings.Signed) bool {
	if s == nil {
		return false
	}

	_, err := p.verifySettings(s.Raw)
	return err == nil
}

// SignSettings signs and stores the content of d, under a number above the directory's last one and
// above inForce.
func (p *Province) SignSettings(
	d settings.Document,
	inForce uint64,
	protector keyfile.Protector,
	now trust.Time,
) (*settings.Signed, error) {
	last, err := p.LastSettings()
	if err != nil {
		return nil, err
	}

	// The nodes compare only the numbers of one key, so a new key need not continue what a thief
	// has pushed up.
	if last != nil && (p.SignedByCurrentKey(last) || last.Number < strictjson.MaxInteger/2) {
		inForce = max(inForce, last.Number)
	}

	if inForce >= strictjson.MaxInteger {
		return nil, trust.Refuse(
			trust.TooLarge,
			"the province settings have the highest number, so the config key was stolen; run `hutong province key rotate config`",
		)
	}

	key, err := p.ConfigKey(protector)
	if err != nil {
		return nil, err
	}

	d.Province = p.Code
	d.Cluster = p.ClusterID.String()
	d.Number = inForce + 1
	d.Issued = now
	d.Access = append([]access.Principal{}, d.Access...)
	raw, err := settings.Sign(d, key)
	if err != nil {
		return nil, err
	}

	if err := keydir.Write(filepath.Join(p.dir, signedSettingsFile), raw); err != nil {
		return nil, err
	}

	return settings.Read(raw)
}

// RevertSettings undoes SignSettings, so that no bundle carries a document that the nodes have
// refused. previous is what LastSettings returned before, and may be nil. The number becomes free
// again, so the caller must know that no node has accepted the document.
func (p *Province) RevertSettings(previous *settings.Signed) error {
	if previous == nil {
		return keydir.Remove(p.path(signedSettingsFile))
	}

	return keydir.Write(p.path(signedSettingsFile), previous.Raw)
}

// SignedSettings returns the envelope of the newest province settings. It signs the draft only if
// there are none, so a bundle never publishes a change. After the config key has changed, it signs
// the newest settings again, without the entries that the draft has lost.
func (p *Province) SignedSettings(protector keyfile.Protector) ([]byte, error) {
	last, err := p.LastSettings()
	if err != nil {
		return nil, err
	}

	if p.SignedByCurrentKey(last) {
		return last.Raw, nil
	}

	d, err := p.DraftSettings()
	if err != nil {
		return nil, err
	}

	if last != nil {
		drafted := byEntry(d.Access)
		d.Shared = last.Shared
		d.Access = slices.DeleteFunc(last.Access, func(e access.Principal) bool {
			return drafted[e.EntryID()].Name == ""
		})
	}

	signed, err := p.SignSettings(d, 0, protector, trust.TimeOf(time.Now()))
	if err != nil {
		return nil, err
	}

	return signed.Raw, nil
}

// RestoreSettings makes the province settings of a node the directory's newest, if they are not
// older, and resets access.yaml to them. It leaves settings.yaml, which is written by hand.
func (p *Province) RestoreSettings(there api.Settings) (*settings.Signed, error) {
	s, err := p.verifySettings(there.Envelope)
	if err != nil {
		return nil, err
	}

	if err := access.WriteTokenFile(p.TokensFile(), settings.RemainingEntries(s.Access, there.Removals)); err != nil {
		return nil, err
	}

	return s, keydir.Write(filepath.Join(p.dir, signedSettingsFile), s.Raw)
}

// DropRemoved deletes from access.yaml the entries that were removed at the nodes, and returns the
// removals that applied.
func (p *Province) DropRemoved(removals []api.Removal) ([]api.Removal, error) {
	all, err := access.List(p.TokensFile())
	if err != nil {
		return nil, err
	}

	drafted := byEntry(all)
	applied := slices.DeleteFunc(slices.Clone(removals), func(r api.Removal) bool {
		return drafted[r.Entry].Name == ""
	})
	if len(applied) == 0 {
		return nil, nil
	}

	return applied, access.WriteTokenFile(p.TokensFile(), settings.RemainingEntries(all, applied))
}

func byEntry(all []access.Principal) map[string]access.Principal {
	m := make(map[string]access.Principal, len(all))
	for _, e := range all {
		m[e.EntryID()] = e
	}

	return m
}

// SettingsChanges describes how d differs from last, which may be nil. It is empty if they have the
// same content.
func SettingsChanges(last *settings.Signed, d settings.Document) (changes []phrase.Text) {
	old := cmp.Or(last, new(settings.Signed))
	before := byEntry(old.Access)
	after := byEntry(d.Access)
	for _, e := range old.Access {
		if !e.Equal(after[e.EntryID()]) {
			changes = append(changes, phrase.New("- access of %s", DescribeAccess(e)))
		}
	}

	for _, e := range d.Access {
		if !e.Equal(before[e.EntryID()]) {
			changes = append(changes, phrase.New("+ access of %s", DescribeAccess(e)))
		}
	}

	if old.Shared != d.Shared {
		changes = append(changes, phrase.New("settings.yaml changes:"))
		for _, line := range diffLines(old.Shared, d.Shared) {
			changes = append(changes, phrase.New("%s", line))
		}
	}

	return changes
}

// DescribeAccess returns an entry's name, its rights and the start of its digest, in the words of
// access.yaml.
func DescribeAccess(e access.Principal) string {
	parts := []string{cmp.Or(e.Role, access.RoleAuthority), e.Requester(), e.Region, e.Address, e.Person}
	for _, flag := range []struct {
		set  bool
		name string
	}{{e.Certificate != "", "certificate"}, {e.Machine, "machine"}, {e.SubjectKeys, "subjectKeys"}} {
		if flag.set {
			parts = append(parts, flag.name)
		}
	}

	parts = append(
		slices.DeleteFunc(parts, func(s string) bool { return s == "" }),
		e.Digest[:min(len(e.Digest), minKeyPrefix)],
	)
	return strconv.Quote(e.Name) + " (" + strings.Join(parts, ", ") + ")"
}

// diffLines returns the lines that only one of two YAML texts has, marked - and +. Each line
// follows the lines that enclose it, so that equal lines in different blocks are told apart.
func diffLines(old, new string) (diff []string) {
	before := pathLines(old)
	after := pathLines(new)
	for _, line := range before {
		if !slices.Contains(after, line) {
			diff = append(diff, "- "+line)
		}
	}

	for _, line := range after {
		if !slices.Contains(before, line) {
			diff = append(diff, "+ "+line)
		}
	}

	return diff
}

func pathLines(text string) (lines []string) {
	var path []string
	var depths []int
	for line := range strings.Lines(text) {
		content := strings.TrimSpace(line)
		depth := len(line) - len(strings.TrimLeft(line, " -"))
		if content == "" {
			continue
		}

		for len(depths) > 0 && depths[len(depths)-1] >= depth {
			path = path[:len(path)-1]
			depths = depths[:len(depths)-1]
		}

		path = append(path, content)
		depths = append(depths, depth)
		if !strings.HasSuffix(content, ":") {
			lines = append(lines, strings.Join(path, " "))
		}
	}

	return lines
}
