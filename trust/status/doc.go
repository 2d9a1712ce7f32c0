// Package status groups the formats that say whether a credential is still in force: the status log, its compaction, CRLs and Token Status Lists.
package status
