package province

import (
	"fmt"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// ImportNational stores a national list from the coordinator. The first one becomes the list that
// the cluster starts from. Call it again for each newer list, and Pack afterwards.
//
// It rejects a list that misses its own threshold, lacks this province, or has none of its keys. It
// rejects with NotPinned a list that replaces the pinned one once there are bundles; see Repin.
func (p *Province) ImportNational(nationalList []byte) (*national.Document, error) {
	return p.importNational(nationalList, p.Serial == 0)
}

// Repin is ImportNational for a list that the coordinator signed instead of the pinned one, which
// it dropped before any node had it. A node that has started from the dropped list must be
// installed anew, without its data. Any other list leaves the pin as it is.
func (p *Province) Repin(nationalList []byte) (*national.Document, error) {
	return p.importNational(nationalList, true)
}

func (p *Province) importNational(raw []byte, repin bool) (*national.Document, error) {
	d, err := p.readNewer(raw)
	if err != nil {
		return nil, err
	}

	pin := p.Pin.IsZero() || p.replacesPinned(d)
	if pin && !repin {
		return nil, trust.Refuse(
			trust.NotPinned,
			"national list %d has digest %s, but the bundles pin %s, a conflicting list; if the coordinator dropped that list before any node had it, repeat with --repin",
			d.Sequence,
			d.Digest.Short(),
			p.Pin.Short(),
		)
	}

	if err := keydir.Write(p.receivedFile(d.Sequence), d.Raw); err != nil {
		return nil, err
	}

	if err := p.saveNational(d); err != nil {
		return nil, err
	}

	if pin || d.Digest == p.Pin {
		err := p.change(func(s *State) error {
			s.Pin = d.Digest
			return keydir.Write(p.path(pinnedFile), d.Raw)
		})
		if err != nil {
			return nil, err
		}
	}

	return d, nil
}

// pinned returns the national list that the cluster starts from.
func (p *Province) pinned() (*national.Document, error) {
	if p.National == nil || p.Pin.IsZero() {
		return nil, ErrNoNational
	}

	d, err := keydir.ParseFile(p.path(pinnedFile), national.Read)
	if err != nil || d.Digest != p.Pin {
		return nil, fmt.Errorf(
			"%s is not the national list %s that the cluster starts from; repeat `hutong province join` with that list, or restore the file",
			p.path(pinnedFile),
			p.Pin.Short(),
		)
	}

	return d, nil
}

func (p *Province) receivedFile(sequence uint64) string {
	return p.path("received/" + config.LaterNationalFile(sequence))
}

// laterLists returns the imported national lists that follow pinned, by their names in a bundle. A
// node verifies each list by the one before, so they end at the first that was not imported, or at
// the limits of a bundle. Other provinces offer the rest within five minutes.
func (p *Province) laterLists(pinned *national.Document) map[string][]byte {
	const maxLists = 500 // half the files of a bundle

	room := keydir.MaxFileBytes / 2
	if p.Placement.Kubernetes != "" {
		room = 128<<10 - len(pinned.Raw) // kubectl apply keeps a Secret's base64 within 256 KiB
	}

	files := map[string][]byte{}
	for last := pinned; last.Sequence < p.National.Sequence && len(files) < maxLists; {
		next, err := keydir.ParseFile(p.receivedFile(last.Sequence+1), national.ReadTrusted)
		if err != nil || next.Previous != last.Digest || len(next.Raw) > room {
			break
		}

		files[config.LaterNationalFile(next.Sequence)] = next.Raw
		room -= len(next.Raw)
		last = next
	}

	return files
}

// replacesPinned reports whether d was signed instead of the pinned list, which means that no node
// received the pinned list.
func (p *Province) replacesPinned(d *national.Document) bool {
	switch held := p.National; {
	case d.Digest == p.Pin:
		return false
	case d.Sequence == 1:
		return true // no earlier list exists, and no later one has been imported
	case held == nil || held.Digest != p.Pin:
		return false
	default:
		return d.Sequence == held.Sequence || (d.Sequence == held.Sequence+1 && d.Previous != held.Digest)
	}
}
