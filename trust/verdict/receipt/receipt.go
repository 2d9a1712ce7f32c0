// Package receipt implements two statements that a province signs, so that a third party can check
// them later. A verification receipt says that one of its nodes reached a verdict: an office files
// it to show that it checked a credential. A batch receipt says that the province logged an
// authority's status batch.
//
// A receipt has no data about the holder. It does not prove who asked, or that the credential is
// still valid. docs/spec.md specifies both.
package receipt

import (
	"errors"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict"
)

// PayloadType is signed with the payload, so a receipt can never pass for a head under the same key.
const PayloadType = "application/vnd.hutong.receipt+json"

var receiptFormat = dsse.Format{Name: "receipt", PayloadType: PayloadType, MaxBytes: 4 << 10}

// ErrNoHeadKey is returned by Sign when none of the keys may sign for the province.
var ErrNoHeadKey = errors.New("none of the keys is in the national list as a head key of an admitted province")

// FormatVersion is the only payload version of both kinds of receipt that this package reads and
// writes.
const FormatVersion = 1

// A Receipt is the signed payload. Older programs refuse unknown fields, so a Receipt contains none
// of the API's structs, which may gain fields. Reasons may have codes that this program does not
// know.
type Receipt struct {
	Version     int            `json:"formatVersion"` // FormatVersion
	Province    trust.Province `json:"province"`      // the province of the node that reached the verdict
	Node        string         `json:"node"`
	EvaluatedAt trust.Time     `json:"evaluatedAt"`
	ValidAt     trust.Time     `json:"validAt"` // the time to which the result applies
	Result      verdict.Result `json:"result"`
	Reasons     []verdict.Code `json:"reasons,omitzero"`
	Credential  trust.Digest   `json:"credential,omitzero"` // absent if nothing was read
	// the type's name in the verdict; absent if there is no issuer
	Type     string         `json:"type,omitzero"`
	IssuedIn trust.Province `json:"issuedIn,omitzero"`
	// the issuer's name in the trust list
	Issuer string `json:"issuer,omitzero"`
	// present if the result is based on a response from the province IssuedIn
	Home     *Home        `json:"home,omitzero"`
	Evidence PastEvidence `json:"evidence"`

	Extensions trust.Extensions `json:"extensions,omitzero"`
}

// Home identifies the response about a province's own code. It has neither the code nor a digest of
// it, because short codes can be guessed.
type Home struct {
	// the query's ID; the home province's usage record links it to the credentials
	Query    string              `json:"query"`
	Pattern  string              `json:"pattern"`
	Compared []string            `json:"compared,omitzero"`
	Match    query.Match         `json:"match,omitzero"`
	Types    map[string][]string `json:"types,omitzero"` // the type codes of the credentials, by their status
}

func newHome(answer *verdict.HomeAnswer) *Home {
	h := &Home{Query: answer.Query, Pattern: answer.Pattern, Compared: answer.Compared, Match: answer.Match}
	for _, l := range answer.Licences {
		if h.Types == nil {
			h.Types = map[string][]string{}
		}

		h.Types[l.Status] = append(h.Types[l.Status], l.Type)
	}

	return h
}

// New returns the receipt for a verdict. It copies no text that the requester could have chosen.
func New(province trust.Province, node string, v *verdict.Verdict) Receipt {
	r := Receipt{
		Version:     FormatVersion,
		Province:    province,
		Node:        node,
		EvaluatedAt: v.EvaluatedAt,
		ValidAt:     v.ValidAt,
		Result:      v.Result,
		Evidence:    newPastEvidence(v.Evidence),
	}
	for _, reason := range v.Reasons {
		if !slices.Contains(r.Reasons, reason.Code) {
			r.Reasons = append(r.Reasons, reason.Code)
		}
	}

	if v.Credential != nil {
		r.Credential = v.Credential.Digest
	}

	if v.Issuer != nil {
		r.IssuedIn = v.Issuer.Province
		r.Issuer = v.Issuer.Name
	}

	if v.Issuer != nil && v.Credential != nil {
		r.Type = v.Credential.TypeName
	}

	if v.Home != nil {
		r.IssuedIn = v.Home.Province
		r.Home = newHome(v.Home)
	}

	return r
}

