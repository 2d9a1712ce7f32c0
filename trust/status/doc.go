// Package status groups the formats that say whether a credential is still in force: the status log and CRLs.
package status
