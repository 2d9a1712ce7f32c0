package menu

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// skipAnswer leaves out a signer whose credit code the user does not have.
const skipAnswer = "-"

// An authorityForm finds out which authority each chosen signer belongs to, since most real
// certificates have no credit code. It keeps the answers, so that the user can correct the choice of
// signers without entering them again.
type authorityForm struct {
	*Dialog
	answers map[int]authorityAnswer // by the signer's number
}

// An authorityAnswer is what the user has entered for a signer. An empty field keeps the menu's value.
type authorityAnswer struct{ code, name string }

func (f *authorityForm) codeOf(signer *enrol.Row) string {
	return cmp.Or(f.answers[signer.Number].code, signer.Authority)
}

// pickSigners returns the entries that answer names, each with its authority's code and name. At a
// terminal, it asks for those that are missing.
func (f *authorityForm) pickSigners(answer string) (picks []enrol.Pick, _ error) {
	chosen, err := f.parseSelection(answer)
	if err != nil {
		return nil, err
	}

	for _, signer := range chosen.signers {
		if signer.HasOpenAuthority() {
			isSkipped, err := f.completeAuthority(signer, chosen.signers)
			if err != nil {
				return nil, err
			}

			if isSkipped {
				continue
			}
		}

		entered := f.answers[signer.Number]
		picks = append(picks, enrol.Pick{
			Entry:      signer,
			IsNamed:    chosen.isNamed[signer],
			IsPlatform: chosen.isPlatform[signer],
			Code:       entered.code,
			Name:       entered.name,
		})
	}

	return picks, nil
}

// A selection is the entries that an answer chooses. The maps are those of enrol.Pick.
type selection struct {
	signers             []*enrol.Row
	isNamed, isPlatform map[*enrol.Row]bool
}

// parseSelection reads an answer whose items have the form SIGNER[=CODE[=NAME]]. The codes and names
// are recorded even if another item is wrong.
//
// With a register, a bare fingerprint names a platform. It chooses the platform only for the registered
// authorities that its sealed files name, because whoever writes a row chooses a file's folder.
func (f *authorityForm) parseSelection(answer string) (selection, error) {
	var errs []error
	s := selection{isNamed: map[*enrol.Row]bool{}, isPlatform: map[*enrol.Row]bool{}}
	for _, item := range splitSelection(answer) {
		selector, authority, _ := strings.Cut(item, "=")
		rows, err := f.Menu.Find(selector)
		errs = append(errs, err, f.recordAuthority(rows, authority))

		namesPlatform := f.Menu.Register != nil && enrol.IsFingerprint(selector) && authority == ""
		for _, row := range rows {
			isRegistered := f.Menu.Register.NameOf(row.Authority) != ""
			s.isPlatform[row] = s.isPlatform[row] || (namesPlatform && isRegistered)
			isConfirmed := isRegistered && !row.IsClaimedOnlyByFolder
			if namesPlatform && row.HasOpenAuthority() && !isConfirmed {
				continue
			}

			wasNamed, isChosen := s.isNamed[row]
			s.isNamed[row] = wasNamed || selector != enrol.Proposed
			if !isChosen {
				s.signers = append(s.signers, row)
			}
		}
	}

	return s, errors.Join(errs...)
}

// splitSelection is like cli.SplitAnswer, but a NAME may have spaces. It ends at a comma, or before the next item
// that has a CODE.
func splitSelection(answer string) (items []string) {
	for part := range strings.FieldsFuncSeq(answer, func(r rune) bool { return strings.ContainsRune(",，、", r) }) {
		isInName := false
		for _, word := range cli.SplitAnswer(part) {
			if isInName && !strings.Contains(word, "=") {
				items[len(items)-1] += " " + word
				continue
			}

			items = append(items, word)
			isInName = strings.Count(word, "=") > 1
		}
	}

	return items
}

// recordAuthority records CODE[=NAME] for the new issuers among rows. It fails if there is none.
func (f *authorityForm) recordAuthority(rows []*enrol.Row, authority string) error {
	if authority == "" || len(rows) == 0 {
		return nil
	}

	if !slices.ContainsFunc(rows, (*enrol.Row).HasOpenAuthority) {
		return fmt.Errorf("signer %d is not a new issuer, so its authority cannot be set; enter only its number",
			rows[0].Number)
	}

	code, name, _ := strings.Cut(authority, "=")
	for _, row := range rows {
		if row.HasOpenAuthority() {
			f.answers[row.Number] = authorityAnswer{code: strings.ToUpper(code), name: name}
		}
	}

	return nil
}

