// Package status groups the packages about revocation. Package statuslog defines a province's log
// of status changes, from which all verifiers read. Two other packages produce the log's events:
// package statement from what an authority says about a licence, and package revocation from a CA's
// CRL.
package status
