// Package verdict judges a parsed credential as valid, invalid or indeterminate. Nodes, mirrors
// and the command line all call Judge, so they give the same answer from the same data.
// A wrong "valid" lets a forgery through, and a wrong "invalid" accuses an honest holder.
// Whatever cannot be established either way, such as the status under an outdated head, is
// therefore indeterminate. Input that cannot be parsed as a credential gets a fourth result,
// not-read. A verdict lists its reasons, steps and evidence, so that it can be reproduced.
//
// Judge runs nine steps:
//
//  1. structure: the input is a credential. This step never fails; if it ends not-read, no other
//     step runs.
//  2. signature: it verifies under an anchor, which is an entry of a province's trust list.
//  3. chain: the certificates were valid and allowed signing.
//  4. standing: the anchor and its province were not suspended or withdrawn, and the key was not
//     compromised.
//  5. grant: the anchor may issue this credential type in this format.
//  6. format: the rules of the format, such as those for electronic seals.
//  7. dates: the credential is within its period of validity.
//  8. status: the status log has nothing against the credential or its certificates, and would show
//     it if there were anything.
//  9. freshness: the lists and the head that the other steps used are recent enough.
//
// Step 2 finds the anchor on which the later steps depend. After it, a failed step does not stop
// the others, so a verdict has all its reasons. If any step fails, the result is invalid, however
// old the evidence. Otherwise, if any step is unknown, it is indeterminate. Only a credential that
// passes every step is valid.
//
// Two rules span several steps, and each is implemented in one place: judgeKeyUse decides whether a
// key could sign at the time of signing, and judgeLicence whether a licence is in force at the
// requested time.
//
// Three times are involved. The time of issue decides steps 3 to 5, so a later expiry of a
// certificate or withdrawal of a grant has no effect. It is the first of these that exists: a
// timestamp from a timeStamp anchor, the stated time of issue, the start of validity, and the
// requested time (with a note). The requested time, Request.ValidAt, decides steps 7 and 8.
// Input.Now alone decides the age of the evidence. Validity periods are inclusive: a time equal to
// exp passes, and one second later fails. iat and nbf may be ahead by the policy's clock skew.
//
// The package reads no clock and does I/O only through the given registry.StatusReader. It never
// panics on a credential. A verdict contains personal data only as disclose.go allows: on request,
// or as the issuing province has chosen. docs/spec.md specifies the steps, and codes*.go are the
// table of reason codes.
package verdict
