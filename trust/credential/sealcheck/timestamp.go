package sealcheck

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
)

// checkStamp replaces the claimed signing time with the time of a trusted time stamp. An untrusted
// stamp has no effect, because anyone could remove it from the file. A stamp that names a trusted
// authority fails if its signature or imprint is wrong.
func (s *Signature) checkStamp(t *Trust) {
	token, over := s.Parsed.TimestampToken()
	if token == nil {
		return
	}

	at, code, detail := t.stamp(token, over)
	switch code {
	case CodeStampNotCounted:
		s.Record(StepTimeStamp, Passed, code, detail)
		return
	case CodeStampInvalid:
		s.Record(StepTimeStamp, Failed, code, detail)
		return
	}

	if s.SigningTime > at+t.Skew+timeSlack {
		s.Defect("the claimed signing time is after the time stamp")
	}

	s.Record(StepTimeStamp, Passed, code, detail)
	s.Stamped = at
	s.SigningTime = at
	s.TimeSource = "time-stamp"
}

// stamp verifies the time stamp over the encoded signature value (GB/T 38540; RFC 3161, appendix
// A). It returns CodeStamped, CodeStampNotCounted or CodeStampInvalid.
func (t *Trust) stamp(token, over []byte) (at trust.Time, code Code, detail string) {
	if err := t.budget.ChargeSignature(len(token)); err != nil {
		return 0, CodeStampNotCounted, err.Error()
	}

	stamp, err := eseal.ParseTimestamp(token)
	switch {
	case err != nil:
		return 0, CodeStampNotCounted, err.Error()
	case stamp.Time > t.Now+t.Skew:
		return 0, CodeStampNotCounted, fmt.Sprintf("the time stamp is in the future: stamped %s, now %s",
			stamp.Time, t.Now)
	case t.TimeStamper == nil:
		return 0, CodeStampNotCounted, "no time-stamping authority is given"
	}

	authority := t.TimeStamper(stamp.Time, stamp.IsSigner)
	if authority == nil {
		return 0, CodeStampNotCounted, fmt.Sprintf("its signer was not a trusted time-stamping authority at %s",
			stamp.Time)
	}

	switch err := stamp.Verify(authority); {
	case err == eseal.ErrAlgorithm, !t.accepts(authority):
		return 0, CodeStampNotCounted, eseal.ErrAlgorithm.Error()
	case err != nil:
		return 0, CodeStampInvalid, err.Error()
	case !stamp.Covers(over):
		return 0, CodeStampInvalid, "the time stamp covers a different signature"
	}

	return stamp.Time, CodeStamped, fmt.Sprintf("stamped %s", stamp.Time)
}

// StampedBy implements credential.Sealed.Stamped for one signature.
func (s *Signature) StampedBy(by func() credential.SealTrust) trust.Time {
	token, over := s.Parsed.TimestampToken()
	if token == nil {
		return 0
	}

	t := TrustOf(by())
	t.budget = s.Parsed.budget
	at, _, _ := t.stamp(token, over)
	return at
}

// StampTime returns the time that the time stamp on s states, or 0 if it has no readable one. It
// verifies nothing.
func (s *Signature) StampTime() trust.Time {
	if s.Parsed == nil {
		return 0
	}

	token, _ := s.Parsed.TimestampToken()
	stamp, err := eseal.ParseTimestamp(token)
	if err != nil {
		return 0
	}

	return max(0, stamp.Time)
}
