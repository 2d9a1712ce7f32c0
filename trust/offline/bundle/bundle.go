// Package bundle implements the file that transfers signed data to an offline site (docs/formats/export.md). It contains the national
// lists and each province's head, trust list, status log and status lists.
//
// The file has no signature of its own. The importer verifies every document as if it came from a peer.
package bundle

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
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

// A Line is one line of the file. Exactly one field is set.
type Line struct {
	Header       *Header `json:"header,omitzero"`
	NationalList []byte  `json:"nationalList,omitzero"` // envelope, base64
	// Cut lines precede the updates of their province, so that a truncated file never has a log without them.
	Cut    *Cut    `json:"cut,omitzero"`
	Update *Update `json:"update,omitzero"`
	// StatusList lines follow the updates, because the province's trust list determines the allowed signers.
	StatusList *StatusList `json:"statusList,omitzero"`
	End        *End        `json:"end,omitzero"`
}

// A StatusList is a Status List Token, and the province whose trust list names its address.
type StatusList struct {
	Province trust.Province `json:"province"`
	Token    []byte         `json:"token"` // as its issuer signed it, of at most tokenstatus.MaxSize bytes
}

// MaxCutEvents is the number of events that an exporter puts in one Cut.
const MaxCutEvents = 4096

// A Cut lists adverse events that a new session removed from a province's log and that are not settled. Nothing proves them, but they
// can only put a status in doubt.
type Cut struct {
	Province trust.Province `json:"province"`
	Events   []CutEvent     `json:"events"`
}

// A CutEvent is the JSON form of a void statuslog.Entry.
type CutEvent struct {
	Authority string             `json:"authority"`
	Kind      statuslog.Kind     `json:"kind"`
	Subject   trust.Subject      `json:"subject"`
	Status    statuslog.Status   `json:"status"`
	Effective trust.Time         `json:"effective"`
	Recorded  trust.Time         `json:"recorded"`
	Ref       statuslog.EventRef `json:"at"`
}

// NewCutEvent returns the JSON form of e.
func NewCutEvent(e *statuslog.Entry) CutEvent {
	return CutEvent{e.Authority, e.Kind, e.Subject, e.Status, e.Effective, e.Recorded, e.Ref}
}

// Entry returns the void entry.
func (c *CutEvent) Entry() statuslog.Entry {
	event := statuslog.Event{Kind: c.Kind, Subject: c.Subject, Status: c.Status, Effective: c.Effective}
	return statuslog.Entry{Ref: c.Ref, Authority: c.Authority, Recorded: c.Recorded, Void: true, Event: event}
}

// An End is the last line. A file without it is truncated, but its complete lines remain usable.
type End struct {
	Lines int `json:"lines"` // number of preceding lines
}

// A Header is the first line. It is informational only.
type Header struct {
	Version  int            `json:"formatVersion"` // FormatVersion
	Province trust.Province `json:"province"`      // of the exporting cluster
	Exported trust.Time     `json:"exported"`
}

// An Update is the JSON form of registry.Update. A long log spans several lines, each with the head and the list.
type Update struct {
	Province   trust.Province `json:"province"`
	Head       []byte         `json:"head"`
	List       []byte         `json:"list"`
	Generation uint64         `json:"generation"`
	From       uint64         `json:"from"` // index of the first leaf
	Leaves     [][]byte       `json:"leaves"`
	Compaction []byte         `json:"compaction,omitzero"` // the statement that started the generation, if any
	Earlier    [][]byte       `json:"earlier,omitzero"`    // earlier stored statements, in ascending order
	Last       bool           `json:"last"`                // the leaves reach the size that the head pins
}

// Registry converts u to a registry.Update.
func (u *Update) Registry() registry.Update {
	return registry.Update{
		Province: u.Province, Head: u.Head, List: u.List, Generation: u.Generation, From: u.From, Leaves: u.Leaves, Compaction: u.Compaction,
	}
}

// Read parses a line and checks only its form. Refusals: TooLarge, Malformed.
func Read(line []byte) (*Line, error) {
	if len(line) > MaxLineBytes {
		return nil, trust.Refuse(trust.TooLarge, "a line of %d bytes, want at most %d", len(line), MaxLineBytes)
	}
	l := new(Line)
	if err := strictjson.Unmarshal(line, l); err != nil {
		return nil, trust.Refuse(trust.Malformed, "bundle: %v", err)
	}
	members := 0
	for _, there := range []bool{l.Header != nil, l.NationalList != nil, l.Cut != nil, l.Update != nil, l.StatusList != nil, l.End != nil} {
		if there {
			members++
		}
	}
	switch {
	case members != 1:
		return nil, trust.Refuse(trust.Malformed, "bundle: %d fields in a line, want one", members)
	case l.Header != nil && l.Header.Version != FormatVersion:
		return nil, trust.Refuse(trust.Malformed, "bundle: formatVersion %d, want %d", l.Header.Version, FormatVersion)
	case l.Update != nil && len(l.Update.Earlier) > 0 && l.Update.Compaction == nil:
		return nil, trust.Refuse(trust.Malformed, "bundle: earlier statements without the last one")
	case l.Update != nil && len(l.Update.Leaves) > maxLineLeaves:
		return nil, trust.Refuse(trust.TooLarge, "bundle: %d leaves in a line, want at most %d", len(l.Update.Leaves), maxLineLeaves)
	}
	return l, nil
}

// Marshal returns the line without a trailing newline.
func (l *Line) Marshal() ([]byte, error) { return strictjson.Marshal(l) }
