package province

import (
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// setPromise gives a and the other covered anchors of its authority an interval in seconds, because the shortest of them would count.
// It returns the changes of the others.
func setPromise(anchors []list.Anchor, a *list.Anchor, interval uint32) (changes []phrase.Text) {
	a.StatusCoverage.Interval = interval
	for i := range anchors {
		if other := &anchors[i]; other.Authority == a.Authority && other.StatusCoverage.Kind == list.CoverageLog {
			before := *other
			other.StatusCoverage.Interval = interval
			changes = append(changes, review.AnchorChanges(&before, other)...)
		}
	}
	return changes
}
