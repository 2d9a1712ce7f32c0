// Package verdict judges a parsed credential as valid, invalid or indeterminate. A verdict lists its reasons, steps and evidence, so
// that it can be reproduced. Input that cannot be parsed as a credential gets the result not-read.
//
// Judge runs nine steps: 1 structure, 2 signature, 3 certificate chain, 4 standing of the issuer and its province, 5 the issuer's
// grant, 6 rules of the format, 7 dates, 8 status of the credential and its certificates, 9 freshness of the evidence. If any step
// fails, the result is invalid, however old the evidence. Otherwise, if any step is unknown, it is indeterminate. Only a credential
// that passes every step is valid. Step 1 never fails; if it ends not-read, no other step runs.
//
// The time of issue decides steps 3 to 5, so a later expiry of a certificate or withdrawal of a grant has no effect. It is the first
// that exists of: a time stamp by a timeStamp anchor, the stated time of issue, the start of validity, and the requested time (with a
// note). Request.ValidAt decides steps 7 and 8. Input.Now alone decides the age of the evidence. Validity periods are inclusive:
// a time equal to exp passes, and one second later fails. iat and nbf may be ahead by the policy's skew.
//
// couldsign.go alone decides whether a key could sign at a time, whoever used it.
//
// The package reads no clock and does I/O only through the given registry.StatusReader. It never panics on a credential. A verdict
// contains personal data only as disclose.go allows: on request, or as the issuing province has chosen.
// docs/formats/verdict.md specifies the steps, and codes.go is the table of reason codes.
package verdict
