// Package revocation converts a CA's CRL into the events that a province's status log still lacks (docs/formats/crl.md).
//
// It accepts only CRLs signed by a CA in the authority's certificate paths. CRL numbers and times never decrease. Applying a plan in
// parts or repeatedly gives the same statuses. An import never improves a status, except by lifting a hold from an earlier CRL of the
// same CA. A delta CRL only adds. The events belong to statuslog.CRLAuthority, so all authorities share one import.
//
// The package does no I/O and reads all state from the log. After a crash, import the same CRL again.
package revocation
