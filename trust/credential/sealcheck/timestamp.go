package sealcheck

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
)

// checkTimestamp replaces the claimed signing time with the time of a trusted timestamp. An
// untrusted timestamp has no effect, because anyone could remove it from the file. A timestamp that
// names a trusted authority fails if its signature or imprint is wrong.
func (s *Signature) checkTimestamp(opts *TrustOptions) {
	token, stampedData := s.ParsedValue.TimestampToken()
	if token == nil {
		return
	}

	stampedAt, code, detail := opts.verifyTimestamp(token, stampedData)
	switch code {
	case CodeStampNotCounted:
		s.Record(StepTimestamp, Passed, code, detail)
		return
	case CodeStampInvalid:
		s.Record(StepTimestamp, Failed, code, detail)
		return
	}

	if s.SigningTime > stampedAt+opts.MaxClockSkew+signingTimeTolerance {
		s.RecordDefect("the claimed signing time is after the timestamp")
	}

	s.Record(StepTimestamp, Passed, code, detail)
	s.StampedAt = stampedAt
	s.SigningTime = stampedAt
	s.TimeSource = "time-stamp"
}

// verifyTimestamp verifies the timestamp over the encoded signature value (GB/T 38540; RFC 3161,
// appendix A). It returns CodeStamped, CodeStampNotCounted or CodeStampInvalid.
func (t *TrustOptions) verifyTimestamp(token, stampedData []byte) (stampedAt trust.Time, code Code, detail string) {
	if err := t.budget.ChargeSignature(len(token)); err != nil {
		return 0, CodeStampNotCounted, err.Error()
	}

	stamp, err := eseal.ParseTimestamp(token)
	switch {
	case err != nil:
		return 0, CodeStampNotCounted, err.Error()
	case stamp.Time > t.Now+t.MaxClockSkew:
		return 0, CodeStampNotCounted, fmt.Sprintf("the timestamp is in the future: stamped %s, now %s",
			stamp.Time, t.Now)
	case t.FindTimestamper == nil:
		return 0, CodeStampNotCounted, "no timestamping authority was provided"
	}

	timestamper := t.FindTimestamper(stamp.Time, stamp.IsSigner)
	if timestamper == nil {
		return 0, CodeStampNotCounted, fmt.Sprintf("the timestamp's signer was not a trusted timestamping authority at %s",
			stamp.Time)
	}

	switch err := stamp.Verify(timestamper); {
	case err == eseal.ErrAlgorithm, !t.acceptsKeyAlgorithm(timestamper):
		return 0, CodeStampNotCounted, eseal.ErrAlgorithm.Error()
	case err != nil:
		return 0, CodeStampInvalid, err.Error()
	case !stamp.Covers(stampedData):
		return 0, CodeStampInvalid, "the timestamp covers a different signature"
	}

	return stamp.Time, CodeStamped, fmt.Sprintf("stamped %s", stamp.Time)
}

// TrustedTimestamp implements credential.SealedDocument.StampedAt for one signature.
func (s *Signature) TrustedTimestamp(getTrust func() credential.SealTrust) trust.Time {
	token, stampedData := s.ParsedValue.TimestampToken()
	if token == nil {
		return 0
	}

	opts := NewTrustOptions(getTrust())
	opts.budget = s.ParsedValue.budget
	stampedAt, _, _ := opts.verifyTimestamp(token, stampedData)
	return stampedAt
}

// UnverifiedTimestamp returns the time stated by the timestamp on s, or 0 if s has no readable
// timestamp. It verifies nothing.
func (s *Signature) UnverifiedTimestamp() trust.Time {
	if s.ParsedValue == nil {
		return 0
	}

	token, _ := s.ParsedValue.TimestampToken()
	stamp, err := eseal.ParseTimestamp(token)
	if err != nil {
		return 0
	}

	return max(0, stamp.Time)
}
