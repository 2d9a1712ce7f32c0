package national

import (
	"bytes"
	"encoding/pem"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

const (
	maxAPICAs           = 16
	maxCertificateBytes = 4096 // in DER
)

// An API says where the coordinator and the signers reach a province's nodes. Nodes do not use it.
type API struct {
	URLs []string `json:"urls"`
	CAs  [][]byte `json:"cas,omitzero"` // DER; trusted for these addresses alone
}

// NewAPI returns an API with the given addresses and the CA certificates in caPEM, which may be
// empty.
func NewAPI(urls []string, caPEM string) *API {
	a := &API{URLs: urls}
	for block, rest := pem.Decode([]byte(caPEM)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			a.CAs = append(a.CAs, block.Bytes)
		}
	}

	return a
}

// CAsAsPEM returns the CAs as a PEM text.
func (a *API) CAsAsPEM() string {
	var text bytes.Buffer
	for _, der := range a.CAs {
		text.Write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}

	return text.String()
}

// Check validates the API, which may be nil. The refusal is Malformed, and its detail starts with
// path.
func (a *API) Check(path string) error {
	if a == nil {
		return nil
	}

	if len(a.URLs) == 0 || len(a.URLs) > MaxPeers {
		return trust.BadField(path+".urls", "has %d addresses, must have 1 to %d", len(a.URLs), MaxPeers)
	}

	for _, address := range a.URLs {
		if !isValidAPIAddress(address) {
			return trust.BadField(path+".urls",
				"invalid address %.60q, expected an address such as https://10.31.0.1:8100", address)
		}
	}

	if (a.CAs != nil && len(a.CAs) == 0) || len(a.CAs) > maxAPICAs ||
		slices.ContainsFunc(a.CAs, func(der []byte) bool { return len(der) == 0 || len(der) > maxCertificateBytes }) {
		return trust.BadField(path+".cas", "must have 1 to %d certificates of at most %d bytes",
			maxAPICAs, maxCertificateBytes)
	}

	return nil
}

// isValidAPIAddress accepts http://HOST and https://HOST with an optional :PORT, and nothing after
// it.
func isValidAPIAddress(s string) bool {
	scheme, host, _ := strings.Cut(s, "://")
	return (scheme == "http" || scheme == "https") && len(s) <= MaxAddressBytes &&
		!strings.ContainsAny(host, "/?") && characters.IsHTTPSURL("https://"+host)
}

// diffLines describes a, which may be nil, for Diff.
func (a *API) diffLines() []string {
	if a == nil {
		return nil
	}

	lines := slices.Clone(a.URLs)
	for _, der := range a.CAs {
		lines = append(lines, "CA "+fingerprint(der))
	}

	return lines
}
