package ofd

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/eseal"
)

// checkStamp replaces the claimed signing time with the time of a trusted time stamp. An untrusted stamp has no effect, because anyone
// could remove it from the file. A stamp that names a trusted authority fails if its signature or imprint is wrong.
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
		j.defect("the claimed signing time is after the time stamp")
	}
	j.record(StepTimeStamp, Passed, code, detail)
	j.Stamped, j.SigningTime, j.TimeSource = at, at, "time-stamp"
}

// stamp verifies the time stamp over the encoded signature value (GB/T 38540). It returns CodeStamped, CodeStampNotCounted or
// CodeStampInvalid.
func (t *Trust) stamp(s *eseal.Signature) (at trust.Time, code Code, detail string) {
	if err := t.budget.Verify(len(s.TimeStamp)); err != nil {
		return 0, CodeStampNotCounted, err.Error()
	}
	stamp, err := eseal.ParseTimeStamp(s.TimeStamp)
	switch {
	case err != nil:
		return 0, CodeStampNotCounted, err.Error()
	case stamp.Time > t.Now+t.Skew:
		return 0, CodeStampNotCounted, fmt.Sprintf("the time stamp is in the future: stamped %s, now %s", stamp.Time, t.Now)
	case t.TimeStamper == nil:
		return 0, CodeStampNotCounted, "no time-stamping authority is given"
	}
	authority := t.TimeStamper(stamp.Time, stamp.IsSigner)
	if authority == nil {
		return 0, CodeStampNotCounted, fmt.Sprintf("its signer was not a trusted time-stamping authority at %s", stamp.Time)
	}
	switch err := stamp.Verify(authority); {
	case err == eseal.ErrAlgorithm:
		return 0, CodeStampNotCounted, err.Error()
	case err != nil:
		return 0, CodeStampInvalid, err.Error()
	case !stamp.Covers(s.Value()):
		return 0, CodeStampInvalid, "the time stamp covers a different signature"
	}
	return stamp.Time, CodeStamped, fmt.Sprintf("stamped %s", stamp.Time)
}
