package api

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// CRLs describes the CRLs that the local province fetches.
type CRLs struct {
	// Leader is the node that fetches the CRLs. If it does not respond, Leader is absent, and so
	// are the results of all addresses.
	Leader     string         `json:"leader,omitzero"`
	Partitions []CRLPartition `json:"partitions"` // the CRL partitions, least healthy first
	// UncheckedAnchors is the number of anchors whose certificate names a CRL that is neither
	// fetched nor imported.
	UncheckedAnchors int `json:"uncheckedAnchors,omitzero"`
}

// DescribeUnchecked describes the consequence of UncheckedAnchors, and the remedy.
func (c CRLs) DescribeUnchecked() (symptom, remedy phrase.Text) {
	symptom = phrase.New("anchors whose CRL is not fetched: %d; a seal that its CA revokes stays valid until the authority reports it",
		c.UncheckedAnchors)
	remedy = phrase.New("Give the nodes a route or a proxy to the CAs, then run `hutong province set crls` and publish. If a certificate has no usable address, ask its CA for one (docs/reference/crls.md).")
	return symptom, remedy
}

// A CRLPartition is one CRL that the trust list names, with its addresses and those of its delta
// CRL.
type CRLPartition struct {
	Issuer  string    `json:"issuer"`  // the CA's name, for display
	Anchors []string  `json:"anchors"` // the ids of the anchors that the CRL covers
	Health  CRLHealth `json:"health"`
	// the issue time of the CRL in the log; absent if no CRL has arrived
	ThisUpdate trust.Time `json:"thisUpdate,omitzero"`
	NextUpdate trust.Time `json:"nextUpdate,omitzero"`
	// the end of the grace period, after which verdicts are indeterminate
	GraceEnds trust.Time   `json:"graceEnds,omitzero"`
	Addresses []CRLAddress `json:"addresses"`

	// the next update time of the last delta CRL in the log, if any
	DeltaNextUpdate trust.Time `json:"deltaNextUpdate,omitzero"`
	// addresses that appear in the certificates or the CRL, but are not fetched
	Unlisted []string `json:"unlisted,omitzero"`
}

// CoverageGap describes what c is missing and how to fix that, in cases that the errors of its
// addresses do not explain. ok is false if there is no such gap.
func (c *CRLPartition) CoverageGap() (symptom, remedy phrase.Text, ok bool) {
	servesOnlyDeltas := !slices.ContainsFunc(c.Addresses, func(a CRLAddress) bool {
		return !a.Delta || a.Complete || a.Error != ""
	})

	switch {
	case servesOnlyDeltas && c.Health.NeedsAttention():
		return phrase.New("the addresses of anchor %s serve only delta CRLs", c.Anchors[0]),
			phrase.New("Add the address of the complete CRL with `hutong province anchor change --add-crl`."), true
	case c.Health != CRLPartial || slices.ContainsFunc(c.Addresses, func(a CRLAddress) bool { return a.Pending }):
		return symptom, remedy, false
	case slices.ContainsFunc(c.Addresses, func(a CRLAddress) bool { return a.Error != "" }):
		remedy = phrase.New("Fix the failing address, then run `hutong cluster fetch-crls`. A different address is not a substitute for it (docs/reference/crls.md).")
	case len(c.Unlisted) > 0:
		remedy = phrase.New("Add %s with `hutong province anchor change --add-crl`. If no node can fetch it, ask the CA for the address of its delta CRL.",
			strings.Join(c.Unlisted, " "))
	default:
		remedy = phrase.New("Ask the CA for the address of its current delta CRL, and add it with `hutong province anchor change --add-crl`.")
	}

	return phrase.New("a delta CRL or an additional distribution point of anchor %s is not being read, so revocations since %s may be missing",
		c.Anchors[0], c.ThisUpdate), remedy, true
}

// A CRLAddress contains the results of the current leader's fetches from one address.
type CRLAddress struct {
	Address     string     `json:"address"`
	LastSuccess trust.Time `json:"lastSuccess,omitzero"`
	LastAttempt trust.Time `json:"lastAttempt,omitzero"`
	Error       string     `json:"error,omitzero"` // why the last attempt failed
	// true if the address has not been tried yet, or not since an operator requested a fetch
	Pending  bool `json:"pending,omitzero"`
	Complete bool `json:"complete,omitzero"` // whether the last attempt returned a complete CRL
	Delta    bool `json:"delta,omitzero"`    // whether the last attempt returned a delta CRL
}

// A CRLHealth says what the state of a CRL partition means for verdicts.
type CRLHealth string

// The values of CRLHealth.
const (
	// no CRL has ever arrived; verdicts are indeterminate
	CRLNotLoaded CRLHealth = "not-loaded"
	// the grace period is over; verdicts are indeterminate
	CRLPastGrace CRLHealth = "past-grace"
	// overdue; verdicts pass with a warning
	CRLStale CRLHealth = "stale"
	// a delta CRL or an additional distribution point is not being read; verdicts pass with a
	// warning
	CRLPartial CRLHealth = "partial"
	// not overdue yet, but all addresses of the complete CRL, or all addresses of its delta CRL,
	// are failing
	CRLFailing CRLHealth = "failing"
	// waiting for the first fetch; verdicts are indeterminate
	CRLWaiting  CRLHealth = "waiting"
	CRLFresh    CRLHealth = "fresh"
	CRLUnneeded CRLHealth = "unneeded" // the certificates had already expired when the CRL was due
)

// CRLHealthValues lists all values, the worst first.
var CRLHealthValues = []CRLHealth{
	CRLNotLoaded, CRLPastGrace, CRLStale, CRLPartial, CRLFailing, CRLWaiting, CRLFresh, CRLUnneeded,
}

// NeedsAttention reports whether an operator must act.
func (c CRLHealth) NeedsAttention() bool {
	return c == CRLNotLoaded || c == CRLPastGrace || c == CRLStale || c == CRLPartial || c == CRLFailing
}
