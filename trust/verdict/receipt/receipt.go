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

var format = dsse.Format{Name: "receipt", PayloadType: PayloadType, MaxBytes: 4 << 10}

// ErrNoKey is returned by Sign when none of the keys may sign for the province.
var ErrNoKey = errors.New("the national list names none of the keys as a head key of an admitted province")

// FormatVersion is the one payload version of both kinds of receipt that this package reads and writes.
const FormatVersion = 1

// A Receipt is the signed payload. Old programs refuse a new member, so it contains no struct of the
// API, whose responses may gain members. Reasons may have codes that this program does not know.
type Receipt struct {
	Version     int            `json:"formatVersion"` // FormatVersion
	Province    trust.Province `json:"province"`      // of the node that judged
	Node        string         `json:"node"`
	EvaluatedAt trust.Time     `json:"evaluatedAt"`
	ValidAt     trust.Time     `json:"validAt"` // the moment that the result is about
	Result      verdict.Result `json:"result"`
	Reasons     []verdict.Code `json:"reasons,omitzero"`
	Credential  trust.Digest   `json:"credential,omitzero"` // absent if nothing was read
	Type        string         `json:"type,omitzero"`       // its name in the verdict; absent without an issuer
	IssuedIn    trust.Province `json:"issuedIn,omitzero"`
	// its name in the trust list
	Issuer string `json:"issuer,omitzero"`
	// present if the result rests on the answer of the province IssuedIn
	Home     *Home        `json:"home,omitzero"`
	Evidence PastEvidence `json:"evidence"`

	Extensions trust.Extensions `json:"extensions,omitzero"`
}

// Home identifies the answer about a province's own code. It has neither the code nor a digest of
// it, because short codes can be guessed.
type Home struct {
	Query    string              `json:"query"` // the home's record of use ties it to the credentials
	Pattern  string              `json:"pattern"`
	Compared []string            `json:"compared,omitzero"`
	Match    query.Match         `json:"match,omitzero"`
	Types    map[string][]string `json:"types,omitzero"` // the type codes of the credentials, by their status
}

func homeOf(a *verdict.HomeAnswer) *Home {
	h := &Home{Query: a.Query, Pattern: a.Pattern, Compared: a.Compared, Match: a.Match}
	for _, l := range a.Licences {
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
		Evidence:    pastEvidence(v.Evidence),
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
		r.Home = homeOf(v.Home)
	}

	return r
}

// Sign returns the envelope, signed with the first of keys that l names as a head key of the
// province. If the verdict needed no national list, the receipt names l.
func (r Receipt) Sign(l *national.List, keys []*sm2sig.PrivateKey) ([]byte, error) {
	if r.Evidence.NationalList == 0 {
		r.Evidence.NationalList = l.Sequence
	}

	return sign(format, r, signers(l, r.Province), keys)
}

// sign signs content with the first of keys that is allowed.
func sign(f dsse.Format, content any, allowed []national.Key, keys []*sm2sig.PrivateKey) ([]byte, error) {
	payload, err := strictjson.Marshal(content)
	if err != nil {
		return nil, err
	}

	for _, key := range keys {
		if slices.ContainsFunc(allowed, func(k national.Key) bool { return k.Key.ID() == key.Public().ID() }) {
			return f.Sign(payload, key)
		}
	}

	return nil, ErrNoKey
}

// signers returns the keys that may sign a province's receipts.
func signers(l *national.List, code trust.Province) []national.Key {
	if p := entry(l, code); p.Status == national.Admitted {
		return p.HeadKeys
	}

	return nil
}

// entry returns the province's entry, or the zero value.
func entry(l *national.List, code trust.Province) national.Province {
	if i := slices.IndexFunc(l.Provinces, func(p national.Province) bool { return p.Code == code }); i >= 0 {
		return l.Provinces[i]
	}

	return national.Province{}
}

// Code returns an envelope as the text of a QR code.
func Code(envelope []byte) string { return qrcode.Pack(formats.ReceiptPrefix, envelope) }

// PNG draws the Code of an envelope.
func PNG(envelope []byte) ([]byte, error) { return qrcode.RenderPNG(Code(envelope)) }

// A Document is a parsed receipt. Its content is unproven until Verify succeeds.
type Document struct {
	Receipt
	envelope *dsse.Envelope
}

// Read parses an envelope, its Code as a scanner types it, or an image of that code. Reading an
// image is charged to b. Refusals: TooLarge, UnsupportedVersion, Malformed.
func Read(data []byte, b *budget.Budget) (*Document, error) {
	envelope, err := envelopeIn(data, b)
	if err != nil {
		return nil, err
	}

	return parse(envelope)
}

// envelopeIn uses the reader of credentials, so that both agree on what is a receipt.
func envelopeIn(data []byte, b *budget.Budget) (envelope []byte, _ error) {
	_, err := formats.Read(string(data), b)
	text, ok := errors.AsType[credential.ReceiptError](err)
	switch {
	case errors.Is(err, credential.ErrNoCode), errors.Is(err, credential.ErrMultipleCodes), errors.Is(err, budget.ErrExhausted):
		return nil, trust.Refuse(trust.Malformed, "receipt: %v", err)
	case !ok:
		return nil, trust.Refuse(trust.Malformed, "this is not a receipt")
	case !strings.HasPrefix(string(text), formats.ReceiptPrefix):
		return []byte(text), nil
	}

	if envelope, err = qrcode.Unpack(formats.ReceiptPrefix, string(text)); err != nil {
		return nil, trust.Refuse(trust.Malformed, "receipt: %v", err)
	}

	return envelope, nil
}

func parse(data []byte) (*Document, error) {
	envelope, err := format.Parse(data)
	if err != nil {
		return nil, err
	}

	d := &Document{envelope: envelope}
	if err := strictjson.UnmarshalVersion(format.Name, envelope.Payload, FormatVersion, &d.Receipt); err != nil {
		return nil, err
	}

	if err := d.Extensions.Check(); err != nil {
		return nil, err
	}

	results := []verdict.Result{verdict.Valid, verdict.Invalid, verdict.Indeterminate, verdict.NotRead}
	if !slices.Contains(results, d.Result) {
		return nil, trust.BadField("result", "unknown value")
	}

	return d, nil
}

// Verify returns nil if l confirms the receipt; see Check. Refusals: BadSignature, UnknownKey, Expired.
func (d *Document) Verify(l *national.List) error {
	return verify(d.envelope, l, d.Province, d.EvaluatedAt)
}
