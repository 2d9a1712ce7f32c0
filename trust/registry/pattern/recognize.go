package pattern

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// A Member is what the signed lists say about the codes of one member.
type Member struct {
	Province  trust.Province
	Grants    []Grant
	Patterns  []Pattern // of its trust list; those that Grants do not allow are ignored
	IsServing bool      // it is in good standing and may be sent its codes
}

// A Set is all that is known about codes. The zero Set recognizes nothing.
type Set struct {
	Members      []Member // in ascending order
	OutsideCodes []OutsideCode
}

// A Candidate is a member that may have issued a scanned code.
type Candidate struct {
	Province trust.Province
	// Pattern is the pattern that matches. If none of the member's patterns matches, it holds only
	// the Start and Kind of the grant. Its Kind is Printed if the code also matches a printed
	// pattern.
	Pattern Pattern
	MaySend bool   // the code may be sent to the member; if false, it must not be
	App     string // set for an OutsideCode
}

// A Recognition lists the members that may have issued a scanned text. It has no candidates if the
// text is not a known code, or if IsConcatenated is set.
type Recognition struct {
	Candidates     []Candidate // in ascending order of members
	IsConcatenated bool        // the text is two scans run together, or a code after other text
}

// SelectHome returns the code's home: the only candidate that remains after filtering by the
// province and patternID that the clerk chose, either of which may be empty. The code may be sent
// only if ok and home.MaySend are both true.
//
// A code without a distinctive start is a member's only if the clerk names that member. A payment
// code or a citizen's number that is scanned by mistake can have the same shape.
func (r Recognition) SelectHome(province trust.Province, patternID string) (home Candidate, ok bool) {
	for _, c := range r.Candidates {
		if (province == "" || c.Province == province) && (patternID == "" || c.Pattern.ID == patternID) {
			if ok {
				return Candidate{}, false
			}

			home = c
			ok = true
		}
	}

	if province == "" && home.App == "" && !isDistinctiveStart(home.Pattern.Start) {
		return Candidate{}, false
	}

	return home, ok
}

// Recognize returns the candidates for a code, which must not be a credential of a signed format.
//
// The longest start wins. Grants decide that, not patterns, so a member's codes never pass to
// another member because its list is missing, is incomplete or has stopped counting.
func (s Set) Recognize(code string) Recognition {
	if len(code) > 2*MaxCodeBytes {
		return Recognition{}
	}

	claims := s.claims()
	start, isClaimed := longestStart(claims, code)
	if isConcatenated(claims, code, start) {
		return Recognition{IsConcatenated: true}
	}

	if !isClaimed {
		return Recognition{}
	}

	var recognition Recognition
	for _, c := range claims {
		if c.Pattern.Start == start && c.matches(code) {
			recognition.addCandidate(c.Candidate)
		}
	}

	hasMatch := len(recognition.Candidates) > 0
	for _, c := range claims {
		if c.Pattern.Start == start && !c.isPattern && (!hasMatch || c.allowsAnyShape) {
			recognition.addCandidate(c.Candidate)
		}
	}

	if !isDistinctiveStart(start) {
		recognition.addOwnersOfHalves(claims, code)
	}

	recognition.preferPrinted(claims, code)
	candidates := recognition.Candidates
	recognition.Candidates = nil
	for _, c := range candidates { // one printed pattern may have replaced several patterns, leaving duplicates
		recognition.addCandidate(c)
	}

	slices.SortStableFunc(recognition.Candidates, func(a, b Candidate) int {
		return strings.Compare(string(a.Province), string(b.Province))
	})

	return recognition
}

// A claim is a granted pattern, an OutsideCode or a grant.
type claim struct {
	Candidate
	isPattern bool
	// allowsAnyShape is set for a grant whose member has no pattern for it or no usable list, so
	// that a code of any shape may belong to the member.
	allowsAnyShape bool
}

func (c *claim) matches(code string) bool { return c.isPattern && c.Pattern.Matches(code) }

// claims returns the members' claims before those of OutsideCodes, so that a ministry that joins
// replaces the pattern with the same id.
func (s Set) claims() []claim {
	var claims []claim
	for _, member := range s.Members {
		for _, grant := range member.Grants {
			prevCount := len(claims)
			for _, p := range member.Patterns {
				if p.Start == grant.Start && p.CheckGranted(member.Grants) == nil {
					claims = append(claims, claim{
						Candidate: Candidate{Province: member.Province, Pattern: p, MaySend: member.IsServing},
						isPattern: true,
					})
				}
			}

			claims = append(claims, claim{
				Candidate: Candidate{
					Province: member.Province,
					Pattern:  Pattern{Start: grant.Start, Kind: grant.Kind},
				},
				allowsAnyShape: len(claims) == prevCount,
			})
		}
	}

	for _, o := range s.OutsideCodes {
		claims = append(claims,
			claim{Candidate: Candidate{Province: Ministries, Pattern: o.Pattern, App: o.App}, isPattern: true},
			claim{
				Candidate: Candidate{
					Province: Ministries,
					Pattern:  Pattern{Start: o.Pattern.Start, Kind: o.Pattern.Kind},
					App:      o.App,
				},
			})
	}

	return claims
}

