package trial

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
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
	command *pilotCommand
	menu    signerMenu
	answers map[int]authorityAnswer // by the signer's number
}

// An authorityAnswer is what the user has entered for a signer. An empty field keeps the menu's value.
type authorityAnswer struct{ code, name string }

func (f *authorityForm) codeOf(signer *enrol.Row) string {
	return cmp.Or(f.answers[signer.Number].code, signer.Authority)
}

// chooseSigners returns copies of the rows that answer names, each with its authority's code and
// name. At a terminal, it asks for those that are missing.
func (f *authorityForm) chooseSigners(answer string) (chosen []*enrol.Row, _ error) {
	signers, err := f.parseSelection(answer)
	if err != nil {
		return nil, err
	}

	for _, signer := range signers {
		if isIssuer(signer) {
			isSkipped, err := f.completeAuthority(signer, signers)
			if err != nil {
				return nil, err
			}

			if isSkipped {
				continue
			}
		}

		chosen = append(chosen, f.applyAnswer(signer))
	}

	if !slices.ContainsFunc(chosen, isIssuer) {
		return nil, errors.New("choose at least one issuing authority")
	}

	return chosen, nil
}

// parseSelection returns the signers that answer names. Each item of answer has the form
// SIGNER[=CODE[=NAME]]. The codes and names are recorded even if another item is wrong.
func (f *authorityForm) parseSelection(answer string) (signers []*enrol.Row, _ error) {
	var errs []error
	for _, item := range splitAnswer(answer) {
		selector, authority, _ := strings.Cut(item, "=")
		code, name, _ := strings.Cut(authority, "=")
		rows, err := f.menu.find(selector)
		if err != nil {
			errs = append(errs, err)
			continue
		}

		for _, row := range rows {
			if authority != "" {
				f.answers[row.Number] = authorityAnswer{code: strings.ToUpper(code), name: name}
			}

			if !slices.Contains(signers, row) {
				signers = append(signers, row)
			}
		}
	}

	return signers, errors.Join(errs...)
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

	if answer.code != "" && answer.name == "" {
		answer.name = f.nameOfAuthority(answer.code, signers)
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
		if !isIssuer(signer) || f.codeOf(signer) != code {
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
	if f.command.terminal == nil {
		return "", newIncompleteSignerError(signer)
	}

	if invalidCode := f.codeOf(signer); invalidCode != "" {
		cli.PrintIndented(cli.Stderr(f.command.cmd), 0, "%s", newInvalidCodeError(invalidCode))
	}

	question := phrase.New("Signer %d, %s: what is the authority's credit code? For a second key of the same authority, enter the number of its other signer. To leave this signer out, enter a hyphen (-).",
		signer.Number, signerTitle(signer))
	err = f.command.prompt(question, func(answer string) (err error) {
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
	if err != nil || number < 1 || number > len(f.menu) {
		return "", newInvalidCodeError(answer)
	}

	otherSigner := f.menu[number-1]
	if !isIssuer(otherSigner) || !review.IsCreditCode(f.codeOf(otherSigner)) {
		return "", fmt.Errorf("signer %d has no credit code yet; enter the code itself", number)
	}

	return f.codeOf(otherSigner), nil
}

func (f *authorityForm) askForName(signer *enrol.Row) (name string, err error) {
	if f.command.terminal == nil {
		return "", newIncompleteSignerError(signer)
	}

	question := phrase.New("Signer %d: which name should clerks see for the authority?", signer.Number)
	if signer.Name != "" {
		question = phrase.New("Signer %d: which name should clerks see for the authority? Press Enter for %q.",
			signer.Number, signer.Name)
	}

	err = f.command.prompt(question, func(answer string) error {
		name = cmp.Or(answer, signer.Name)
		return national.CheckText("name", name)
	})

	return name, err
}

// applyAnswer returns a copy of signer with the code and the name that the user has entered.
func (f *authorityForm) applyAnswer(signer *enrol.Row) *enrol.Row {
	answer := f.answers[signer.Number]
	row := *signer
	row.Err = nil
	row.Name = cmp.Or(answer.name, row.Name)
	if answer.code != "" {
		row.Authority = answer.code
		row.IsAuthorityConfirmed = true
	}

	if isIssuer(signer) {
		row.ID = province.ProposeAnchorID(row.Authority, row.Certificate)
	}

	return &row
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
