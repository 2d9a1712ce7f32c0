package province

import (
	"fmt"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// ImportNationalList stores a national list from the coordinator. The first one becomes the list
// that the cluster starts from. Call it again for each newer list, and WriteBundles afterwards.
//
// It rejects a list that does not meet its own threshold, does not include this province, or has
// none of the province's keys. Once bundles exist, it rejects a list that replaces the pinned one
// with NotPinned; see RepinNationalList.
func (p *Province) ImportNationalList(nationalList []byte) (*national.Document, error) {
	return p.importNationalList(nationalList, p.Serial == 0)
}

// RepinNationalList is like ImportNationalList, for a list that the coordinator signed to replace
// the pinned list, having dropped the pinned list before any node had it. A node that has started
// from the dropped list must be reinstalled without its data. Any other list leaves the pin
// unchanged.
func (p *Province) RepinNationalList(nationalList []byte) (*national.Document, error) {
	return p.importNationalList(nationalList, true)
}

func (p *Province) importNationalList(raw []byte, allowRepin bool) (*national.Document, error) {
	doc, err := p.readNewerNationalList(raw)
	if err != nil {
		return nil, err
	}

	needsNewPin := p.Pin.IsZero() || p.replacesPinnedList(doc)
	if needsNewPin && !allowRepin {
		return nil, trust.Refuse(trust.NotPinned,
			"national list %d has digest %s, but the bundles pin %s, a conflicting list; if the coordinator dropped that list before any node had it, retry with --repin",
			doc.Sequence, doc.Digest.Short(), p.Pin.Short())
	}

	if err := keydir.WriteFile(p.receivedListFile(doc.Sequence), doc.Raw); err != nil {
		return nil, err
	}

	if err := p.saveNationalList(doc); err != nil {
		return nil, err
	}

	if needsNewPin || doc.Digest == p.Pin {
		err := p.updateState(func(s *State) error {
			s.Pin = doc.Digest
			return keydir.WriteFile(p.path(pinnedListFile), doc.Raw)
		})
		if err != nil {
			return nil, err
		}
	}

	return doc, nil
}

// readPinnedList returns the national list that the cluster starts from.
func (p *Province) readPinnedList() (*national.Document, error) {
	if p.NationalList == nil || p.Pin.IsZero() {
		return nil, ErrNoNationalList
	}

	d, err := keydir.ParseFile(p.path(pinnedListFile), national.Read)
	if err != nil || d.Digest != p.Pin {
		return nil, fmt.Errorf("%s is not the national list %s that the cluster starts from; run `hutong province join` again with that list, or restore the file",
			p.path(pinnedListFile), p.Pin.Short())
	}

	return d, nil
}

func (p *Province) receivedListFile(sequence uint64) string {
	return p.path("received/" + config.LaterNationalFile(sequence))
}

// nationalListsAfter returns the imported national lists that follow pinnedList, keyed by their
// names in a bundle. A node verifies each list against the previous one, so the result stops at the
// first list that was not imported, or at the limits of a bundle. Other provinces offer the rest
// within five minutes.
func (p *Province) nationalListsAfter(pinnedList *national.Document) map[string][]byte {
	const maxLists = 500 // half the files of a bundle

	remainingBytes := 16 << 20
	if p.Placement.Kubernetes != "" {
		remainingBytes = 128<<10 - len(pinnedList.Raw) // kubectl apply keeps a Secret's base64 within 256 KiB
	}

	files := map[string][]byte{}
	for prev := pinnedList; prev.Sequence < p.NationalList.Sequence && len(files) < maxLists; {
		next, err := keydir.ParseFile(p.receivedListFile(prev.Sequence+1), national.ReadTrusted)
		if err != nil || next.Previous != prev.Digest || len(next.Raw) > remainingBytes {
			break
		}

		files[config.LaterNationalFile(next.Sequence)] = next.Raw
		remainingBytes -= len(next.Raw)
		prev = next
	}

	return files
}

// replacesPinnedList reports whether doc was signed instead of the pinned list, which means that no
// node received the pinned list.
func (p *Province) replacesPinnedList(doc *national.Document) bool {
	switch importedList := p.NationalList; {
	case doc.Digest == p.Pin:
		return false
	case doc.Sequence == 1:
		return true // no earlier list exists, and no later one has been imported
	case importedList == nil || importedList.Digest != p.Pin:
		return false
	default:
		return doc.Sequence == importedList.Sequence ||
			(doc.Sequence == importedList.Sequence+1 && doc.Previous != importedList.Digest)
	}
}
