// Package bundle is the file in which one site's signed data is carried to another that has no link to it: national lists,
// of each province its head, the trust list and the status log that the head pins, and the status lists that trust lists name. Everything in it certifies
// itself, so the file needs no signature, and who takes it in checks it like what a peer brings. docs/formats/export.md is
// its page.
package bundle

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// FormatVersion is the one version of the file that this package reads and writes.
const FormatVersion = 1

// Limits of a line of the file.
const (
	MaxLineBytes  = 40 << 20 // a trust list of 16 MiB and leaves, in base64
	MaxLeafBytes  = 3 << 20  // of the leaves in one line
	maxLineLeaves = 65_536

	MaxEarlierBytes = 4 << 20 // of the earlier statements in one line
)

// A Line is one line of the file: the header, a national list, a piece of an update, a status list, or the end. Exactly one member is
// there.
type Line struct {
	Header       *Header `json:"header,omitzero"`
	NationalList []byte  `json:"nationalList,omitzero"` // envelope, base64
	Update       *Update `json:"update,omitzero"`
	// StatusList stands after the updates: the trust list of its province says who may sign it.
	StatusList *StatusList `json:"statusList,omitzero"`
	End        *End        `json:"end,omitzero"`
}

// A StatusList is a Status List Token, and the province whose trust list names its address.
type StatusList struct {
	Province trust.Province `json:"province"`
	Token    []byte         `json:"token"` // as its issuer signed it, of at most tokenstatus.MaxSize bytes
}

// An End is the last line: a file without it was cut off. What stands before it is good all the same.
type End struct {
	Lines int `json:"lines"` // before it
}

// A Header is the first line, for people: nothing rests on it.
type Header struct {
	Version  int            `json:"formatVersion"` // FormatVersion
	Province trust.Province `json:"province"`      // whose cluster wrote the file
	Exported trust.Time     `json:"exported"`
}

// An Update is registry.Update; a log too long for one line is spread over several, each with the head and the list.
type Update struct {
	Province   trust.Province `json:"province"`
	Head       []byte         `json:"head"`
	List       []byte         `json:"list"`
	Generation uint64         `json:"generation"`
	From       uint64         `json:"from"` // index of the first leaf
	Leaves     [][]byte       `json:"leaves"`
	Compaction []byte         `json:"compaction,omitzero"` // the statement that started the generation; none: the first
	Earlier    [][]byte       `json:"earlier,omitzero"`    // those before it, as far as they are held, in ascending order
	Last       bool           `json:"last"`                // its leaves reach to the size that the head pins
}

// Registry returns the update as the registry takes it.
func (u *Update) Registry() registry.Update {
	return registry.Update{Province: u.Province, Head: u.Head, List: u.List, Generation: u.Generation, From: u.From, Leaves: u.Leaves, Compaction: u.Compaction}
}

// Read reads a line. Only its form is looked at. Refusals: TooLarge, Malformed.
func Read(line []byte) (*Line, error) {
	if len(line) > MaxLineBytes {
		return nil, trust.Refuse(trust.TooLarge, "a line of %d bytes, want at most %d", len(line), MaxLineBytes)
	}
	l := new(Line)
	if err := strictjson.Unmarshal(line, l); err != nil {
		return nil, trust.Refuse(trust.Malformed, "carried data: %v", err)
	}
	members := 0
	for _, there := range []bool{l.Header != nil, l.NationalList != nil, l.Update != nil, l.StatusList != nil, l.End != nil} {
		if there {
			members++
		}
	}
	switch {
	case members != 1:
		return nil, trust.Refuse(trust.Malformed, "carried data: %d members in a line, want one", members)
	case l.Header != nil && l.Header.Version != FormatVersion:
		return nil, trust.Refuse(trust.Malformed, "carried data: formatVersion %d, want %d", l.Header.Version, FormatVersion)
	case l.Update != nil && len(l.Update.Earlier) > 0 && l.Update.Compaction == nil:
		return nil, trust.Refuse(trust.Malformed, "carried data: earlier statements without the last one")
	case l.Update != nil && len(l.Update.Leaves) > maxLineLeaves:
		return nil, trust.Refuse(trust.TooLarge, "carried data: %d leaves in a line, want at most %d", len(l.Update.Leaves), maxLineLeaves)
	}
	return l, nil
}

// Marshal returns the line without its end.
func (l *Line) Marshal() ([]byte, error) { return strictjson.Marshal(l) }
