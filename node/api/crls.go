package api

import "github.com/hutong-project/hutong/trust"

// CRLs describes the CRLs that the own province fetches.
type CRLs struct {
	// Leader is the node that fetches. If it does not respond, Leader is absent, and so are the results of all addresses.
	Leader     string         `json:"leader,omitzero"`
	Partitions []CRLPartition `json:"partitions"` // the worst first
}

// A CRLPartition is one CRL that the trust list names, with its alternative addresses.
type CRLPartition struct {
	Issuer     string       `json:"issuer"`  // the CA's name, for display
	Anchors    []string     `json:"anchors"` // ids of those that it covers
	Standing   CRLStanding  `json:"standing"`
	ThisUpdate trust.Time   `json:"thisUpdate,omitzero"` // of the CRL in the log; absent if none has arrived
	NextUpdate trust.Time   `json:"nextUpdate,omitzero"`
	GraceEnds  trust.Time   `json:"graceEnds,omitzero"` // verdicts are indeterminate afterwards
	Addresses  []CRLAddress `json:"addresses"`
}

// A CRLAddress has the results of the present leader's fetches from one address.
type CRLAddress struct {
	Address     string     `json:"address"`
	LastSuccess trust.Time `json:"lastSuccess,omitzero"`
	LastAttempt trust.Time `json:"lastAttempt,omitzero"`
	Error       string     `json:"error,omitzero"`   // why the last attempt failed
	Pending     bool       `json:"pending,omitzero"` // not tried yet, or not since an operator asked
}

// A CRLStanding says what a partition means for verdicts.
type CRLStanding string

// The standings of a partition.
const (
	CRLNotLoaded CRLStanding = "not-loaded" // no CRL has ever arrived; verdicts are indeterminate
	CRLPastGrace CRLStanding = "past-grace" // verdicts are indeterminate
	CRLStale     CRLStanding = "stale"      // overdue; verdicts pass with a warning
	CRLFailing   CRLStanding = "failing"    // not overdue yet, but no address works
	CRLWaiting   CRLStanding = "waiting"    // for its first fetch; verdicts are indeterminate
	CRLFresh     CRLStanding = "fresh"
	CRLUnneeded  CRLStanding = "unneeded" // its certificates had expired when it was due
)

// CRLStandings lists all standings, the worst first.
var CRLStandings = []CRLStanding{CRLNotLoaded, CRLPastGrace, CRLStale, CRLFailing, CRLWaiting, CRLFresh, CRLUnneeded}

// Troubled reports whether an operator must act.
func (s CRLStanding) Troubled() bool {
	return s == CRLNotLoaded || s == CRLPastGrace || s == CRLStale || s == CRLFailing
}
