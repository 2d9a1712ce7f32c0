package province

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/phrase"
)

type keyEntry struct {
	Kind  province.KeyKind `json:"kind"`
	ID    string           `json:"id"`
	State string           `json:"state"`
	Owner string           `json:"owner,omitzero"` // a node, a mirror or an anchor; absent for the province
	File  string           `json:"file,omitzero"`
	// The log positions for which a status key is valid.
	From  uint64  `json:"from,omitzero"`
	Until *uint64 `json:"until,omitzero"`
}

// keyStateLabels holds the human-readable text for the values of keyEntry.State.
var keyStateLabels = map[string]phrase.Text{
	"current":   phrase.New("in use"),
	"earlier":   phrase.New("for earlier data"),
	"requested": phrase.New("awaiting the national list"),
	"dropped":   phrase.New("dropped by the next national list"),
	"retired":   phrase.New("no longer used"),
	"next":      phrase.New("to be used next"),
	"open":      phrase.New("open"),
}

func statusKeyEntry(k province.StatusKey) keyEntry {
	entry := keyEntry{
		Kind:  province.StatusKeyKind,
		ID:    k.Key.ID().String(),
		State: "open",
		Owner: k.AnchorID,
		From:  k.From,
		Until: k.Until,
	}
	if k.Until != nil {
		entry.State = "closed"
	}

	return entry
}

func newKeyListCommand() *cobra.Command {
	c := cli.Command("list", cobra.NoArgs, "Show all keys with their kind, id and state")
	return cli.ProvinceKeyDir.WithLock(c, func(p *province.Province, _ []string) error {
		entries := listKeyEntries(p)
		var t cli.Table
		t.AddHeader("key type", "key id", "state", "held by", "file")
		for _, e := range entries {
			state := keyStateLabels[e.State]
			if e.Until != nil {
				state = phrase.New("until %d", *e.Until)
			}

			t.AddRow(phrase.TermOf("key", e.Kind), shortID(e.ID), state, e.Owner, e.File)
		}

		return cli.Emit(c, map[string][]keyEntry{"keys": entries}, t.Print)
	})
}

func listKeyEntries(p *province.Province) (entries []keyEntry) {
	operatorFilesByID := map[string]string{}
	for _, k := range p.Keys {
		if k.Kind == province.OperatorKey {
			operatorFilesByID[k.ID.String()] = k.File
		} else {
			entries = append(entries, keyEntry{
				Kind:  k.Kind,
				ID:    k.ID.String(),
				State: p.KeyState(k),
				Owner: k.Mirror,
				File:  k.File,
			})
		}
	}

	for _, k := range p.TrustList.Draft.StatusKeys() {
		e := statusKeyEntry(k)
		e.File = operatorFilesByID[e.ID]
		if k.AnchorID == "" {
			e.Kind = province.OperatorKey
		}

		entries = append(entries, e)
	}

	for _, n := range p.Nodes {
		if !n.Gone {
			entries = append(entries, keyEntry{Kind: peerKind, ID: n.Peer, State: "current", Owner: n.ID})
		}

		if n.NextPeer != "" {
			entries = append(entries, keyEntry{Kind: peerKind, ID: n.NextPeer, State: "next", Owner: n.ID})
		}
	}

	return entries
}
