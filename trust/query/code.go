package query

import (
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// MaxShown bounds the licences in the answer to a Code query.
const MaxShown = 32

// The holder's photo is a field of a Shown: a JPEG or PNG in base64. An answer has at most one.
const (
	PhotoField     = "holderPhoto"
	MaxPhotoBytes  = 32 << 10 // of the file
	MaxPhotoPixels = 1 << 20  // width × height; the photo of an identity card has 358 × 441
)

// A CodeRequest is the Body of a Code query. A live code is a bearer secret: it must never be
// logged, stored or sent twice.
type CodeRequest struct {
	Code     []byte `json:"code"`              // as scanned
	Pattern  string `json:"pattern"`           // its ID in the home's trust list
	Disclose bool   `json:"disclose,omitzero"` // also asks for the fields that the requester's right to Info allows
}

// Query returns q as the Code query with r as its body.
func (r CodeRequest) Query(q Query) Query {
	q.Operation = Code
	q.Body, _ = strictjson.Marshal(r) // fails only for a Pattern that is not UTF-8; the home refuses an empty body
	return q
}

// The reasons with which a home refuses a code that it knows. The outcome is NotAllowed.
const (
	ReasonCodeEnded = "code-ended"
	ReasonCodeSpent = "code-spent"
)

// A CodeAnswer is the Body of the answer to a Code query. It has licences unless the answer's Match
// is other than Same.
type CodeAnswer struct {
	Licences []Shown `json:"licences,omitempty"`
}

// A Shown is what a home releases about one licence that a code stands for. It is personal data.
type Shown struct {
	Type     string `json:"type"` // GB/T 36902
	TypeName string `json:"typeName,omitempty"`
	// the requester's node sets it from the national catalogue
	TypeNameEN string `json:"typeNameEn,omitempty"`
	// 统一社会信用代码 of the issuer, or the region code in its place
	Authority     string `json:"authority"`
	AuthorityName string `json:"authorityName,omitempty"`
	// as in Answer
	Status string `json:"status"`
	// why Status is unknown: the name of a verdict.Finding, as a hint
	Reason string `json:"reason,omitempty"`
	// the masked name, such as 张**
	Holder string `json:"holder,omitempty"`
	// by the long names of GB/T 36903; holderPhoto is a JPEG or PNG of at most 32 KiB in base64
	Fields map[string]string `json:"fields,omitempty"`
	// the holder's photo was too large or unreadable, and is left out
	PhotoOmitted bool `json:"photoOmitted,omitzero"`
	// only with HolderCode
	Identifier string `json:"identifier,omitempty"`
	// for one Info or Copy query with the same purpose
	HolderCode string `json:"holderCode,omitempty"`
}

// Shown returns the licences in the answer to a Code query, or none if the outcome is not Answered.
// The error is a Malformed refusal without personal data.
func (a *Answer) Shown() ([]Shown, error) {
	if a.Outcome != Answered {
		return nil, nil
	}

	var body CodeAnswer
	if strictjson.Unmarshal(a.Body, &body) != nil {
		return nil, trust.BadField("body", "want the licences of a code")
	}

	n := len(body.Licences)
	err := require(
		n <= MaxShown && (n > 0) == (a.Match == "" || a.Match == Same),
		"licences",
		"1 to 32, or none without a match",
	)
	if err != nil {
		return nil, err
	}

	for _, l := range body.Licences {
		if err := l.check(); err != nil {
			return nil, err
		}
	}

	return body.Licences, nil
}

// typeLength is the length of a type code (GB/T 36902).
const typeLength = 21

func (l *Shown) check() error {
	isType := len(l.Type) == typeLength && characters.ConsistsOf(l.Type, characters.Digits+characters.Upper, typeLength)
	if err := require(isType, "type", "a type code"); err != nil {
		return err
	}

	_, notUSCC := identifier.ParseUSCC(l.Authority)
	_, placed := identifier.HomeProvince(l.Authority)
	isOtherCode := placed && characters.ConsistsOf(l.Authority, characters.Digits+characters.Upper, MaxText)
	if err := require(notUSCC == nil || isOtherCode, "authority", "a code"); err != nil {
		return err
	}

	isStatus := characters.ConsistsOf(l.Status, characters.Lower+"-", maxCode)
	if err := require(isStatus, "status", "at most 64 of [a-z-]"); err != nil {
		return err
	}

	isReason := l.Reason == "" || characters.ConsistsOf(l.Reason, characters.Lower+"-", maxCode)
	if err := require(isReason, "reason", "at most 64 of [a-z-]"); err != nil {
		return err
	}

	err := checkText("licences", MaxText, l.TypeName, l.AuthorityName, l.Holder, l.Identifier, l.HolderCode)
	if err != nil {
		return err
	}

	if err := require(len(l.Fields) <= MaxFields, "fields", "at most 256 entries"); err != nil {
		return err
	}

	return checkText("fields", MaxText, slices.Collect(maps.Keys(l.Fields))...)
}
