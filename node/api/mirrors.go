package api

import (
	"fmt"
	"net/http"

	"github.com/hutong-project/hutong/trust"
)

// The problem codes of a request that a mirror should have passed to a home node.
const (
	CodeHomeUnreachable = "home-unreachable" // nothing was sent, so the request may go to another address
	CodeHomeUnanswered  = "home-unanswered"  // the request may have taken effect, and a live code may be spent
)

// HasAuthHeaders reports whether r claims a token, a signature, a session or a certificate. It does
// not verify any of them.
func HasAuthHeaders(r *http.Request) bool {
	return r.Header.Get("Authorization") != "" ||
		HasSignature(r) ||
		r.Header.Get(SessionHeader) != "" ||
		r.Header.Get(LoginHeader) != ""
}

// A MirrorReport is what a mirror regularly tells a home node. The node computes the lag, so the
// mirror's clock does not matter.
type MirrorReport struct {
	// the release that the mirror runs, such as 1.3.0; at most 64 bytes
	Release string `json:"release"`
	// the newest format version that the mirror can read; at least 1
	FormatVersion  uint64       `json:"formatVersion"`
	Heads          []MirrorHead `json:"heads"`
	NationalList   uint64       `json:"nationalList,omitzero"` // the number of the national list in force
	WaitingSeconds int64        `json:"waitingSeconds"`        // the age of the oldest undelivered usage record
	// the number of usage records lost since the mirror started
	RecordsLost uint64        `json:"recordsLost"`
	Settings    SettingsStamp `json:"settings,omitzero"`
	// the mirror's first certificate to expire
	Certificate *MirrorCertificate `json:"certificate,omitzero"`
}

// A MirrorCertificate is the lifetime of a mirror's HTTPS or TLCP certificate. It is empty if the
// mirror has neither.
type MirrorCertificate struct {
	NotBefore trust.Time `json:"notBefore,omitzero"`
	NotAfter  trust.Time `json:"notAfter,omitzero"`
}

// A MirrorHead names the newest head that a mirror holds of a province.
type MirrorHead struct {
	Province trust.Province `json:"province"`
	Epoch    uint64         `json:"epoch"`
	Sequence uint64         `json:"sequence"`
	Issued   trust.Time     `json:"issued"`
	Leaves   uint64         `json:"leaves"` // the size of the log that the head pins
}

// A MirrorGrant is the response to a MirrorReport or a MirrorCopy.
type MirrorGrant struct {
	// whether the mirror may hold subject keys; if false, it deletes the keys that it has
	SubjectKeys bool             `json:"subjectKeys"`
	Recovered   *RecoveredExtent `json:"recovered,omitzero"` // present while the cluster is recovering
	// identifies the node's province settings; the mirror fetches them if its own differ
	Settings SettingsStamp `json:"settings,omitzero"`
}

// UsageDeliveryResponse is the response to a mirror's delivery of usage records.
type UsageDeliveryResponse struct {
	Kept int `json:"kept"` // the number of records stored durably; the others must not be sent again
}

// A MirrorHealth says whether a mirror keeps up.
type MirrorHealth string

// The values of MirrorHealth.
const (
	MirrorCurrent       MirrorHealth = "current"
	MirrorBehind        MirrorHealth = "behind" // it lags by over a minute, or is missing a province
	MirrorSilent        MirrorHealth = "silent" // it has not reported for over a minute
	MirrorNeverReported MirrorHealth = "never-reported"
)

// An AdmittedMirror is what a cluster knows about one of its mirrors. All figures are those of the
// last report.
type AdmittedMirror struct {
	Name   string       `json:"name"`
	Region string       `json:"region"`
	Health MirrorHealth `json:"health"`
	// when the mirror last reported; absent if no node has received a report
	LastContact   trust.Time `json:"lastContact,omitzero"`
	Release       string     `json:"release,omitzero"` // see MirrorReport.Release
	FormatVersion uint64     `json:"formatVersion,omitzero"`
	// how far the mirror is behind the node, for the province in which it lags most
	LagSeconds     int64  `json:"lagSeconds"`
	Lacking        int    `json:"lacking"`        // the number of provinces for which the mirror has no head
	WaitingSeconds int64  `json:"waitingSeconds"` // see MirrorReport.WaitingSeconds
	RecordsLost    uint64 `json:"recordsLost"`
	// the mirror's first certificate to expire; absent if that is unknown
	Certificate *MirrorCertificate `json:"certificate,omitzero"`
}

// maxRecordWaitSeconds is how long usage records may wait at a mirror that is still reporting.
const maxRecordWaitSeconds = 3600

// ProblemDescription describes what is wrong with the mirror, for operators. It returns "" if
// nothing is.
func (m AdmittedMirror) ProblemDescription() string {
	switch {
	case m.Health == MirrorNeverReported:
		return fmt.Sprintf("mirror %s has never reported", m.Name)
	case m.Health == MirrorSilent:
		return fmt.Sprintf("mirror %s has been silent since %s", m.Name, m.LastContact)
	case m.Lacking > 0:
		return fmt.Sprintf("mirror %s has no data for %d provinces", m.Name, m.Lacking)
	case m.Health == MirrorBehind:
		return fmt.Sprintf("mirror %s lags by %d seconds", m.Name, m.LagSeconds)
	case m.WaitingSeconds > maxRecordWaitSeconds:
		return fmt.Sprintf("usage records have been waiting at mirror %s for %d seconds", m.Name, m.WaitingSeconds)
	case m.RecordsLost > 0:
		return fmt.Sprintf("mirror %s has lost %d usage records since it started", m.Name, m.RecordsLost)
	}

	return ""
}
