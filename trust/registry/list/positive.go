package list

import "github.com/hutong-project/hutong/trust"

// PositiveSince returns the earliest start of positive coverage among an authority's anchors,
// whatever their status, or zero if none of them has positive coverage.
func PositiveSince(anchors []Anchor, authority string) (since trust.Time) {
	for i := range anchors {
		if anchors[i].Authority == authority {
			since = earlierStart(since, anchors[i].StatusCoverage)
		}
	}

	return since
}

// earlierStart returns the earlier of since and the start of positive coverage in c. Zero means
// never.
func earlierStart(since trust.Time, c Coverage) trust.Time {
	if since.IsZero() || c.IsPositiveAt(since) {
		return c.PositiveSince
	}

	return since
}

// PositiveSince is like the function PositiveSince. h may be nil.
func (h *Indexed) PositiveSince(authority string) (since trust.Time) {
	for a := range h.Select(ByAuthority(authority)).WithFlags(flagPositiveCoverage).Entries() {
		if a.Authority == authority {
			since = earlierStart(since, a.StatusCoverage)
		}
	}

	return since
}

// HasPositiveCoverage reports in constant time whether any anchor has positive coverage, now or
// from a later time. h may be nil.
func (h *Indexed) HasPositiveCoverage() bool { return h.HasAnyFlag(flagPositiveCoverage) }

// PositiveAuthorities maps the code of each authority with positive coverage to its PositiveSince.
// It loads the anchors of all these authorities. The result is never nil, and h may be nil.
func (h *Indexed) PositiveAuthorities() map[string]trust.Time {
	sinceByAuthority := map[string]trust.Time{}
	for a := range h.SelectByFlags(flagPositiveCoverage).Entries() {
		sinceByAuthority[a.Authority] = earlierStart(sinceByAuthority[a.Authority], a.StatusCoverage)
	}

	return sinceByAuthority
}
