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

// A Licence is a store's record. It has every number that the licence has, however it was asked for.
type Licence struct {
	Identifier  string            `json:"identifier,omitempty"`  // GB/T 36904
	LocalNumber string            `json:"localNumber,omitempty"` // the province's own
	Authority   string            `json:"authority"`             // the issuer's credit code
	Type        string            `json:"type"`                  // GB/T 36902
	Holders     []query.Holder    `json:"holders"`               // several for a shared title
	Fields      map[string]string `json:"fields,omitempty"`      // by the long names of GB/T 36903, where it has one
	Status      string            `json:"status"`                // as in query.Answer
}

// Names returns the licence's identifier and its local name, as far as it has them. For a checked
// Licence there is at least one.
func (l *Licence) Names() (all []string) {
	if l.Identifier != "" {
		all = append(all, identifier.Canonical(strings.TrimSpace(l.Identifier)))
	}

	if l.LocalNumber != "" {
		all = append(all, l.LocalName())
	}

	return all
}

// LocalName returns the licence's local name, or "".
func (l *Licence) LocalName() string {
	if l.LocalNumber == "" {
		return ""
	}

	return identifier.LocalName(l.Type, l.Authority, l.LocalNumber)
}

func broken(member, want string) error {
	return fmt.Errorf("%w: %s: want %s", ErrBadAnswer, member, want)
}

// Check returns ErrBadAnswer with the member that breaks the contract, and without its value.
func (l *Licence) Check() error {
	names := l.Names()
	for i, text := range names {
		n, err := identifier.ParseName(text)
		local := i > 0 || l.Identifier == ""
		if err != nil || n.Type != l.Type || n.Issuer != l.Authority || local != (n.LocalNumber() != "") {
			return broken("identifier, localNumber", "well-formed numbers of this type and authority")
		}
	}

	switch stated := l.Fields[dialect.Identifier]; {
	case len(names) == 0 || l.Authority == "":
		return broken("identifier, localNumber, authority", "a number and its issuer")
	case stated != "" && (l.Identifier == "" || identifier.Canonical(stated) != names[0]):
		return broken("fields.certificateIdentifier", "the same as identifier")
	case l.Status != query.StatusActive && l.Status != query.StatusUnknown && !query.IsNotInForce(l.Status):
		return broken("status", "active, not-yet-valid, suspended, expired, revoked or unknown")
	case len(l.Holders) == 0 ||
		len(l.Holders) > MaxHolders ||
		slices.ContainsFunc(l.Holders, func(h query.Holder) bool { return h.Name+h.Number == "" || h.Check() != nil }):
		return broken("holders", "1 to 64, each with a name or a number")
	case len(l.Fields) > query.MaxFields:
		return broken("fields", "at most 256")
	}

	return nil
}

func checkAll(licences []Licence) error {
	if len(licences) > MaxLicences {
		return broken("licences", "at most 256")
	}

	seen := map[string]bool{}
	for _, l := range licences {
		if err := l.Check(); err != nil {
			return err
		}

		for _, name := range l.Names() {
			if seen[name] {
				return broken("licences", "each number once")
			}

			seen[name] = true
		}
	}

	return nil
}

// Check is like Licence.Check. The licences of one code must have a holder in common.
func (r *Resolution) Check() error {
	if !slices.Contains([]State{Good, Expired, Used, Unknown}, r.State) {
		return broken("state", "good, expired, used or unknown")
	}

	if (r.State == Good) != (len(r.Licences) > 0) {
		return broken("licences", "some if the state is good, and otherwise none")
	}

	holdsAll := func(h query.Holder) bool {
		// the name may have lost a character
		return h.Number != "" && !slices.ContainsFunc(r.Licences, func(l Licence) bool {
			return l.HeldBy(query.Holder{Number: h.Number, NumberType: h.NumberType}) != query.Same ||
				l.HeldBy(h) == query.Different
		})
	}

	err := checkAll(r.Licences)
	if err != nil || len(r.Licences) < 2 || slices.ContainsFunc(r.Licences[0].Holders, holdsAll) {
		return err
	}

	return broken("holders", "one person who holds all licences of the code")
}

// Check is like Licence.Check, and also refuses a licence that r did not ask for.
func (f *Found) Check(r *FindRequest) error {
	if f.Licences == nil {
		return broken("licences", "a list")
	}

	for _, l := range f.Licences {
		asked := r.Identifier
		if r.LocalNumber != "" {
			asked = identifier.LocalName(l.Type, l.Authority, r.LocalNumber)
		}

		switch {
		case l.Type != r.Type ||
			l.Authority != cmp.Or(r.Authority, l.Authority) ||
			(asked != "" && !slices.Contains(l.Names(), asked)):
			return broken("licences", "only those with the type, authority and number of the request")
		case asked == "" &&
			l.HeldBy(query.Holder{Number: r.Holder.Number, NumberType: r.Holder.NumberType}) != query.Same:
			return broken("holders", "the whole number of the request, with its type")
		}
	}

	return checkAll(f.Licences)
}

// CheckLocalNumbers returns ErrBadAnswer if a store that has local numbers omits one. The
// records of use under its local name would be incomplete.
func CheckLocalNumbers(licences []Licence, required bool) error {
	if required && slices.ContainsFunc(licences, func(l Licence) bool { return l.LocalNumber == "" }) {
		return broken("localNumber", "one in every licence of a store with local numbers")
	}

	return nil
}
