package province

import (
	"time"

	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// setPromise gives a and the other covered anchors of its authority an interval in seconds, because the shortest of them would count.
// It returns the changes of the others.
func setPromise(anchors []list.Anchor, a *list.Anchor, interval uint32) (changes []phrase.Text) {
	a.StatusCoverage.Interval = interval
	for i := range anchors {
		if other := &anchors[i]; other.Authority == a.Authority && other.StatusCoverage.Kind == list.CoverageLog {
			before := *other
			other.StatusCoverage.Interval = interval
			changes = append(changes, anchorChanges(&before, other)...)
		}
	}
	return changes
}

// promiseChange describes an anchor's new interval and its effect.
func promiseChange(interval uint32) phrase.Text {
	if interval == 0 {
		return phrase.New("no longer promises signs of life: its credentials can be valid although its authority has stopped reporting")
	}
	return phrase.New("promises a sign of life every %s: without one, no credential of its authority is valid", time.Duration(interval)*time.Second)
}