// Sign returns the envelope, signed with the first of keys that nationalList names as a head key of
// the province. If the verdict needed no national list, the receipt names nationalList.
func (r Receipt) Sign(nationalList *national.List, keys []*sm2sig.PrivateKey) ([]byte, error) {
	if r.Evidence.NationalList == 0 {
		r.Evidence.NationalList = nationalList.Sequence
	}

	return sign(receiptFormat, r, allowedSigningKeys(nationalList, r.Province), keys)
}

// sign signs content with the first of keys that is allowed.
func sign(format dsse.Format, content any, allowedKeys []national.Key, keys []*sm2sig.PrivateKey) ([]byte, error) {
	payload, err := strictjson.Marshal(content)
	if err != nil {
		return nil, err
	}

	for _, key := range keys {
		if slices.ContainsFunc(allowedKeys, func(k national.Key) bool { return k.Key.ID() == key.Public().ID() }) {
			return format.Sign(payload, key)
		}
	}

	return nil, ErrNoHeadKey
}

// allowedSigningKeys returns the keys that may sign a province's receipts.
func allowedSigningKeys(nationalList *national.List, province trust.Province) []national.Key {
	if p := provinceEntry(nationalList, province); p.Status == national.Admitted {
		return p.HeadKeys
	}

	return nil
}

// provinceEntry returns the province's entry, or the zero value.
func provinceEntry(nationalList *national.List, province trust.Province) national.Province {
	isProvince := func(p national.Province) bool { return p.Code == province }
	if i := slices.IndexFunc(nationalList.Provinces, isProvince); i >= 0 {
		return nationalList.Provinces[i]
	}

	return national.Province{}
}

// QRText returns an envelope as the text of a QR code.
func QRText(envelope []byte) string { return qrcode.EncodeBytes(formats.ReceiptPrefix, envelope) }

// RenderPNG draws an envelope as a QR code.
func RenderPNG(envelope []byte) ([]byte, error) { return qrcode.RenderPNG(QRText(envelope)) }

// A Document is a parsed receipt. Its content is unproven until Verify succeeds.
type Document struct {
	Receipt
	envelope *dsse.Envelope
}

// Read parses an envelope, its QRText as a scanner types it, or an image of that QR code. Reading
// an image is charged to workBudget. Refusals: TooLarge, UnsupportedVersion, Malformed.
func Read(data []byte, workBudget *budget.Budget) (*Document, error) {
	envelope, err := extractEnvelope(data, workBudget)
	if err != nil {
		return nil, err
	}

	return parse(envelope)
}

// extractEnvelope returns the envelope in data. It uses the credential reader, so that both readers
// agree on what is a receipt.
func extractEnvelope(data []byte, workBudget *budget.Budget) (envelope []byte, _ error) {
	_, err := formats.Read(string(data), workBudget)
	text, isReceipt := errors.AsType[credential.ReceiptError](err)
	switch {
	case errors.Is(err, credential.ErrNoQRCode),
		errors.Is(err, credential.ErrMultipleQRCodes),
		errors.Is(err, budget.ErrExhausted):
		return nil, trust.Refuse(trust.Malformed, "receipt: %v", err)
	case !isReceipt:
		return nil, trust.Refuse(trust.Malformed, "this is not a receipt")
	case !strings.HasPrefix(string(text), formats.ReceiptPrefix):
		return []byte(text), nil
	}

	if envelope, err = qrcode.DecodeBytes(formats.ReceiptPrefix, string(text)); err != nil {
		return nil, trust.Refuse(trust.Malformed, "receipt: %v", err)
	}

	return envelope, nil
}

func parse(data []byte) (*Document, error) {
	envelope, err := receiptFormat.Parse(data)
	if err != nil {
		return nil, err
	}

	doc := &Document{envelope: envelope}
	err = strictjson.UnmarshalVersioned(receiptFormat.Name, envelope.Payload, FormatVersion, &doc.Receipt)
	if err != nil {
		return nil, err
	}

	if err := doc.Extensions.Check(); err != nil {
		return nil, err
	}

	knownResults := []verdict.Result{verdict.Valid, verdict.Invalid, verdict.Indeterminate, verdict.NotRead}
	if !slices.Contains(knownResults, doc.Result) {
		return nil, trust.BadField("result", "unknown value")
	}

	return doc, nil
}

// Verify returns nil if nationalList confirms the receipt; see Check. Refusals: BadSignature,
// UnknownKey, Expired.
func (d *Document) Verify(nationalList *national.List) error {
	return verifyEnvelope(d.envelope, nationalList, d.Province, d.EvaluatedAt)
}
