// Package revocation converts a CA's certificate revocation list (CRL, RFC 5280) into the events
// that are still missing from a province's status log. Verifiers in other provinces may be unable
// to reach the CA, so they read certificate revocations from the log, like all other statuses.
//
// It accepts only CRLs signed by a CA in the authority's certificate paths. CRL numbers and times
// never decrease, so an old CRL cannot be replayed. An import never improves a status, except by
// lifting a hold from an earlier CRL of the same CA. A delta CRL only adds entries. The events
// belong to statuslog.CRLAuthority, so all authorities under one CA share one import.
//
// The package does no I/O and reads all state from the log. Applying a plan in parts or repeatedly
// gives the same statuses, so after a crash, import the same CRL again. docs/formats/crl.md has the
// rules.
package revocation
