package auditlog

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// Limits on a stored entry.
const (
	maxTextBytes  = 256 // per string; the rest is dropped
	maxAboutItems = 256 // the remaining items go into additional entries
)

// OutcomeBegun is the outcome of the entry that precedes a change.
const OutcomeBegun = "begun"

// ActionOmitted is the action of an entry that counts the requests for which there was no room.
const ActionOmitted = "omitted"

// An Entry records one action. It is stored encrypted, so it may contain personal data. It must not
// contain secrets.
type Entry struct {
	Time    trust.Time `json:"time"`             // set by the Log
	Action  string     `json:"action"`           // from a fixed set, such as the patterns of routes
	Outcome string     `json:"outcome,omitzero"` // OutcomeBegun, an HTTP status, or the result of a verdict or query
	Refused bool       `json:"refused,omitzero"`
	Request string     `json:"request,omitzero"` // pairs an OutcomeBegun entry with its final outcome

	Who     string `json:"who,omitzero"` // the authenticated principal; empty if anonymous
	Role    string `json:"role,omitzero"`
	Office  string `json:"office,omitzero"` // 统一社会信用代码
	Address string `json:"address,omitzero"`

	About []string `json:"about,omitempty"` // the things concerned, each as kind:value
}

// Note adds an item to About, unless value is empty.
func (e *Entry) Note(kind, value string) {
	if value != "" {
		e.About = append(e.About, FormatItem(kind, value))
	}
}

// FormatItem returns an item of Entry.About. All spellings of an identifier, or of a holder's
// number or name, give the same item.
func FormatItem(kind, value string) string {
	switch kind {
	case "name":
		value = names.Key(value)
	case "holder":
		value = names.NumberKey(value)
	case "identifier":
		value = strings.ToUpper(strings.Join(strings.Fields(value), ""))
		value = identifier.Canonical(strings.TrimPrefix(value, strings.ToUpper(identifier.VerbatimPrefix)))
	}

	return kind + ":" + sanitize(value)
}

// IsChange reports whether q may store a consent request or an objection. Other queries are
// lookups.
func IsChange(q *query.Query) bool {
	return q.Operation == query.OpConsent || q.Operation == query.OpObjection
}

// NoteQuery adds the credential or person that q concerns, and its purpose. q must be normalized;
// see validate.Normalize.
func (e *Entry) NoteQuery(q *query.Query) {
	e.Note("operation", string(q.Operation))
	e.Note("identifier", q.Identifier)
	e.Note("holder", q.Holder.Number)
	e.Note("name", q.Holder.Name)
	e.Note("purpose", q.Purpose)
	e.Note("clerk", q.Clerk)
	e.Note("matter", strings.TrimSpace(q.Matter.Code+" "+q.Matter.Name))
	e.Note("case", q.Case)
}

// NoteAnswer sets the outcome and adds the credentials that the answer revealed.
func (e *Entry) NoteAnswer(a *query.Answer) {
	e.Outcome = string(a.Outcome)
	e.Refused = a.Outcome != query.Answered && a.Outcome != query.NotFound
	e.Note("query", a.ID)
	for _, found := range a.Found {
		e.Note("identifier", found.Identifier)
	}

	var consent query.ConsentState
	if len(a.Body) > 0 && strictjson.Unmarshal(a.Body, &consent) == nil {
		for _, grant := range consent.Grants {
			e.Note("identifier", grant.Identifier)
		}
	}
}

// redactSecrets replaces About with a copy in which secret values are withheld. isSecret may be
// nil.
func (e *Entry) redactSecrets(isSecret func(kind, value string) bool) {
	for i, item := range e.About {
		kind, value, _ := strings.Cut(item, ":")
		// Item converted the dots to the middle dots used in names, but the value may be a code
		// that a scanner typed.
		if kind == "name" {
			value = strings.ReplaceAll(value, "·", ".")
		}

		if isSecret != nil && isSecret(kind, value) {
			e.About = slices.Clone(e.About)
			e.About[i] = kind + ":(withheld)"
		}
	}
}

// sanitize truncates s and replaces control characters and invalid UTF-8.
func sanitize(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' {
			return '?'
		}

		return r
	}, s[:min(len(s), maxTextBytes)])
}

// appendSplitEntries appends e as one or more entries within the bounds of a stored entry.
func (e Entry) appendSplitEntries(parts []Entry) []Entry {
	e.About = slices.Clone(e.About)
	for i := range e.About {
		e.About[i] = sanitize(e.About[i])
	}

	for _, s := range []*string{&e.Action, &e.Outcome, &e.Request, &e.Who, &e.Role, &e.Office, &e.Address} {
		*s = sanitize(*s)
	}

	if len(e.About) == 0 {
		return append(parts, e)
	}

	for e.About = range slices.Chunk(e.About, maxAboutItems) {
		parts = append(parts, e)
	}

	return parts
}

// estimateSize estimates the size of e on disk, assuming that none of its strings is in the string
// table yet.
func (e *Entry) estimateSize() int {
	n := 24 + len(e.Action) + len(e.Outcome) + len(e.Request) + len(e.Who) + len(e.Role) + len(e.Office) +
		len(e.Address)
	for _, item := range e.About {
		n += len(item) + 4
	}

	return n * 4 / 3
}
