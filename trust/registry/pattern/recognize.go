package pattern

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// A Member is what the signed lists say about the codes of one member.
type Member struct {
	Province trust.Province
	Grants   []Grant
	Patterns []Pattern // of its trust list; those that Grants do not allow are ignored
	Serves   bool      // it is in good standing and may be sent its codes
}

// A Set is all that is known about codes. The zero Set recognizes nothing.
type Set struct {
	Members []Member // in ascending order
	Outside []Outside
}

// A Candidate is a member whose code a text may be.
type Candidate struct {
	Province trust.Province
	// Pattern is the one that fits. If none of the member's does, it has only the Start and Kind of
	// the grant. Its Kind is Printed if the code also fits a printed pattern.
	Pattern Pattern
	Served  bool   // the code may be sent to the member; if false, it must not be
	App     string // of an Outside pattern
}

// A Recognition says whose code a text may be. It has no candidates if the text is no known code,
// or Several.
type Recognition struct {
	Candidates []Candidate // in ascending order of members
	Several    bool        // the text is two scans run together, or a code after other text
}

// Home returns the code's one home: the only candidate that is left after the clerk's choice of a
// province and a pattern, which may be empty. The code may be sent only if ok and home.Served.
//
// A code without a distinctive start is a member's only if the clerk names that member. A payment
// code or a citizen's number that is scanned by mistake can have the same shape.
func (r Recognition) Home(province trust.Province, id string) (home Candidate, ok bool) {
	for _, c := range r.Candidates {
		if (province == "" || c.Province == province) && (id == "" || c.Pattern.ID == id) {
			if ok {
				return Candidate{}, false
			}

			home = c
			ok = true
		}
	}

	if province == "" && home.App == "" && !distinctive(home.Pattern.Start) {
		return Candidate{}, false
	}

	return home, ok
}

// Recognize returns the candidates for a code, which must not be a credential of a signed format.
//
// The longest start wins. Grants decide that, not patterns, so a member's codes never pass to
// another because its list is missing, is incomplete or has stopped counting.
func (s Set) Recognize(code string) Recognition {
	if len(code) > 2*MaxCode {
		return Recognition{}
	}

	all := s.claims()
	start, claimed := longestStart(all, code)
	if runTogether(all, code, start) {
		return Recognition{Several: true}
	}

	if !claimed {
		return Recognition{}
	}

	var r Recognition
	for _, c := range all {
		if c.Pattern.Start == start && c.fits(code) {
			r.add(c.Candidate)
		}
	}

	fitted := len(r.Candidates) > 0
	for _, c := range all {
		if c.Pattern.Start == start && !c.shaped && (!fitted || c.silent) {
			r.add(c.Candidate)
		}
	}

	if !distinctive(start) {
		r.addOwnersOfHalves(all, code)
	}

	r.preferPrinted(all, code)
	found := r.Candidates
	r.Candidates = nil
	for _, c := range found { // a printed pattern may have replaced several
		r.add(c)
	}

	slices.SortStableFunc(r.Candidates, func(a, b Candidate) int {
		return strings.Compare(string(a.Province), string(b.Province))
	})

	return r
}

// A claim is a granted pattern, an Outside pattern or a grant.
type claim struct {
	Candidate
	shaped bool // it is a pattern
	silent bool // it is a grant whose member lists no pattern for it, or no list that counts, so any shape may be its
}

func (c *claim) fits(code string) bool { return c.shaped && c.Pattern.Fits(code) }

// claims returns the members' claims before those of Outside, so that a ministry that joins
// replaces the pattern with the same id.
func (s Set) claims() []claim {
	var all []claim
	for _, m := range s.Members {
		for _, g := range m.Grants {
			before := len(all)
			for _, p := range m.Patterns {
				if p.Start == g.Start && p.CheckGranted(m.Grants) == nil {
					all = append(all, claim{
						Candidate: Candidate{Province: m.Province, Pattern: p, Served: m.Serves},
						shaped:    true,
					})
				}
			}

			all = append(all, claim{
				Candidate: Candidate{Province: m.Province, Pattern: Pattern{Start: g.Start, Kind: g.Kind}},
				silent:    len(all) == before,
			})
		}
	}

	for _, o := range s.Outside {
		all = append(all,
			claim{Candidate: Candidate{Province: Ministries, Pattern: o.Pattern, App: o.App}, shaped: true},
			claim{
				Candidate: Candidate{
					Province: Ministries,
					Pattern:  Pattern{Start: o.Pattern.Start, Kind: o.Pattern.Kind},
					App:      o.App,
				},
			})
	}

	return all
}

