package query

import (
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// MaxShownLicences is the maximum number of licences in the answer to an OpCode query.
const MaxShownLicences = 32

// The holder's photo is carried in DisclosedLicence.Fields as a base64-encoded JPEG or PNG. An
// answer contains at most one photo.
const (
	PhotoField     = "holderPhoto"
	MaxPhotoBytes  = 32 << 10 // of the file
	MaxPhotoPixels = 1 << 20  // width × height; the photo of an identity card has 358 × 441
)

// A CodeRequest is the Body of an OpCode query. A live code is a bearer secret: it must never be
// logged, stored or sent twice.
type CodeRequest struct {
	Code    []byte `json:"code"`    // as scanned
	Pattern string `json:"pattern"` // the pattern's ID in the home province's trust list
	// also asks for the fields that the requester's right to info queries allows
	Disclose bool `json:"disclose,omitzero"`
}

// ToQuery returns a copy of q with the operation OpCode and r as its body.
func (r CodeRequest) ToQuery(q Query) Query {
	q.Operation = OpCode
	// Marshal fails only for a Pattern that is not UTF-8. The home province then refuses the empty
	// body.
	q.Body, _ = strictjson.Marshal(r)
	return q
}

// The reasons for which a home province refuses a code that it knows. The outcome is NotAllowed.
const (
	ReasonCodeEnded = "code-ended"
	ReasonCodeSpent = "code-spent"
)

// A CodeAnswer is the Body of the answer to an OpCode query. It contains licences only if the
// answer's Match is empty or Same.
type CodeAnswer struct {
	Licences []DisclosedLicence `json:"licences,omitempty"`
}

// A DisclosedLicence is what a home province discloses about one licence that a code stands for. It
// is personal data.
type DisclosedLicence struct {
	Type     string `json:"type"` // GB/T 36902
	TypeName string `json:"typeName,omitempty"`
	// set by the requester's node from the national catalogue
	TypeNameEN string `json:"typeNameEn,omitempty"`
	// 统一社会信用代码 of the issuer, or the region code in its place
	Authority     string `json:"authority"`
	AuthorityName string `json:"authorityName,omitempty"`
	// takes the same values as the status in Answer
	Status string `json:"status"`
	// why Status is unknown: the name of a verdict.Finding, as a hint
	Reason string `json:"reason,omitempty"`
	// the masked name, such as 张**
	Holder string `json:"holder,omitempty"`
	// keyed by the long names of GB/T 36903; holderPhoto is a JPEG or PNG of at most 32 KiB in
	// base64
	Fields map[string]string `json:"fields,omitempty"`
	// the holder's photo was too large or unreadable, and is left out
	PhotoOmitted bool `json:"photoOmitted,omitzero"`
	// present with a holder's code, or if the home province releases certificateIdentifier
	Identifier string `json:"identifier,omitempty"`
	// authorises one info or copy query with the same purpose
	HolderCode string `json:"holderCode,omitempty"`
}

// ShownLicences returns the licences in the answer to an OpCode query, or none if the outcome is
// not Answered. The error is a Malformed refusal without personal data.
func (a *Answer) ShownLicences() ([]DisclosedLicence, error) {
	if a.Outcome != Answered {
		return nil, nil
	}

	var body CodeAnswer
	if strictjson.Unmarshal(a.Body, &body) != nil {
		return nil, trust.BadField("body", "expected the licences that the code stands for")
	}

	isCountValid := len(body.Licences) >= 1 && len(body.Licences) <= MaxShownLicences
	if holderDiffers := a.Match != "" && a.Match != Same; holderDiffers {
		isCountValid = len(body.Licences) == 0
	}

	err := checkField(isCountValid, "licences", "1 to 32 entries, or none if the holder does not match")
	if err != nil {
		return nil, err
	}

	for _, l := range body.Licences {
		if err := l.validate(); err != nil {
			return nil, err
		}
	}

	return body.Licences, nil
}

// typeCodeLength is the length of a type code (GB/T 36902).
const typeCodeLength = 21

func (l *DisclosedLicence) validate() error {
	isValidType := len(l.Type) == typeCodeLength &&
		characters.ConsistsOf(l.Type, characters.Digits+characters.Upper, typeCodeLength)
	if err := checkField(isValidType, "type", "a type code"); err != nil {
		return err
	}

	_, usccErr := identifier.ParseUSCC(l.Authority)
	_, hasHomeProvince := identifier.HomeProvince(l.Authority)
	isRegionBasedCode := hasHomeProvince &&
		characters.ConsistsOf(l.Authority, characters.Digits+characters.Upper, MaxTextChars)
	isKnownForm := usccErr == nil || isRegionBasedCode
	if err := checkField(isKnownForm, "authority", "a unified social credit code or a region code"); err != nil {
		return err
	}

	isValidStatus := characters.ConsistsOf(l.Status, characters.Lower+"-", maxReasonOrStatusBytes)
	if err := checkField(isValidStatus, "status", "at most 64 characters from [a-z-]"); err != nil {
		return err
	}

	isValidReason := l.Reason == "" || characters.ConsistsOf(l.Reason, characters.Lower+"-", maxReasonOrStatusBytes)
	if err := checkField(isValidReason, "reason", "at most 64 characters from [a-z-]"); err != nil {
		return err
	}

	err := checkText("licences", MaxTextChars, l.TypeName, l.AuthorityName, l.Holder, l.Identifier, l.HolderCode)
	if err != nil {
		return err
	}

	if err := checkField(len(l.Fields) <= MaxFields, "fields", "at most 256 entries"); err != nil {
		return err
	}

	return checkText("fields", MaxTextChars, slices.Collect(maps.Keys(l.Fields))...)
}
