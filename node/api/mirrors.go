package api

import (
	"fmt"
	"net/http"

	"github.com/hutong-project/hutong/trust"
)

// The problem codes of a request that a mirror should have passed to a home node.
const (
	HomeUnreachable = "home-unreachable" // nothing was sent, so the request may go to another address
	HomeUnanswered  = "home-unanswered"  // the request may have taken effect, and a live code may be spent
)

// HasCredential reports whether r claims a token, a signature, a session or a certificate. It
// checks none.
func HasCredential(r *http.Request) bool {
	return r.Header.Get("Authorization") != "" ||
		Signed(r) ||
		r.Header.Get(SessionHeader) != "" ||
		r.Header.Get(LoginHeader) != ""
}

// A MirrorReport is what a mirror regularly tells a home node. The node computes the lag, so the
// mirror's clock does not matter.
type MirrorReport struct {
	Release        string        `json:"release"`       // of the mirror's program, such as 1.0.0; at most 64 bytes
	FormatVersion  uint64        `json:"formatVersion"` // the newest that the mirror reads, from 1
	Heads          []MirrorHead  `json:"heads"`
	NationalList   uint64        `json:"nationalList,omitzero"` // number of the list in force
	WaitingSeconds int64         `json:"waitingSeconds"`        // age of the oldest undelivered record of use
	RecordsLost    uint64        `json:"recordsLost"`           // since the mirror started
	Settings       SettingsStamp `json:"settings,omitzero"`
}

// A MirrorHead names the newest head that a mirror holds of a province.
type MirrorHead struct {
	Province trust.Province `json:"province"`
	Epoch    uint64         `json:"epoch"`
	Sequence uint64         `json:"sequence"`
	Issued   trust.Time     `json:"issued"`
	Leaves   uint64         `json:"leaves"` // size of the log that it pins
}

// A MirrorGrant answers a MirrorReport or a MirrorCopy.
type MirrorGrant struct {
	SubjectKeys bool          `json:"subjectKeys"`        // if false, the mirror deletes those that it holds
	Recovered   *Recovered    `json:"recovered,omitzero"` // present while the cluster is recovering
	Settings    SettingsStamp `json:"settings,omitzero"`  // of the node; the mirror fetches them if it has others
}

// StoredUses answers a mirror's records of use.
type StoredUses struct {
	Kept int `json:"kept"` // stored durably; the others must not be sent again
}

// A MirrorHealth says whether a mirror keeps up.
type MirrorHealth string

// The values of MirrorHealth.
const (
	MirrorCurrent       MirrorHealth = "current"
	MirrorBehind        MirrorHealth = "behind" // it lags by over a minute, or lacks a province
	MirrorSilent        MirrorHealth = "silent" // it has not reported for over a minute
	MirrorNeverReported MirrorHealth = "never-reported"
)

// An AdmittedMirror is what a cluster knows about one of its mirrors. All figures are those of the
// last report.
type AdmittedMirror struct {
	Name           string       `json:"name"`
	Region         string       `json:"region"`
	Health         MirrorHealth `json:"health"`
	LastContact    trust.Time   `json:"lastContact,omitzero"` // absent if no node has had a report
	Release        string       `json:"release,omitzero"`     // see MirrorReport
	FormatVersion  uint64       `json:"formatVersion,omitzero"`
	LagSeconds     int64        `json:"lagSeconds"`     // behind the node, in the province where it lags most
	Lacking        int          `json:"lacking"`        // number of provinces of which it has no head
	WaitingSeconds int64        `json:"waitingSeconds"` // see MirrorReport
	RecordsLost    uint64       `json:"recordsLost"`
}

// maxWaiting is how long records of use may wait at a mirror that reports, in seconds.
const maxWaiting = 3600

// Problem describes what is wrong with the mirror, for operators. It returns "" if nothing is.
func (m AdmittedMirror) Problem() string {
	switch {
	case m.Health == MirrorNeverReported:
		return fmt.Sprintf("mirror %s has never reported", m.Name)
	case m.Health == MirrorSilent:
		return fmt.Sprintf("mirror %s has been silent since %s", m.Name, m.LastContact)
	case m.Lacking > 0:
		return fmt.Sprintf("mirror %s has no data of %d provinces", m.Name, m.Lacking)
	case m.Health == MirrorBehind:
		return fmt.Sprintf("mirror %s lags by %d seconds", m.Name, m.LagSeconds)
	case m.WaitingSeconds > maxWaiting:
		return fmt.Sprintf("records of use have waited at mirror %s for %d seconds", m.Name, m.WaitingSeconds)
	case m.RecordsLost > 0:
		return fmt.Sprintf("mirror %s has lost %d records of use since it started", m.Name, m.RecordsLost)
	}

	return ""
}
