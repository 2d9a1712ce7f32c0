package rules

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
)

// Each comparison of a time with the clock must give the same answer until NextEffectOfClock.
func TestNextEffectOfClock(t *testing.T) {
	const at trust.Time = 1_800_000_000
	answers := func(now trust.Time) [5]bool {
		r := Row{EffectiveAt: at, ExpiresAt: at, IsMissing: true, Key: RowKey{32: 1}}
		return [...]bool{isExpiryDue(at, now), hasExpired(at, now), r.hasTakenEffect(now), r.IsObsolete(now), at <= now}
	}

	var moments []trust.Time
	for _, around := range []trust.Time{at - expiryLeadTime, at - MaxClockSkew, at} {
		moments = append(moments, around-2, around-1, around, around+1, around+2)
	}

	for i, now := range moments {
		next := NextEffectOfClock(at, now)
		for _, later := range moments[i:] {
			if later < next && answers(later) != answers(now) {
				t.Errorf("NextEffectOfClock(%d, %d) = %d, but the rules change their mind at %d", at, now, next, later)
			}
		}

		if isNear := at-MaxClockSkew <= now && now <= at; (next == now) != isNear {
			t.Errorf("NextEffectOfClock(%d, %d) = %d, want now only in the last minute", at, now, next)
		}
	}
}