// completeAuthority makes sure that signer, one of signers, has a valid credit code and a name,
// unless the user decides to skip it.
func (f *authorityForm) completeAuthority(signer *enrol.Row, signers []*enrol.Row) (isSkipped bool, err error) {
	answer := f.answers[signer.Number]
	needsCode := !review.IsCreditCode(f.codeOf(signer))
	if needsCode {
		if answer.code, err = f.askForCode(signer); err != nil {
			return false, err
		}

		if answer.code == skipAnswer {
			return true, nil
		}
	}

	answer.name = cmp.Or(answer.name, f.Menu.Register.NameOf(cmp.Or(answer.code, signer.Authority)))
	if answer.code != "" && answer.name == "" {
		answer.name = cmp.Or(f.Menu.ListedName(answer.code), f.nameOfAuthority(answer.code, signers))
	}

	if answer.name == "" && (needsCode || signer.Name == "") {
		if answer.name, err = f.askForName(signer); err != nil {
			return false, err
		}
	}

	if answer.code != "" {
		answer.name = cmp.Or(answer.name, signer.Name)
	}

	f.answers[signer.Number] = answer
	return false, nil
}

// nameOfAuthority returns the name that one of signers already has for the authority with this code,
// or "". A second key gets that name, so that clerks see the same name for all keys of an authority.
func (f *authorityForm) nameOfAuthority(code string, signers []*enrol.Row) string {
	var proposedName string
	for _, signer := range signers {
		if !signer.IsIssuer() || f.codeOf(signer) != code {
			continue
		}

		if name := f.answers[signer.Number].name; name != "" {
			return name
		}

		if signer.Authority == code {
			proposedName = cmp.Or(proposedName, signer.Name)
		}
	}

	return proposedName
}

// askForCode returns a valid credit code, or skipAnswer.
func (f *authorityForm) askForCode(signer *enrol.Row) (code string, err error) {
	if !f.Prompter.HasTerminal() {
		return "", newIncompleteSignerError(signer)
	}

	if invalidCode := f.codeOf(signer); invalidCode != "" {
		cli.PrintIndented(cli.Stderr(f.Cmd), 0, "%s", newInvalidCodeError(invalidCode))
	}

	question := phrase.New("Signer %d, %s: what is the authority's credit code? For a second key of the same authority, enter the number of its other signer. To leave this signer out, enter a hyphen (-).",
		signer.Number, Title(signer))
	err = f.Prompter.Prompt(question, func(answer string) (err error) {
		code, err = f.parseCode(answer)
		return err
	})

	return code, err
}

// parseCode accepts a credit code, the number of an issuer whose code is known, or skipAnswer.
func (f *authorityForm) parseCode(answer string) (string, error) {
	if code := strings.ToUpper(answer); code == skipAnswer || review.IsCreditCode(code) {
		return code, nil
	}

	number, err := strconv.Atoi(answer)
	if err != nil || number < 1 || number > len(f.Menu.Entries) {
		return "", newInvalidCodeError(answer)
	}

	otherSigner := f.Menu.Entries[number-1]
	if !otherSigner.IsIssuer() || !review.IsCreditCode(f.codeOf(otherSigner)) {
		return "", fmt.Errorf("signer %d has no credit code yet; enter the code itself", number)
	}

	return f.codeOf(otherSigner), nil
}

func (f *authorityForm) askForName(signer *enrol.Row) (name string, err error) {
	if !f.Prompter.HasTerminal() {
		return "", newIncompleteSignerError(signer)
	}

	question := phrase.New("Signer %d: which name should clerks see for the authority?", signer.Number)
	if signer.Name != "" {
		question = phrase.New("Signer %d: which name should clerks see for the authority? Press Enter for %q.",
			signer.Number, signer.Name)
	}

	err = f.Prompter.Prompt(question, func(answer string) error {
		name = cmp.Or(answer, signer.Name)
		return national.CheckText("name", name)
	})

	return name, err
}

// forgetRejectedAnswers forgets what was entered for the rows that cannot be enrolled, since that may
// be the cause.
func (f *authorityForm) forgetRejectedAnswers(chosen []*enrol.Row) {
	for _, row := range chosen {
		if row.Err != nil {
			delete(f.answers, row.Number)
		}
	}
}

func newInvalidCodeError(code string) error {
	return fmt.Errorf("%.40q is not a valid credit code; check all 18 characters", code)
}

func newIncompleteSignerError(signer *enrol.Row) error {
	return fmt.Errorf("signer %d needs its authority's valid credit code and name; enter %[1]d=CODE=NAME", signer.Number)
}
