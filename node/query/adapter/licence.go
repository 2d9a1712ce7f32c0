package adapter

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

// A Licence is a record in a licence store. It contains all of the licence's numbers, regardless of
// which one was used to look it up.
type Licence struct {
	Identifier  string         `json:"identifier,omitempty"`  // GB/T 36904
	LocalNumber string         `json:"localNumber,omitempty"` // assigned by the province
	Authority   string         `json:"authority"`             // the issuer's credit code
	Type        string         `json:"type"`                  // GB/T 36902
	Holders     []query.Holder `json:"holders"`               // several for a shared title
	// Fields is keyed by the GB/T 36903 long name, where there is one.
	Fields map[string]string `json:"fields,omitempty"`
	Status string            `json:"status"` // as in query.Answer
}

// Names returns the licence's identifier and its local name, omitting whichever is missing. A
// Licence that has passed Check has at least one name.
func (l *Licence) Names() (names []string) {
	if l.Identifier != "" {
		names = append(names, identifier.Canonical(strings.TrimSpace(l.Identifier)))
	}

	if l.LocalNumber != "" {
		names = append(names, l.LocalName())
	}

	return names
}

// LocalName returns the licence's local name, or "".
func (l *Licence) LocalName() string {
	if l.LocalNumber == "" {
		return ""
	}

	return identifier.LocalName(l.Type, l.Authority, l.LocalNumber)
}

func contractError(member, expected string) error {
	return fmt.Errorf("%w: %s: expected %s", ErrBadResponse, member, expected)
}

// Check returns ErrBadResponse if l violates the contract. The error names the offending member but
// does not include its value.
func (l *Licence) Check() error {
	names := l.Names()
	for i, text := range names {
		n, err := identifier.ParseName(text)
		isLocalName := i > 0 || l.Identifier == ""
		if err != nil || n.Type != l.Type || n.Issuer != l.Authority || isLocalName != (n.LocalNumber() != "") {
			return contractError("identifier, localNumber", "well-formed numbers of this type and authority")
		}
	}

	switch identifierField := l.Fields[dialect.FieldIdentifier]; {
	case len(names) == 0 || l.Authority == "":
		return contractError("identifier, localNumber, authority", "a number and its issuer")
	case identifierField != "" && (l.Identifier == "" || identifier.Canonical(identifierField) != names[0]):
		return contractError("fields.certificateIdentifier", "the same as identifier")
	case l.Status != query.StatusActive && l.Status != query.StatusUnknown && !query.IsNotInForce(l.Status):
		return contractError("status", "active, not-yet-valid, suspended, expired, revoked or unknown")
	case len(l.Holders) == 0 ||
		len(l.Holders) > MaxHolders ||
		slices.ContainsFunc(l.Holders, func(h query.Holder) bool { return h.Name+h.Number == "" || h.Check() != nil }):
		return contractError("holders", "1 to 64 holders, each with a name or a number")
	case len(l.Fields) > query.MaxFields:
		return contractError("fields", "at most 256")
	}

	return nil
}

func checkLicences(licences []Licence) error {
	if len(licences) > MaxLicences {
		return contractError("licences", "at most 256")
	}

	seen := map[string]bool{}
	for _, l := range licences {
		if err := l.Check(); err != nil {
			return err
		}

		for _, name := range l.Names() {
			if seen[name] {
				return contractError("licences", "each number to appear only once")
			}

			seen[name] = true
		}
	}

	return nil
}

// Check is like Licence.Check. The licences of one code must have a holder in common.
func (r *Resolution) Check() error {
	if !slices.Contains([]CodeState{CodeGood, CodeExpired, CodeUsed, CodeUnknown}, r.State) {
		return contractError("state", "good, expired, used or unknown")
	}

	if (r.State == CodeGood) != (len(r.Licences) > 0) {
		return contractError("licences", "at least one if the state is good, and none otherwise")
	}

	holdsAllLicences := func(h query.Holder) bool {
		// The name may be missing a character.
		return h.Number != "" && !slices.ContainsFunc(r.Licences, func(l Licence) bool {
			return l.MatchHolder(query.Holder{Number: h.Number, NumberType: h.NumberType}) != query.Same ||
				l.MatchHolder(h) == query.Different
		})
	}

	err := checkLicences(r.Licences)
	if err != nil {
		return err
	}

	if len(r.Licences) < 2 || slices.ContainsFunc(r.Licences[0].Holders, holdsAllLicences) {
		return nil
	}

	return contractError("holders", "one person who holds all the licences that the code shows")
}

// Check is like Licence.Check, and also refuses a licence that r did not ask for.
func (f *FindResponse) Check(r *FindRequest) error {
	if f.Licences == nil {
		return contractError("licences", "a list")
	}

	for _, l := range f.Licences {
		requestedName := r.Identifier
		if r.LocalNumber != "" {
			requestedName = identifier.LocalName(l.Type, l.Authority, r.LocalNumber)
		}

		hasOtherName := func() bool { return requestedName != "" && !slices.Contains(l.Names(), requestedName) }
		switch {
		case l.Type != r.Type || l.Authority != cmp.Or(r.Authority, l.Authority) || hasOtherName():
			return contractError("licences", "only licences that match the requested type, authority and number")
		case requestedName == "" &&
			l.MatchHolder(query.Holder{Number: r.Holder.Number, NumberType: r.Holder.NumberType}) != query.Same:
			return contractError("holders", "the requested holder number in full, with its type")
		}
	}

	return checkLicences(f.Licences)
}

// CheckLocalNumbers returns ErrBadResponse if a store that uses local numbers omits the local
// number of a licence. The usage records kept under that licence's local name would then be
// incomplete.
func CheckLocalNumbers(licences []Licence, required bool) error {
	if required && slices.ContainsFunc(licences, func(l Licence) bool { return l.LocalNumber == "" }) {
		return contractError("localNumber", "a value in every licence, because the store uses local numbers")
	}

	return nil
}
