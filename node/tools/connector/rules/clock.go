package rules

import (
	"math"

	"github.com/hutong-project/hutong/trust"
)

// Never is the result of NextEffectOfClock for a time that no longer matters.
const Never trust.Time = math.MaxInt64

// NextEffectOfClock returns the earliest moment, not before now, at which the clock alone may change what follows from
// t. That is an effective time or an expiry date, of a row or an event.
//
// A comparison skips an unchanged row until then. So any rule that compares such a time with the clock must be
// covered here.
func NextEffectOfClock(t, now trust.Time) trust.Time {
	switch {
	case t < now:
		return Never
	case now < t-expiryLeadTime:
		return t - expiryLeadTime
	}

	return max(t-MaxClockSkew, now) // the rules differ in the second from which they count t as past
}
