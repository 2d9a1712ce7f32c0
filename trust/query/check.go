package query

import (
	"crypto/rand"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// Limits of queries and answers.
const (
	MaxPurposeChars        = 200 // as for useCause in CertShare
	MaxAuthorityNameChars  = 64
	MaxTextChars           = 256      // of a name, number, code or identifier
	MaxFields              = 256      // entries of Wanted and of a query's Fields
	MaxBodyBytes           = 16 << 10 // of a query's Body
	MaxFileBytes           = 8 << 20
	maxReasonOrStatusBytes = 64 // of Reason and Status
	idDigits               = 32
)

// NewID returns a random query ID.
func NewID() string {
	var id [idDigits / 2]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// Check validates the form of q. The home province decides which members an operation needs. The
// error is a Malformed refusal that names the member and omits its value.
func (q *Query) Check() error {
	isHexID := len(q.ID) == idDigits && characters.ConsistsOf(q.ID, characters.Digits+"abcdef", idDigits)
	if err := checkField(isHexID, "id", "32 lowercase hex digits"); err != nil {
		return err
	}

	if err := checkField(q.Time > 0 && q.Until >= 0, "time, until", "a time after 1970"); err != nil {
		return err
	}

	if err := checkField(q.From.Valid() && q.Home.Valid(), "from, home", "a province code"); err != nil {
		return err
	}

	operations := []Operation{OpSearch, OpInfo, OpCompare, OpCopy, OpStatus, OpIdentity, OpConsent, OpObjection, OpCode}
	if err := checkField(slices.Contains(operations, q.Operation), "operation", "a known value"); err != nil {
		return err
	}

	if err := q.checkRequester(); err != nil {
		return err
	}

	return q.checkRequestedData()
}

// checkRequester checks the members that say who asks, and why.
func (q *Query) checkRequester() error {
	if err := checkText("authority", MaxTextChars, string(q.Authority)); err != nil {
		return err
	}

	isPlainName := q.AuthorityName == "" || IsValidAuthorityName(q.AuthorityName)
	if err := checkField(isPlainName, "authorityName", "a plain name of at most 64 characters"); err != nil {
		return err
	}

	if err := checkText("purpose", MaxPurposeChars, q.Purpose); err != nil {
		return err
	}

	if err := checkText("clerk", MaxTextChars, q.Clerk); err != nil {
		return err
	}

	if err := checkText("matter", MaxTextChars, q.Matter.Code, q.Matter.Name); err != nil {
		return err
	}

	return checkText("case", MaxTextChars, q.Case)
}

// checkRequestedData checks the members that say what is asked for.
func (q *Query) checkRequestedData() error {
	if err := checkText("holderCode", 4*MaxTextChars, q.HolderCode); err != nil {
		return err
	}

	if err := checkText("identifier", MaxTextChars, q.Identifier); err != nil {
		return err
	}

	if err := checkText("type", MaxTextChars, q.Type); err != nil {
		return err
	}

	if err := q.Holder.Check(); err != nil {
		return err
	}

	isFieldCountValid := len(q.Wanted) <= MaxFields && len(q.Fields) <= MaxFields
	if err := checkField(isFieldCountValid, "wanted, fields", "at most 256 entries"); err != nil {
		return err
	}

	if err := checkText("wanted", MaxTextChars, q.Wanted...); err != nil {
		return err
	}

	if err := checkText("fields", MaxTextChars, slices.Collect(maps.Keys(q.Fields))...); err != nil {
		return err
	}

	if err := checkFormat(q.Format); err != nil {
		return err
	}

	return checkField(len(q.Body) <= MaxBodyBytes, "body", "at most 16 KiB")
}

// IsValidAuthorityName reports whether text can be a query's AuthorityName. In a copy's cause, 用于：
// marks the end of the recipient, so a name that contains it could show another office's codes in
// place of its own.
func IsValidAuthorityName(text string) bool {
	return text != "" && checkText("", MaxAuthorityNameChars, text) == nil && !strings.Contains(text, "用于：")
}

// Check validates the form of h, like Query.Check.
func (h Holder) Check() error {
	return checkText("holder", MaxTextChars, h.Name, h.Number, h.NumberType)
}

// Check validates the form of a, like Query.Check.
func (a *Answer) Check() error {
	isValidReasonOrStatus := func(s string) bool {
		return s == "" || characters.ConsistsOf(s, characters.Digits+characters.Lower+"-", maxReasonOrStatusBytes)
	}

	outcomes := []Outcome{Answered, NotFound, NotAllowed, NotProvided, Malformed, Limited, TryLater}
	if err := checkField(slices.Contains(outcomes, a.Outcome), "outcome", "a known value"); err != nil {
		return err
	}

	matches := []Match{"", Same, Different, NoRecord, CannotTell}
	if err := checkField(slices.Contains(matches, a.Match), "match", "a known value"); err != nil {
		return err
	}

	areValid := isValidReasonOrStatus(a.Reason) && isValidReasonOrStatus(a.Status)
	if err := checkField(areValid, "reason, status", "at most 64 characters from [a-z0-9-]"); err != nil {
		return err
	}

	if err := checkFormat(a.Format); err != nil {
		return err
	}

	if err := checkField(len(a.File) <= MaxFileBytes, "file", "at most 8 MiB"); err != nil {
		return err
	}

	return checkField(a.Outcome == Answered || len(a.File)+len(a.Fields)+len(a.Found) == 0, "file, fields, found",
		"no content unless the outcome is answered")
}

func checkField(ok bool, field, expectation string) error {
	if ok {
		return nil
	}

	return trust.BadField(field, "expected %s", expectation)
}

func checkFormat(format string) error {
	return checkField(format == "" || format == "ofd" || format == "pdf", "format", "ofd or pdf")
}

// checkText accepts private-use characters, because population registers use them for rare names.
func checkText(field string, maxChars int, texts ...string) error {
	isControl := func(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) }
	for _, s := range texts {
		if !utf8.ValidString(s) || utf8.RuneCountInString(s) > maxChars || strings.ContainsFunc(s, isControl) {
			return trust.BadField(field, "must be at most %d characters of UTF-8 without control characters", maxChars)
		}
	}

	return nil
}
