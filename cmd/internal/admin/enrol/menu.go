package enrol

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// MinFingerprintDigits is the length of the shortest prefix that names a certificate. It keeps an
// attacker from making a certificate with the same prefix.
const MinFingerprintDigits = 16

// Proposed is the word that names all the proposed entries of a Menu.
const Proposed = "proposed"

// menuOrder lists the roles in the order of the menu. Any other role comes last.
var menuOrder = []list.Role{list.RoleIssuer, list.RoleTimestamp, list.RoleSealMaker, list.RoleCA}

// A Menu holds the rows that would change the draft. A sample proves nothing, so every row that adds a
// key or a grant needs an answer.
type Menu struct {
	// Routine has the renewals that need no answer, because they keep a listed key and its terms.
	Routine []*Row
	// Entries has the rows that need an answer. A row's Number is its position, counted from 1, and
	// HasConsent means that the row is proposed.
	Entries []*Row
	// BringsMakersWithoutChain lets a named signer bring a seal maker that has no chain. It is for a
	// pilot, which may have no roots at all. Otherwise such a maker must be named itself.
	BringsMakersWithoutChain bool

	// Register is that of the survey, or nil. Registered has the entries that it chooses, whatever the answer.
	Register   *Register
	Registered []*Row

	settledRows   []*Row // the rows that are not entries
	allowsNoChain bool
	issuerNames   map[string]string // of the draft, by credit code
}

// NewMenu returns the menu for the result of Survey.ProposeRows, and takes ownership of rows. If
// allowsNoChain is set, an answer may name a signer that has no chain to a national root.
func NewMenu(draft *province.Draft, rows []*Row, register *Register, allowsNoChain bool) *Menu {
	m := &Menu{Register: register, allowsNoChain: allowsNoChain, issuerNames: map[string]string{}}
	for i := range draft.Anchors {
		if anchor := &draft.Anchors[i]; anchor.HasRole(list.RoleIssuer) {
			m.issuerNames[anchor.Authority] = anchor.Name
		}
	}

	withdrawUnneededProposals(rows)

	isIssuerName := map[certs.Name]bool{}
	for _, row := range rows {
		if row.Certificate.Issuer() != row.Certificate.Subject() {
			isIssuerName[row.Certificate.Issuer()] = true
		}
	}

	for _, row := range rows {
		// A CA without a chain can never be listed, and the rows below it already name it.
		isUnusableCA := row.isCA() && !row.ChainsToRoot && isIssuerName[row.Certificate.Subject()]
		switch {
		case row.isRoutine():
			m.Routine = append(m.Routine, row)
			m.settledRows = append(m.settledRows, row)
		case isUnusableCA:
		case row.changesDraft():
			m.Entries = append(m.Entries, row)
		default:
			m.settledRows = append(m.settledRows, row)
		}
	}

	slices.SortStableFunc(m.Entries, func(a, b *Row) int { return cmp.Compare(a.menuSection(), b.menuSection()) })
	for i, row := range m.Entries {
		row.Number = i + 1
	}

	m.Registered = selectRegistered(rows)

	return m
}

// withdrawUnneededProposals keeps a stranger's sample from getting its CA, or a new format of its
// seal maker, proposed. Nothing is proposed for a single signer either.
func withdrawUnneededProposals(rows []*Row) {
	isNeeded := map[*Row]bool{}
	for _, row := range rows {
		for _, needed := range row.Needs {
			isNeeded[needed] = isNeeded[needed] || row.HasConsent
		}
	}

	for _, row := range rows {
		isOrdinaryCA := row.isCA() && !row.renewsCA
		isMaker := slices.Equal(row.Roles, []list.Role{list.RoleSealMaker})
		isSampledMaker := isMaker && row.IsListed && row.SampleCount > 0
		if (isOrdinaryCA || isSampledMaker) && !isNeeded[row] {
			row.HasConsent = false
		}

		if row.IsSingleSigner() {
			row.HasConsent = false
		}
	}
}

func (r *Row) menuSection() int {
	for i, role := range menuOrder {
		if slices.Contains(r.Roles, role) {
			return i
		}
	}

	return len(menuOrder)
}

