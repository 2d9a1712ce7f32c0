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
	MaxPurpose = 200      // characters, as for useCause in CertShare
	MaxName    = 64       // characters of AuthorityName
	MaxText    = 256      // characters of a name, number, code or identifier
	MaxFields  = 256      // entries of Wanted and of a query's Fields
	MaxBody    = 16 << 10 // bytes of a query's Body
	MaxFile    = 8 << 20  // bytes
	maxCode    = 64       // bytes of Reason and Status
	idDigits   = 32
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
	if err := require(isHexID, "id", "32 lowercase hex digits"); err != nil {
		return err
	}

	if err := require(q.Time > 0 && q.Until >= 0, "time, until", "a time after 1970"); err != nil {
		return err
	}

	if err := require(q.From.Valid() && q.Home.Valid(), "from, home", "a province code"); err != nil {
		return err
	}

	operations := []Operation{Search, Info, Compare, Copy, Status, Identity, Consent, Objection, Code}
	if err := require(slices.Contains(operations, q.Operation), "operation", "a known one"); err != nil {
		return err
	}

	if err := q.checkUse(); err != nil {
		return err
	}

	return q.checkWanted()
}

// checkUse checks the members that say who asks, and why.
func (q *Query) checkUse() error {
	if err := checkText("authority", MaxText, string(q.Authority)); err != nil {
		return err
	}

	isPlainName := q.AuthorityName == "" || IsName(q.AuthorityName)
	if err := require(isPlainName, "authorityName", "a plain name of at most 64 characters"); err != nil {
		return err
	}

	if err := checkText("purpose", MaxPurpose, q.Purpose); err != nil {
		return err
	}

	if err := checkText("clerk", MaxText, q.Clerk); err != nil {
		return err
	}

	if err := checkText("matter", MaxText, q.Matter.Code, q.Matter.Name); err != nil {
		return err
	}

	return checkText("case", MaxText, q.Case)
}

// checkWanted checks the members that say what is asked for.
func (q *Query) checkWanted() error {
	if err := checkText("holderCode", 4*MaxText, q.HolderCode); err != nil {
		return err
	}

	if err := checkText("identifier", MaxText, q.Identifier); err != nil {
		return err
	}

	if err := checkText("type", MaxText, q.Type); err != nil {
		return err
	}

	if err := q.Holder.Check(); err != nil {
		return err
	}

	fieldsFit := len(q.Wanted) <= MaxFields && len(q.Fields) <= MaxFields
	if err := require(fieldsFit, "wanted, fields", "at most 256 entries"); err != nil {
		return err
	}

	if err := checkText("wanted", MaxText, q.Wanted...); err != nil {
		return err
	}

	if err := checkText("fields", MaxText, slices.Collect(maps.Keys(q.Fields))...); err != nil {
		return err
	}

	if err := checkFormat(q.Format); err != nil {
		return err
	}

	return require(len(q.Body) <= MaxBody, "body", "at most 16 KiB")
}

// IsName reports whether text can be a query's AuthorityName. In a copy's cause 用于： ends the
// receiver, so a name with it could show another office's codes in place of its own.
func IsName(text string) bool {
	return text != "" && checkText("", MaxName, text) == nil && !strings.Contains(text, "用于：")
}

// Check validates the form of h, like Query.Check.
func (h Holder) Check() error { return checkText("holder", MaxText, h.Name, h.Number, h.NumberType) }

// Check validates the form of a, like Query.Check.
func (a *Answer) Check() error {
	code := func(s string) bool {
		return s == "" || characters.ConsistsOf(s, characters.Digits+characters.Lower+"-", maxCode)
	}

	outcomes := []Outcome{Answered, NotFound, NotAllowed, NotProvided, Malformed, Limited, TryLater}
	if err := require(slices.Contains(outcomes, a.Outcome), "outcome", "a known one"); err != nil {
		return err
	}

	matches := []Match{"", Same, Different, NoRecord, CannotTell}
	if err := require(slices.Contains(matches, a.Match), "match", "a known one"); err != nil {
		return err
	}

	if err := require(code(a.Reason) && code(a.Status), "reason, status", "at most 64 of [a-z0-9-]"); err != nil {
		return err
	}

	if err := checkFormat(a.Format); err != nil {
		return err
	}

	if err := require(len(a.File) <= MaxFile, "file", "at most 8 MiB"); err != nil {
		return err
	}

	return require(
		a.Outcome == Answered || len(a.File)+len(a.Fields)+len(a.Found) == 0,
		"file, fields, found",
		"none unless the outcome is answered",
	)
}

func require(ok bool, member, want string) error {
	if ok {
		return nil
	}

	return trust.BadField(member, "want %s", want)
}

func checkFormat(format string) error {
	return require(format == "" || format == "ofd" || format == "pdf", "format", "ofd or pdf")
}

// checkText accepts private-use characters, because population registers use them for rare names.
func checkText(member string, limit int, texts ...string) error {
	control := func(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) }
	for _, s := range texts {
		if !utf8.ValidString(s) || utf8.RuneCountInString(s) > limit || strings.ContainsFunc(s, control) {
			return trust.BadField(member, "want at most %d characters of UTF-8 without control characters", limit)
		}
	}

	return nil
}