// longestStart returns the start that decides. A distinctive start claims every text that begins
// with it; any other needs a pattern that fits. An address is claimed only by an address, so that a
// look-alike host is nobody's.
func longestStart(all []claim, code string) (start string, claimed bool) {
	address := hasAddress(code)
	for _, c := range all {
		s := c.Pattern.Start
		if (!claimed || len(s) > len(start)) &&
			strings.HasPrefix(code, s) &&
			(distinctive(s) || (!address && c.fits(code))) {
			start = s
			claimed = true
		}
	}

	return start, claimed
}

// runTogether reports whether an address or the start of a live code occurs where it does not
// belong, or whether code is one code twice.
func runTogether(all []claim, code, start string) bool {
	rest := fold(code)
	half := code[:len(code)/2]
	switch {
	case distinctive(start):
		if rest = rest[len(start):]; strings.Contains(rest, "http://") || strings.Contains(rest, "https://") {
			return true
		}
	case strings.HasPrefix(rest, "http") && hasAddress(code):
		// an unknown address, or a known one that the keyboard has changed
		return false
	}

	return slices.ContainsFunc(all, func(c claim) bool {
		s := c.Pattern.Start
		return c.Pattern.Kind == Live &&
			((distinctive(s) && strings.Contains(rest, fold(s))) || (c.fits(half) && code[len(half):] == half))
	})
}

// add adds c unless it is a candidate already. A grant adds only a member that is none yet.
func (r *Recognition) add(c Candidate) {
	if !slices.ContainsFunc(r.Candidates, func(have Candidate) bool {
		return have.Province == c.Province && (c.Pattern.ID == "" || c.Pattern.ID == have.Pattern.ID)
	}) {
		r.Candidates = append(r.Candidates, c)
	}
}

// addOwnersOfHalves adds the members whose live codes would give this bare code if they were
// scanned in a row. Nothing tells the two readings apart, so the clerk has to.
func (r *Recognition) addOwnersOfHalves(all []claim, code string) {
	owners := func(part string) (found []Candidate) {
		for _, c := range all {
			if c.Pattern.Kind == Live && c.fits(part) {
				found = append(found, Candidate{
					Province: c.Province,
					Pattern:  Pattern{Start: c.Pattern.Start, Kind: Live},
				})
			}
		}

		return found
	}

	for n := MinCode; n <= min(MaxBare, len(code)-MinCode); n++ {
		if first := owners(code[:n]); len(first) > 0 {
			if second := owners(code[n:]); len(second) > 0 {
				for _, c := range append(first, second...) {
					r.add(c)
				}
			}
		}
	}
}

// preferPrinted lets a printed pattern win over a live one, however short its start, because a
// paper must not pass for an app. It never changes the home. Another member's pattern needs a
// distinctive start for that: bare shapes coincide by chance.
func (r *Recognition) preferPrinted(all []claim, code string) {
	for _, c := range all {
		if c.Pattern.Kind != Printed || !c.fits(code) || (c.Pattern.Start == "" && hasAddress(code)) {
			continue
		}

		for i := range r.Candidates {
			switch have := &r.Candidates[i]; {
			case have.Pattern.Kind == Printed:
			case have.Province == c.Province && have.Served && c.Served:
				have.Pattern = c.Pattern
			case have.Province == c.Province || distinctive(c.Pattern.Start):
				have.Pattern.Kind = Printed
			}
		}
	}
}

// HoldsLive reports whether the start of a live code occurs in text, also if a keyboard has changed
// its case or width. Use it on fields that are stored or sent on. A code without a distinctive
// start cannot be told from a case number, so it is not found.
func (s Set) HoldsLive(text string) bool {
	text = fold(text)
	holds := func(start string, kind Kind) bool {
		return kind == Live && distinctive(start) && strings.Contains(text, fold(start))
	}

	for _, m := range s.Members {
		if slices.ContainsFunc(m.Grants, func(g Grant) bool { return holds(g.Start, g.Kind) }) {
			return true
		}
	}

	return slices.ContainsFunc(s.Outside, func(o Outside) bool { return holds(o.Pattern.Start, o.Pattern.Kind) })
}

// IsLiveNumber reports whether all of text is a number that fits a live pattern. Use it only on
// fields that are never a mere number.
func (s Set) IsLiveNumber(text string) bool {
	text = strings.TrimSpace(text)
	return text != "" &&
		Digits.spells(text) &&
		slices.ContainsFunc(s.claims(), func(c claim) bool { return c.Pattern.Kind == Live && c.fits(text) })
}

func hasAddress(text string) bool { return strings.Contains(fold(text), "://") }

// fold undoes what Caps Lock and Chinese input methods do to the keys that a scanner types. It
// serves only to refuse a text.
func fold(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= '！' && r <= '～':
			r -= '！' - '!'
		case r == '。':
			return '.'
		case r == '、':
			return '/'
		}

		if r >= 'A' && r <= 'Z' {
			r += 'a' - 'A'
		}

		return r
	}, text)
}
