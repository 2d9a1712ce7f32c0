package api

import "github.com/hutong-project/hutong/trust"

// MaxLicences is the number of licences that one LicencesRequest may name.
const MaxLicences = 512

// A LicencesRequest asks for the calling authority's events about many licences.
type LicencesRequest struct {
	Licences []LicenceName `json:"licences"` // 1 to 512 licences
}

// A LicenceName names a licence. Exactly one field is set.
type LicenceName struct {
	Identifier string        `json:"identifier,omitzero"` // the licence's identifier (证照标识)
	Subject    trust.Subject `json:"subject,omitzero"`    // the subject of the licence's handle
}

// A LicenceHistory contains the calling authority's own events about one licence. It states no status.
type LicenceHistory struct {
	// why the name is invalid, in the language of the request; if this is set, the other fields are absent
	Fault   string        `json:"fault,omitzero"`
	Subject trust.Subject `json:"subject,omitzero"` // the subject to use in events about the licence
	// the events under all subject keys, in log order; none is marked as in force
	Events []LoggedEvent `json:"events,omitzero"`
}
