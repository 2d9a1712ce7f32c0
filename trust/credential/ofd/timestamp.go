package ofd

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/eseal"
)

// judgeStamp takes the moment of a time stamp that counts as the signing time: its authority's word weighs more than the
// signer's. A stamp that does not count changes nothing, since whoever carries the file could leave it out; one by a
// trusted authority that is not over this signature, or does not verify, fails.
func (j *verification) checkStamp(t *Trust) {
	if j.sealed == nil || j.sealed.TimeStamp == nil {
		return
	}
	at, code, detail := t.stamp(j.sealed)
	switch code {
	case CodeStampNotCounted:
		j.record(StepTimeStamp, Passed, code, detail)
		return
	case CodeStampInvalid:
		j.record(StepTimeStamp, Failed, code, detail)
		return
	}
	if j.SigningTime > at+t.Skew+timeSlack {
		j.defect("the signer's own time lies after the time stamp")
	}
	j.record(StepTimeStamp, Passed, code, detail)
	j.Stamped, j.SigningTime, j.TimeSource = at, at, "time-stamp"
}

// stamp verifies the time stamp of a sealed signature, which is over the signature value as carried (GB/T 38540). The
// code is CodeStamped, CodeStampNotCounted or CodeStampInvalid.
func (t *Trust) stamp(s *eseal.Signature) (at trust.Time, code Code, detail string) {
	if err := t.budget.Verify(len(s.TimeStamp)); err != nil {
		return 0, CodeStampNotCounted, err.Error()
	}
	stamp, err := eseal.ParseTimeStamp(s.TimeStamp)
	switch {
	case err != nil:
		return 0, CodeStampNotCounted, err.Error()
	case stamp.Time > t.Now+t.Skew:
		return 0, CodeStampNotCounted, fmt.Sprintf("it says %s, now %s", stamp.Time, t.Now)
	case t.TimeStampers == nil:
		return 0, CodeStampNotCounted, "no time-stamping authority is given"
	}
	authority := stamp.Signer(t.TimeStampers(stamp.Time))
	if authority == nil {
		return 0, CodeStampNotCounted, fmt.Sprintf("nobody who was trusted at %s to stamp made it", stamp.Time)
	}
	switch err := stamp.Verify(authority); {
	case err == eseal.ErrAlgorithm:
		return 0, CodeStampNotCounted, err.Error()
	case err != nil:
		return 0, CodeStampInvalid, err.Error()
	case !stamp.Covers(s.Value()):
		return 0, CodeStampInvalid, "it is over another signature"
	}
	return stamp.Time, CodeStamped, fmt.Sprintf("stamped %s", stamp.Time)
}
