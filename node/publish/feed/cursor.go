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
	epoch           uint64 // epoch is 0 only in the empty cursor
	subjectKeyCount int
	// Before the first leaf, position is the number of truncated events that the reader has passed.
	position     uint64
	eventsRead   int    // how many of the leaf's events the reader has, or allEventsRead
	checksum     uint64 // see cursorAt; 0 before the first leaf
	truncationID uint64 // see Log.truncationID
	positiveID   uint64 // see Log.positiveID
}

const (
	allEventsRead = statuslog.MaxEvents
	cursorFormat  = "%d.%d.%d.%d.%016x"
)

func (c cursor) String() string {
	text := fmt.Sprintf(cursorFormat, c.epoch, c.subjectKeyCount, c.position, c.eventsRead, c.checksum)
	if c.truncationID != 0 {
		text += fmt.Sprintf("-%x", c.truncationID)
	}

	if c.positiveID != 0 {
		text += fmt.Sprintf("_%x", c.positiveID)
	}

	return text
}

func parseCursor(text string) (c cursor, err error) {
	if text == "" {
		return c, nil
	}

	// An invalid value in either optional part fails the round-trip check below.
	mainPart, positivePart, _ := strings.Cut(text, "_")
	mainPart, truncationPart, _ := strings.Cut(mainPart, "-")
	c.positiveID, _ = strconv.ParseUint(positivePart, 16, 64)
	c.truncationID, _ = strconv.ParseUint(truncationPart, 16, 64)
	_, err = fmt.Sscanf(mainPart, cursorFormat, &c.epoch, &c.subjectKeyCount, &c.position, &c.eventsRead, &c.checksum)
	isCanonical := err == nil && c.String() == text
	isInRange := c.epoch != 0 && c.eventsRead >= 0 && c.eventsRead <= allEventsRead
	isMissingChecksum := c.checksum == 0 && c.eventsRead != 0
	if !isCanonical || !isInRange || isMissingChecksum {
		return c, trust.Refuse(trust.Malformed,
			"the \"after\" parameter must be the value of \"next\" from an earlier page")
	}

	return c, nil
}

// cursorAt returns a cursor that points into leaf, which is nil for an empty log. The checksum
// covers the leaf and the positions of the ignored leaves up to it.
func (l *Log) cursorAt(leaf *statuslog.Leaf, eventsRead int) cursor {
	c := cursor{epoch: l.province.Entry.Epoch, subjectKeyCount: l.subjectKeyCount, truncationID: l.truncationID()}
	if leaf == nil {
		return c
	}

	checksumInput := leaf.Marshal()
	for _, ignoredLeaf := range l.province.IgnoredLeaves {
		if ignoredLeaf.Position <= leaf.Position {
			checksumInput = binary.BigEndian.AppendUint64(checksumInput, ignoredLeaf.Position)
		}
	}

	sum := sm3.Sum(checksumInput)
	c.position = leaf.Position
	c.eventsRead = eventsRead
	c.checksum = binary.BigEndian.Uint64(sum[:]) | 1
	return c
}

// resolveCursor returns the index of the cursor's leaf, or the reason why the reader must start
// again.
func (l *Log) resolveCursor(c cursor) (index uint64, _ api.Reset, _ error) {
	switch {
	case c.epoch == 0:
		return 0, api.ResetStart, nil
	case c.epoch != l.province.Entry.Epoch:
		return 0, api.ResetEpoch, nil
	case c.subjectKeyCount != l.subjectKeyCount:
		return 0, api.ResetSubjectKey, nil
	case c.truncationID != l.truncationID():
		return 0, api.ResetRewritten, nil
	case c.checksum == 0:
		return 0, "", nil
	}

	index, leaf, err := l.leaves.leafAtPosition(c.position)
	switch {
	case err != nil:
		return 0, "", err
	case leaf == nil || l.cursorAt(leaf, 0).checksum != c.checksum:
		return 0, api.ResetRewritten, nil
	}

	return index, "", nil
}
