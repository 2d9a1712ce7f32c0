package list

import (
	"slices"
	"strings"
	"unique"

	"github.com/hutong-project/hutong/trust"
)

// A DirectoryEntry holds what people need to find and recognize an anchor. It takes about a tenth
// of the anchor's size in the list.
type DirectoryEntry struct {
	ID, Name, Authority string
	Status              Status
	CredentialTypes     []string
	Coverage            CoverageKind
	NotAfter            trust.Time // of the certificate; zero if the certificate cannot be parsed
	IssuesCodes         bool       // the anchor may issue its types as HT1
}

// Directory returns an entry for each anchor in list order, whether the anchor counts or not. The
// first call reads every anchor, but parses no certificate and does not change the anchor cache.
// The result is kept for as long as h, and must not be modified. It is nil if the list is corrupt.
func (h *Indexed) Directory() []DirectoryEntry {
	h.directoryOnce.Do(func() {
		var err error
		h.directory, err = h.readDirectory()
		h.recordLoadErr(err)
	})

	return h.directory
}

func (h *Indexed) readDirectory() ([]DirectoryEntry, error) {
	table := h.loadTable()
	if table == nil {
		return nil, nil
	}

	directory := make([]DirectoryEntry, len(table.ByAnchor))
	for pos := range uint32(len(directory)) {
		if cached := table.slots[pos].Load(); cached != nil {
			directory[pos] = newDirectoryEntry(cached.entry, table.rowAt(pos).notAfter)
			continue
		}

		anchor, err := h.readAnchorEntry(table, pos)
		if err != nil {
			return nil, err
		}

		directory[pos] = newDirectoryEntry(anchor, table.rowAt(pos).notAfter)
	}

	return directory, nil
}

// newDirectoryEntry copies the strings, so that the entry does not keep the anchor's JSON in memory.
func newDirectoryEntry(a *Anchor, notAfter trust.Time) DirectoryEntry {
	entry := DirectoryEntry{
		ID:          strings.Clone(a.ID),
		Name:        intern(a.Name),
		Authority:   intern(a.Authority),
		Status:      intern(a.Status),
		Coverage:    intern(a.StatusCoverage.Kind),
		NotAfter:    notAfter,
		IssuesCodes: slices.ContainsFunc(a.CredentialTypes, a.IssuesCodes),
	}
	for _, credentialType := range a.CredentialTypes {
		entry.CredentialTypes = append(entry.CredentialTypes, intern(credentialType))
	}

	return entry
}

func intern[T ~string](text T) T { return unique.Make(text).Value() }

// Matches reports whether each of words, which must be in lower case, occurs in the entry's ID, name
// or authority code, in any case. Every entry matches if there are no words.
func (e *DirectoryEntry) Matches(words []string) bool {
	return len(words) == 0 || ContainsWords(e.ID+" "+e.Name+" "+e.Authority, words)
}

// ContainsWords reports whether each of words, which must be in lower case, occurs in text, in any
// case.
func ContainsWords(text string, words []string) bool {
	text = strings.ToLower(text)
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}
