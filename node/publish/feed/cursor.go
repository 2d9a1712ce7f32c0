package feed

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A cursor names the last leaf that a reader has seen, and the history that led to it.
type cursor struct {
	epoch       uint64 // epoch is 0 only in the empty cursor
	subjectKeys int
	position    uint64 // before the first leaf: the number of truncated events that the reader has passed
	events      int    // of the leaf that the reader has, or wholeLeaf
	check       uint64 // see cursorAt; 0 before the first leaf
	truncations uint64 // see Log.truncations
}

const (
	wholeLeaf    = statuslog.MaxEvents
	cursorFormat = "%d.%d.%d.%d.%016x"
)

func (c cursor) String() string {
	text := fmt.Sprintf(cursorFormat, c.epoch, c.subjectKeys, c.position, c.events, c.check)
	if c.truncations != 0 {
		text += fmt.Sprintf("-%x", c.truncations)
	}

	return text
}

func parseCursor(text string) (c cursor, err error) {
	if text == "" {
		return c, nil
	}

	place, truncations, _ := strings.Cut(text, "-")
	c.truncations, _ = strconv.ParseUint(truncations, 16, 64) // a bad one gives another spelling
	_, err = fmt.Sscanf(place, cursorFormat, &c.epoch, &c.subjectKeys, &c.position, &c.events, &c.check)
	if err != nil ||
		c.String() != text ||
		c.epoch == 0 ||
		c.events < 0 ||
		c.events > wholeLeaf ||
		(c.check == 0 && c.events != 0) {
		return c, trust.Refuse(trust.Malformed, "after: want the value of next from an earlier page")
	}

	return c, nil
}

// cursorAt returns the cursor in a leaf, which is nil for an empty log. The check covers the leaf
// and the uncounted positions up to it.
func (l *Log) cursorAt(leaf *statuslog.Leaf, events int) cursor {
	c := cursor{epoch: l.province.Entry.Epoch, subjectKeys: l.subjectKeys, truncations: l.truncations()}
	if leaf == nil {
		return c
	}

	covered := leaf.Marshal()
	for _, u := range l.province.IgnoredLeaves {
		if u.Position <= leaf.Position {
			covered = binary.BigEndian.AppendUint64(covered, u.Position)
		}
	}

	sum := sm3.Sum(covered)
	c.position = leaf.Position
	c.events = events
	c.check = binary.BigEndian.Uint64(sum[:]) | 1
	return c
}

// resume returns the index of the cursor's leaf, or the reason why the reader must start again.
func (l *Log) resume(c cursor) (index uint64, _ api.Reset, _ error) {
	switch {
	case c.epoch == 0:
		return 0, api.ResetStart, nil
	case c.epoch != l.province.Entry.Epoch:
		return 0, api.ResetEpoch, nil
	case c.subjectKeys != l.subjectKeys:
		return 0, api.ResetSubjectKey, nil
	case c.truncations != l.truncations():
		return 0, api.ResetRewritten, nil
	case c.check == 0:
		return 0, "", nil
	}

	index, leaf, err := l.leaves.find(c.position)
	switch {
	case err != nil:
		return 0, "", err
	case leaf == nil || l.cursorAt(leaf, 0).check != c.check:
		return 0, api.ResetRewritten, nil
	}

	return index, "", nil
}
