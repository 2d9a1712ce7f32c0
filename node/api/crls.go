package api

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// CRLs describes the CRLs that the own province fetches.
type CRLs struct {
	// Leader is the node that fetches. If it does not respond, Leader is absent, and so are the
	// results of all addresses.
	Leader     string         `json:"leader,omitzero"`
	Partitions []CRLPartition `json:"partitions"` // the worst first
}

// A CRLPartition is one CRL that the trust list names, with the addresses of it and of its delta CRL.
type CRLPartition struct {
	Issuer     string       `json:"issuer"`  // the CA's name, for display
	Anchors    []string     `json:"anchors"` // ids of those that it covers
	Health     CRLHealth    `json:"health"`
	ThisUpdate trust.Time   `json:"thisUpdate,omitzero"` // of the CRL in the log; absent if none has arrived
	NextUpdate trust.Time   `json:"nextUpdate,omitzero"`
	GraceEnds  trust.Time   `json:"graceEnds,omitzero"` // verdicts are indeterminate afterwards
	Addresses  []CRLAddress `json:"addresses"`

	// of the last delta CRL in the log, if any
	DeltaNextUpdate trust.Time `json:"deltaNextUpdate,omitzero"`
	// addresses that the certificates or the CRL name, and the trust list does not
	Unlisted []string `json:"unlisted,omitzero"`
}

// Gap returns what p lacks and the remedy, where the errors of its addresses do not tell it. ok is
// false if there is no such gap.
func (p *CRLPartition) Gap() (symptom, remedy phrase.Text, ok bool) {
	onlyDeltas := !slices.ContainsFunc(p.Addresses, func(a CRLAddress) bool {
		return !a.Delta || a.Complete || a.Error != ""
	})

	switch {
	case onlyDeltas && p.Health.NeedsAttention():
		return phrase.New("the addresses of anchor %s serve only delta CRLs", p.Anchors[0]),
			phrase.New("Add the address of the complete CRL with `hutong province anchor change --add-crl`."), true
	case p.Health != CRLPartial || slices.ContainsFunc(p.Addresses, func(a CRLAddress) bool { return a.Pending }):
		return symptom, remedy, false
	case slices.ContainsFunc(p.Addresses, func(a CRLAddress) bool { return a.Error != "" }):
		remedy = phrase.New(
			"Mend the address that fails, then run `hutong cluster fetch-crls`. Another address does not replace it (docs/operate/enrol.md).",
		)
	case len(p.Unlisted) > 0:
		remedy = phrase.New(
			"Add %s with `hutong province anchor change --add-crl`. If no node can fetch it, ask the CA for the address of its delta CRL.",
			strings.Join(p.Unlisted, " "),
		)
	default:
		remedy = phrase.New(
			"Ask the CA for the address of its current delta CRL, and add it with `hutong province anchor change --add-crl`.",
		)
	}

	return phrase.New(
		"a delta CRL or a further distribution point of anchor %s is not read, so revocations since %s may be missing",
		p.Anchors[0], p.ThisUpdate,
	), remedy, true
}

// A CRLAddress has the results of the present leader's fetches from one address.
type CRLAddress struct {
	Address     string     `json:"address"`
	LastSuccess trust.Time `json:"lastSuccess,omitzero"`
	LastAttempt trust.Time `json:"lastAttempt,omitzero"`
	Error       string     `json:"error,omitzero"`    // why the last attempt failed
	Pending     bool       `json:"pending,omitzero"`  // not tried yet, or not since an operator asked
	Complete    bool       `json:"complete,omitzero"` // the last attempt brought a complete CRL
	Delta       bool       `json:"delta,omitzero"`    // the last attempt brought a delta CRL
}

// A CRLHealth says what a partition means for verdicts.
type CRLHealth string

// The standings of a CRL partition.
const (
	// no CRL has ever arrived; verdicts are indeterminate
	CRLNotLoaded CRLHealth = "not-loaded"
	// verdicts are indeterminate
	CRLPastGrace CRLHealth = "past-grace"
	// overdue; verdicts pass with a warning
	CRLStale CRLHealth = "stale"
	// a delta CRL or a further distribution point is not read; verdicts pass with a warning
	CRLPartial CRLHealth = "partial"
	// not overdue yet, but no address of the complete CRL works, or none of its delta CRL
	CRLFailing CRLHealth = "failing"
	// for its first fetch; verdicts are indeterminate
	CRLWaiting  CRLHealth = "waiting"
	CRLFresh    CRLHealth = "fresh"
	CRLUnneeded CRLHealth = "unneeded" // its certificates had expired when it was due
)

// CRLHealthValues lists all values, the worst first.
var CRLHealthValues = []CRLHealth{
	CRLNotLoaded, CRLPastGrace, CRLStale, CRLPartial, CRLFailing, CRLWaiting, CRLFresh, CRLUnneeded,
}

// NeedsAttention reports whether an operator must act.
func (s CRLHealth) NeedsAttention() bool {
	return s == CRLNotLoaded || s == CRLPastGrace || s == CRLStale || s == CRLPartial || s == CRLFailing
}
