package api

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An AuthorityProfile tells how the calling authority changes statuses.
type AuthorityProfile struct {
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	// of its last anchor; absent if the trust list has none
	Name string `json:"name,omitzero"`
	// the cluster signs its events
	Operated bool `json:"operated"`
	// the trust list requires approval of final and of many changes
	SecondOfficer bool `json:"secondOfficer"`
	// it has an anchor with that role, so its events about seals reach the licences of others
	SealMaker bool `json:"sealMaker"`
	// number of its last batch that counts; 0: none
	LastBatch uint64 `json:"lastBatch"`
	// SM3 of each subject key in the trust list, newest first; a province that is founded anew has others
	SubjectKeyDigests []trust.Digest `json:"subjectKeyDigests,omitempty"`
	// why its licences do not pass now; only in the response to GET /v1/authority
	Obstacle Obstacle `json:"obstacle,omitzero"`
	// the end of its newest certificate, from the last third of its lifetime on; likewise
	CertificateEnds trust.Time `json:"certificateEnds,omitzero"`

	// The other fields are absent unless the trust list has its heartbeat interval.
	// seconds that its latest heartbeat may be old; send one at least three times as often
	Interval uint32 `json:"interval,omitzero"`
	// for the next heartbeat; if it changes, the log may have lost changes of the authority
	Generation uint64 `json:"generation,omitzero"`
	// the oldest among the latest heartbeats of its sources; absent if one has none that counts
	AsOf trust.Time `json:"asOf,omitzero"`
	// no credential of the authority is valid until all its sources are current
	Overdue bool `json:"overdue,omitzero"`
	// in ascending order of name
	Sources []registry.SourceState `json:"sources,omitzero"`
}

// An Obstacle keeps an authority's licences from passing, whatever their own statuses are.
type Obstacle string

// The obstacles. The first that applies is reported.
const (
	ObstacleProvince  Obstacle = "province"   // its province's standing is not fresh
	ObstacleNotListed Obstacle = "not-listed" // it has no anchor that counts
	ObstacleOverdue   Obstacle = "overdue"    // its heartbeat is overdue
	ObstacleAnchor    Obstacle = "anchor"     // an anchor is suspended, or all are withdrawn; some licences may pass

	// a granted anchor's key is stolen, its certificate revoked or held, or its CRL missing or old; likewise
	ObstacleCertificate Obstacle = "certificate"
)

// HasSource reports whether the cluster knows a source of this name.
func (p *AuthorityProfile) HasSource(name string) bool {
	return slices.ContainsFunc(p.Sources, func(s registry.SourceState) bool { return s.Name == name })
}

// Instance returns the highest instance that a sender of a source has named, or 0.
func (p *AuthorityProfile) Instance(source string) uint64 {
	for _, s := range p.Sources {
		if s.Name == source {
			return s.Instance
		}
	}

	return 0
}

// Heartbeat returns the heartbeat of a source that was read at asOf, in the generation of p. The
// caller sets its Batch or its Action.
func (p *AuthorityProfile) Heartbeat(source string, asOf time.Time) IssuerHeartbeat {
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

// EnvelopeType is the media type of a signed IssuerHeartbeat.
const EnvelopeType = "application/vnd.dsse.envelope.v1+json"

// A StatusDraft has the events that one change of a file needs.
type StatusDraft struct {
	Events   []Event      `json:"events"`   // to send in one batch or proposal; empty if the log says this already
	Revision trust.Digest `json:"revision"` // as in the file's history
	// when affirming a file without an identifier: the resulting expiry date, as in an event
	Expires trust.Time `json:"expires,omitzero"`
	// what the officer should know before confirming, in the language of the request
	Warnings []string `json:"warnings,omitzero"`
}

// An EventPreview tells what one event would do if it were appended now, alone.
type EventPreview struct {
	Fault   string        `json:"fault,omitzero"` // why it would be rejected; the other fields are then absent
	Subject trust.Subject `json:"subject,omitzero"`
	// the subject's status before the event, whatever its expiry date; absent if it has none
	Previous statuslog.Status `json:"previous,omitzero"`
	// in force afterwards; not the event's if another event prevails
	Status statuslog.Status `json:"status,omitzero"`
	// the authority has already stated this status with this effective time, or this issuance
	Logged bool `json:"logged,omitzero"`
	// it must be sent as a proposal, by its kind or by the number of events
	Approval bool `json:"approval,omitzero"`
	// number of further events, about lower versions and other names
	Implied int `json:"implied,omitzero"`
	// as in a receipt
	Warnings []string `json:"warnings,omitzero"`
}

// A Proposal is a change of status that one officer proposes and another approves.
type Proposal struct {
	ID trust.Digest `json:"id"`
	// pending, approved (approve again to finish), recorded, rejected, outdated or expired
	Stage    string     `json:"stage"`
	Proposer string     `json:"proposer"`
	Proposed trust.Time `json:"proposed"`
	Own      bool       `json:"own"` // the caller is the proposer
	Decider  string     `json:"decider,omitzero"`
	Decided  trust.Time `json:"decided,omitzero"`
	// number of events
	Count uint32 `json:"count"`
	// only the first in a list of proposals, and once recorded, rejected or outdated
	Events []Event `json:"events"`
	// in the status log, once recorded
	Position *uint64 `json:"position,omitzero"`
	// as in a receipt; only in the response to the approval of one event
	State *AuthorityStatus `json:"state,omitzero"`
	// as in a receipt; only in the response to the proposer
	Warnings []string `json:"warnings,omitzero"`
}