// isRoutine reports whether the row is a proposed renewal that brings no new key, not even a CA's. A row
// without a chain is never proposed.
func (r *Row) isRoutine() bool {
	if !r.HasConsent || !r.renewsSameKey {
		return false
	}

	return !slices.ContainsFunc(r.Needs, func(needed *Row) bool { return needed.isCA() && !needed.IsListed })
}

// changesDraft reports whether the draft does not already say what the row says.
func (r *Row) changesDraft() bool {
	if !r.IsListed || !r.ChainsToRoot || r.GainsChain {
		return true
	}

	addedTypes := subtract(r.Types, r.listedAnchor.CredentialTypes)
	addedFormats := subtract(r.Formats, r.listedAnchor.Formats)
	return len(addedTypes)+len(addedFormats) > 0
}

// OpenEntries returns the entries that the register does not choose.
func (m *Menu) OpenEntries() []*Row {
	isRegistered := map[*Row]bool{}
	for _, row := range m.Registered {
		isRegistered[row] = true
	}

	return slices.DeleteFunc(slices.Clone(m.Entries), func(row *Row) bool { return isRegistered[row] })
}

// HasProposal reports whether the word Proposed names any entry.
func (m *Menu) HasProposal() bool {
	return slices.ContainsFunc(m.Entries, func(row *Row) bool { return row.HasConsent })
}

// CanChoose reports whether an answer may name the entry.
func (m *Menu) CanChoose(entry *Row) bool {
	if entry.ChainsToRoot {
		return true
	}

	return m.allowsNoChain && !entry.Certificate.IsCA
}

// OffersNoChain reports whether an answer may name an entry that has no chain.
func (m *Menu) OffersNoChain() bool {
	return slices.ContainsFunc(m.Entries, func(row *Row) bool { return !row.ChainsToRoot && m.CanChoose(row) })
}

// ListedName returns the name of an authority that has an issuer in the draft, and otherwise "".
func (m *Menu) ListedName(authority string) string { return m.issuerNames[authority] }

// Find returns the entries that a number, a range such as 3-7, a prefix of a fingerprint or the word
// Proposed names. So that a command can be repeated,
// it accepts Proposed without a proposal, and the fingerprint of a row that
// needs no answer. It fails if name matches nothing, or an entry that cannot be chosen.
func (m *Menu) Find(name string) ([]*Row, error) {
	hasFingerprint := func(row *Row) bool {
		if !IsFingerprint(name) {
			return false
		}

		prefix := strings.TrimPrefix(strings.ToLower(name), province.FingerprintPrefix)
		return len(prefix) >= MinFingerprintDigits && strings.HasPrefix(row.Certificate.Digest().String(), prefix)
	}

	first, last := m.parseRange(name)
	var entries []*Row
	for _, row := range m.Entries {
		isProposed := name == Proposed && row.HasConsent
		isInRange := row.Number >= first && row.Number <= last
		if !isProposed && !isInRange && !hasFingerprint(row) {
			continue
		}

		if !m.CanChoose(row) {
			return nil, fmt.Errorf("signer %d cannot be chosen, because no chain leads to a national root; see its remarks",
				row.Number)
		}

		entries = append(entries, row)
	}

	if len(entries) > 0 || name == Proposed || slices.ContainsFunc(m.settledRows, hasFingerprint) {
		return entries, nil
	}

	return nil, fmt.Errorf("no signer matches %.70q; enter a number or a range from 1 to %d, or at least %d digits of a fingerprint",
		name, len(m.Entries), MinFingerprintDigits)
}

// IsFingerprint reports whether Find takes name for a fingerprint.
func IsFingerprint(name string) bool { return len(name) >= MinFingerprintDigits }

// parseRange returns the numbers of the entries that a number or a range names, or zeros.
func (m *Menu) parseRange(name string) (first, last int) {
	firstText, lastText, isRange := strings.Cut(name, "-")
	if !isRange {
		lastText = firstText
	}

	first, _ = strconv.Atoi(firstText)
	last, _ = strconv.Atoi(lastText)
	isCanonical := firstText == strconv.Itoa(first) && lastText == strconv.Itoa(last)
	if !isCanonical || first < 1 || last > len(m.Entries) {
		return 0, 0
	}

	return first, last
}
