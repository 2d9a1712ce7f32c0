// Package status groups the formats that say whether a credential is still in force: the status log, its compaction and CRLs.
package status
