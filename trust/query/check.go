package query

import (
	"cmp"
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
	return cmp.Or(
		require(
			len(q.ID) == idDigits && characters.Only(q.ID, characters.Digits+"abcdef", idDigits),
			"id",
			"32 lowercase hex digits",
		),
		require(q.Time > 0 && q.Until >= 0, "time, until", "a time after 1970"),
		require(q.From.Valid() && q.Home.Valid(), "from, home", "a province code"),
		require(
			slices.Contains([]Operation{
				Search, Info, Compare, Copy, Status, Identity, Consent, Objection, Code,
			}, q.Operation),
			"operation",
			"a known one",
		),
		checkText("authority", MaxText, string(q.Authority)),
		require(
			q.AuthorityName == "" || IsName(q.AuthorityName),
			"authorityName",
			"a plain name of at most 64 characters",
		),
		checkText("purpose", MaxPurpose, q.Purpose),
		checkText("clerk", MaxText, q.Clerk),
		checkText("matter", MaxText, q.Matter.Code, q.Matter.Name),
		checkText("case", MaxText, q.Case),
		checkText("holderCode", 4*MaxText, q.HolderCode),
		checkText("identifier", MaxText, q.Identifier),
		checkText("type", MaxText, q.Type),
		q.Holder.Check(),
		require(len(q.Wanted) <= MaxFields && len(q.Fields) <= MaxFields, "wanted, fields", "at most 256 entries"),
		checkText("wanted", MaxText, q.Wanted...),
		checkText("fields", MaxText, slices.Collect(maps.Keys(q.Fields))...),
		checkFormat(q.Format),
		require(len(q.Body) <= MaxBody, "body", "at most 16 KiB"),
	)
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
		return s == "" || characters.Only(s, characters.Digits+characters.Lower+"-", maxCode)
	}

	return cmp.Or(
		require(
			slices.Contains([]Outcome{
				Answered, NotFound, NotAllowed, NotProvided, Malformed, Limited, TryLater,
			}, a.Outcome),
			"outcome",
			"a known one",
		),
		require(slices.Contains([]Match{"", Same, Different, NoRecord, CannotTell}, a.Match), "match", "a known one"),
		require(code(a.Reason) && code(a.Status), "reason, status", "at most 64 of [a-z0-9-]"),
		checkFormat(a.Format),
		require(len(a.File) <= MaxFile, "file", "at most 8 MiB"),
		require(
			a.Outcome == Answered || len(a.File)+len(a.Fields)+len(a.Found) == 0,
			"file, fields, found",
			"none unless the outcome is answered",
		),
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
