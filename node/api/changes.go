package api

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An AuthorityProfile describes how the calling authority changes statuses.
type AuthorityProfile struct {
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	// the name in the authority's last anchor; absent if the trust list has none
	Name string `json:"name,omitzero"`
	// whether the cluster signs the authority's events
	Operated bool `json:"operated"`
	// whether the trust list requires a second officer to approve final changes and bulk changes
	SecondOfficer bool `json:"secondOfficer"`
	// whether the authority has an anchor with the seal maker role, so that its events about seals
	// affect the licences of other authorities
	SealMaker bool `json:"sealMaker"`
	// the number of the authority's last batch that counts, or 0 if there is none
	LastBatch uint64 `json:"lastBatch"`
	// the SM3 digest of each subject key in the trust list, newest first; a province that is set up
	// again from scratch has different keys
	SubjectKeyDigests []trust.Digest `json:"subjectKeyDigests,omitempty"`
	// the digest of the trust list in force; only in the response to GET /v1/authority
	TrustList trust.Digest `json:"trustList,omitzero"`
	// the authority's anchors as that list has them, in any status and including refused ones; only
	// in the response to GET /v1/authority
	Anchors []list.Anchor `json:"anchors,omitzero"`

	// Interval is the maximum age of the authority's latest heartbeat, in seconds. Send a heartbeat
	// at least three times per interval. Interval, Generation, AsOf, Overdue and Sources are absent
	// unless the trust list sets a heartbeat interval for the authority.
	Interval uint32 `json:"interval,omitzero"`
	// the generation to use in the next heartbeat; if it changes, the log may have lost some of the
	// authority's changes
	Generation uint64 `json:"generation,omitzero"`
	// the time of the oldest of the sources' latest heartbeats; absent if any source has no
	// heartbeat that counts
	AsOf trust.Time `json:"asOf,omitzero"`
	// whether a heartbeat is overdue; if so, none of the authority's credentials is valid until all
	// its sources are current
	Overdue bool `json:"overdue,omitzero"`
	// the authority's sources, sorted by name
	Sources []registry.SourceState `json:"sources,omitzero"`
}

// HasSource reports whether the cluster knows a source of this name.
func (p *AuthorityProfile) HasSource(name string) bool {
	return slices.ContainsFunc(p.Sources, func(s registry.SourceState) bool { return s.Name == name })
}

// HighestSourceInstance returns the highest instance that any sender has reported for a source, or
// 0.
func (p *AuthorityProfile) HighestSourceInstance(source string) uint64 {
	for _, s := range p.Sources {
		if s.Name == source {
			return s.Instance
		}
	}

	return 0
}

// NewHeartbeat returns the heartbeat of a source that was read at asOf, in the generation of p. The
// caller sets its Batch or its Action.
func (p *AuthorityProfile) NewHeartbeat(source string, asOf time.Time) IssuerHeartbeat {
	return IssuerHeartbeat{
		Version:    HeartbeatVersion,
		Province:   p.Province,
		Authority:  p.Authority,
		Source:     source,
		Generation: p.Generation,
		Time:       trust.TimeOf(asOf),
	}
}

// An IssuerHeartbeat states that the log has every change that one source had at some time.
type IssuerHeartbeat = statuslog.Heartbeat

// HeartbeatVersion is the Version of an IssuerHeartbeat.
const HeartbeatVersion = statuslog.HeartbeatVersion

// EnvelopeMediaType is the media type of a signed IssuerHeartbeat.
const EnvelopeMediaType = "application/vnd.dsse.envelope.v1+json"

// A StatusDraft contains the events needed to make one change to a file's status.
type StatusDraft struct {
	// the events to send in one batch or proposal; empty if the log already reflects the change
	Events   []Event      `json:"events"`
	Revision trust.Digest `json:"revision"` // the revision of the file's history
	// the resulting expiry date when a file is affirmed; see Event.Expires
	Expires trust.Time `json:"expires,omitzero"`
	// what the officer should know before confirming, in the language of the request
	Warnings []string `json:"warnings,omitzero"`
}

// An EventPreview describes what one event would do if it were appended now, on its own.
type EventPreview struct {
	// why the event would be rejected; if this is set, the other fields are absent
	Fault   string        `json:"fault,omitzero"`
	Subject trust.Subject `json:"subject,omitzero"`
	// the subject's status before the event, whatever its expiry date; absent if it has none
	Previous statuslog.Status `json:"previous,omitzero"`
	// the status in force after the event; differs from the event's status if another event
	// prevails
	Status statuslog.Status `json:"status,omitzero"`
	// whether the authority has already stated this status with this effective time, or this
	// issuance
	Logged bool `json:"logged,omitzero"`
	// whether the event must be sent as a proposal, because of its kind or the number of events
	Approval bool `json:"approval,omitzero"`
	// the number of additional events that this event implies, for lower versions and other names
	Implied int `json:"implied,omitzero"`
	// see Receipt.Warnings
	Warnings []string `json:"warnings,omitzero"`
}

// A Proposal is a change of status that one officer proposes and another approves.
type Proposal struct {
	ID trust.Digest `json:"id"`
	// pending, approved (approve again to finish), recorded, rejected, outdated or expired
	Stage    string     `json:"stage"`
	Proposer string     `json:"proposer"`
	Proposed trust.Time `json:"proposed"`
	Own      bool       `json:"own"` // whether the caller is the proposer
	Decider  string     `json:"decider,omitzero"`
	Decided  trust.Time `json:"decided,omitzero"`
	// the number of events in the proposal
	Count uint32 `json:"count"`
	// the proposed events; only the first is included when all proposals are listed, and once the
	// proposal is recorded, rejected or outdated
	Events []Event `json:"events"`
	// the position in the status log, once the proposal is recorded
	Position *uint64 `json:"position,omitzero"`
	// see Receipt.State; present only in the response to the approval of a single event
	State *AuthorityStatus `json:"state,omitzero"`
	// see Receipt.Warnings; present only in the response to the proposer
	Warnings []string `json:"warnings,omitzero"`
}
