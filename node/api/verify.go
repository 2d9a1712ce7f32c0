package api

import (
	"fmt"
	"net/url"
	"reflect"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// NDJSONMediaType is the media type of batch requests and responses.
const NDJSONMediaType = "application/x-ndjson"

// A LineResponse is one line of the response to POST /v1/verify/batch. It has either a verdict or
// an error.
type LineResponse struct {
	Line    uint64           `json:"line"`        // the number of the request line, starting at 1
	ID      LineID           `json:"id,omitzero"` // copied from the request line
	Verdict *verdict.Verdict `json:"verdict,omitzero"`
	Error   *Problem         `json:"error,omitzero"`
	// true if the batch ended early; Error is the cause, and applies to this line and all later
	// lines
	Aborted bool `json:"aborted,omitzero"`
}

// A LineID is the client's name for a line: the JSON text of a string or number, or empty.
type LineID string

// MarshalJSON returns the text.
func (id LineID) MarshalJSON() ([]byte, error) { return []byte(id), nil }

// UnmarshalJSON stores any JSON value verbatim.
func (id *LineID) UnmarshalJSON(text []byte) error {
	*id = LineID(text)
	return nil
}

// A SignedVerdict is a verdict with its verification receipt (docs/spec.md).
type SignedVerdict struct {
	Verdict  *verdict.Verdict `json:"verdict"`
	Province trust.Province   `json:"province"` // the province of the node that signed the receipt
	Node     string           `json:"node"`
	// the signed receipt, as text to save in a file; absent only if signing fails after a home
	// province has responded
	Envelope string `json:"envelope,omitzero"`
	// the envelope as a QR code
	PNG []byte `json:"png,omitzero"`
}

// VerifyURLQuery encodes the parameters of req, without the credential, as a URL query. Fields with
// their zero value are left out.
func VerifyURLQuery(req verdict.Request) string {
	query := url.Values{}
	for f, value := range reflect.ValueOf(req).Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "credential" && name != "-" && !value.IsZero() {
			query.Set(name, fmt.Sprint(reflect.Indirect(value)))
		}
	}

	return query.Encode()
}
