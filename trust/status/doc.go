// Package status groups the packages about revocation. Package statuslog defines a province's log
// of status changes, from which all verifiers read. The other two produce its events: package
// statement from what an authority says about a licence, and package revocation from a CA's CRL.
package status