// longestStart returns the longest start that claims code. A distinctive start claims every text
// that begins with it; any other start needs a matching pattern. An address can be claimed only by
// an address, so that a look-alike host belongs to no member.
func longestStart(claims []claim, code string) (start string, isClaimed bool) {
	isURL := containsURL(code)
	for _, c := range claims {
		claimedStart := c.Pattern.Start
		if (!isClaimed || len(claimedStart) > len(start)) &&
			strings.HasPrefix(code, claimedStart) &&
			(isDistinctiveStart(claimedStart) || (!isURL && c.matches(code))) {
			start = claimedStart
			isClaimed = true
		}
	}

	return start, isClaimed
}

// isConcatenated reports whether an address or the start of a live code occurs where it does not
// belong, or whether code is the same code repeated.
func isConcatenated(claims []claim, code, start string) bool {
	rest := foldKeyboardInput(code)
	firstHalf := code[:len(code)/2]
	switch {
	case isDistinctiveStart(start):
		if rest = rest[len(start):]; strings.Contains(rest, "http://") || strings.Contains(rest, "https://") {
			return true
		}
	case strings.HasPrefix(rest, "http") && containsURL(code):
		// This is an unknown address, or a known one that the keyboard has altered.
		return false
	}

	return slices.ContainsFunc(claims, func(c claim) bool {
		claimedStart := c.Pattern.Start
		return c.Pattern.Kind == Live &&
			((isDistinctiveStart(claimedStart) && strings.Contains(rest, foldKeyboardInput(claimedStart))) ||
				(c.matches(firstHalf) && code[len(firstHalf):] == firstHalf))
	})
}

// addCandidate adds c unless it is already a candidate. A bare grant is added only if its member is
// not yet among the candidates.
func (r *Recognition) addCandidate(c Candidate) {
	if !slices.ContainsFunc(r.Candidates, func(existing Candidate) bool {
		return existing.Province == c.Province && (c.Pattern.ID == "" || c.Pattern.ID == existing.Pattern.ID)
	}) {
		r.Candidates = append(r.Candidates, c)
	}
}

// addOwnersOfHalves adds the members whose live codes would produce this bare code if two of them
// were scanned in a row. Nothing tells the two readings apart, so the clerk has to.
func (r *Recognition) addOwnersOfHalves(claims []claim, code string) {
	ownersOf := func(part string) (owners []Candidate) {
		for _, c := range claims {
			if c.Pattern.Kind == Live && c.matches(part) {
				owners = append(owners, Candidate{
					Province: c.Province,
					Pattern:  Pattern{Start: c.Pattern.Start, Kind: Live},
				})
			}
		}

		return owners
	}

	for splitIndex := MinCodeBytes; splitIndex <= min(MaxBareCodeBytes, len(code)-MinCodeBytes); splitIndex++ {
		if firstOwners := ownersOf(code[:splitIndex]); len(firstOwners) > 0 {
			if secondOwners := ownersOf(code[splitIndex:]); len(secondOwners) > 0 {
				for _, c := range append(firstOwners, secondOwners...) {
					r.addCandidate(c)
				}
			}
		}
	}
}

// preferPrinted lets a printed pattern win over a live one, however short its start, because a code
// on paper must not be mistaken for one shown in an app. It never changes the home. Another
// member's pattern needs a distinctive start for that: bare shapes coincide by chance.
func (r *Recognition) preferPrinted(claims []claim, code string) {
	for _, c := range claims {
		if c.Pattern.Kind != Printed || !c.matches(code) || (c.Pattern.Start == "" && containsURL(code)) {
			continue
		}

		for i := range r.Candidates {
			switch candidate := &r.Candidates[i]; {
			case candidate.Pattern.Kind == Printed:
			case candidate.Province == c.Province && candidate.MaySend && c.MaySend:
				candidate.Pattern = c.Pattern
			case candidate.Province == c.Province || isDistinctiveStart(c.Pattern.Start):
				candidate.Pattern.Kind = Printed
			}
		}
	}
}

// ContainsLiveCode reports whether the start of a live code occurs in text, even if a keyboard has
// changed its case or width. Use it on fields that are stored or forwarded. A code without a
// distinctive start cannot be told from a case number, so it is not found.
func (s Set) ContainsLiveCode(text string) bool {
	text = foldKeyboardInput(text)
	containsStart := func(start string, kind Kind) bool {
		return kind == Live && isDistinctiveStart(start) && strings.Contains(text, foldKeyboardInput(start))
	}

	for _, m := range s.Members {
		if slices.ContainsFunc(m.Grants, func(g Grant) bool { return containsStart(g.Start, g.Kind) }) {
			return true
		}
	}

	return slices.ContainsFunc(
		s.OutsideCodes,
		func(o OutsideCode) bool { return containsStart(o.Pattern.Start, o.Pattern.Kind) },
	)
}

// IsLiveNumber reports whether all of text is a number that matches a live pattern. Use it only on
// fields that are never a mere number.
func (s Set) IsLiveNumber(text string) bool {
	text = strings.TrimSpace(text)
	return text != "" &&
		Digits.containsAll(text) &&
		slices.ContainsFunc(s.claims(), func(c claim) bool { return c.Pattern.Kind == Live && c.matches(text) })
}

func containsURL(text string) bool { return strings.Contains(foldKeyboardInput(text), "://") }

// foldKeyboardInput undoes what Caps Lock and Chinese input methods do to the keys that a scanner
// types. Its result is used only to refuse a text.
func foldKeyboardInput(text string) string {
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
