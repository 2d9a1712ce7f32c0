package api

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// MaxSignerReportItems is the maximum length of each list in a SignerReportsRequest.
const MaxSignerReportItems = 256

// A SignerReportsRequest asks what the province's own status log says against certificates and
// seals. Each list has at most 256 items. The response reflects every write that the cluster has
// confirmed.
type SignerReportsRequest struct {
	Certificates []trust.Subject `json:"certificates,omitzero"` // the subjects of certificates in the status log
	Seals        []trust.Subject `json:"seals,omitzero"`        // the subjects of seals in the status log
	// the codes of authorities; for each, the response has its latest report of a seal that is still
	// lost, suspended or in doubt
	Authorities []string `json:"authorities,omitzero"`
}

// SignerReports answers a SignerReportsRequest, with one list for each list of the request. It is
// not a verdict: it includes the reports of every authority, and those that take effect later.
type SignerReports struct {
	Certificates []SignerReport `json:"certificates"`
	Seals        []SignerReport `json:"seals"`
	Authorities  []SignerReport `json:"authorities"`
}

// A SignerReport is a status other than valid that an authority or a CRL gives a certificate or a
// seal.
type SignerReport struct {
	Subject   trust.Subject    `json:"subject"`
	Authority string           `json:"authority"` // who made the report
	Status    statuslog.Status `json:"status"`    // a lost seal is revoked
	Recorded  trust.Time       `json:"recorded"`
	// whether only CRL entries without a reason revoke the certificate
	WithoutReason bool `json:"withoutReason,omitzero"`
}
