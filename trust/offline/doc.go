// Package offline groups the formats that carry signed lists and statuses as files, for verifiers
// outside the network of the provinces' clusters. Package delta serves mirrors, which copy the
// whole status logs. Package pack serves phones, which get a compact summary of them.
package offline
