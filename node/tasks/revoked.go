package tasks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	// kindRevoked is the task for all the granted anchors that a revocation stops.
	kindRevoked = "revoked"
	// kindEnded marks a certificate of that task whose end was orderly, so that its key may be renewed.
	kindEnded = "ended"

	kindAnchorSuspended = "anchor-suspended"
	kindIdentityNumber  = "identity-number"
)

// maxNamesInTask limits the anchors or authorities that a task names. One cause may affect thousands.
const maxNamesInTask = 10

func joinFirstNames(names []string) string {
	return strings.Join(names[:min(len(names), maxNamesInTask)], ", ")
}

// isOnlyCA reports whether an anchor with these roles merely links other anchors to a root. Such an
// anchor matters only while signers depend on it, and they are reported instead.
func isOnlyCA(roles []list.Role) bool { return slices.Equal(roles, []list.Role{list.RoleCA}) }

// anchorProblems is what keeps licences from passing under some of the province's anchors.
type anchorProblems struct {
	stopped          []api.ExpiringCertificate // of the kinds kindRevoked and kindEnded
	suspendedIDs     []string
	personalIDs      []string // of the anchors whose certificates have an identity number
	isCRLUnavailable bool
	isIncomplete     bool // some anchors could not be judged
}

// judgeAnchor adds the problems of an anchor of the local province.
func (p *anchorProblems) judgeAnchor(
	view *registry.View,
	reader registry.StatusReader,
	anchor *list.AcceptedAnchor,
	now trust.Time,
) {
	if isOnlyCA(anchor.Roles) || anchor.Status == list.Withdrawn {
		return
	}

	if anchor.Status == list.Suspended {
		p.suspendedIDs = append(p.suspendedIDs, strings.Clone(anchor.ID))
		return
	}

	state, err := verdict.JudgeAnchor(view, reader, anchor, now)
	if err != nil {
		p.isIncomplete = true
		return
	}

	p.isCRLUnavailable = p.isCRLUnavailable || state.IsCRLUnavailable

	var kind string
	switch {
	case state.RejectsOld:
		kind = kindRevoked
	case anchor.Certificate.NotAfter.Add(list.ExpiredReportPeriod) < now:
		return // the anchor is listed only for its earlier licences, which pass
	case state.RejectsNew && !view.Provinces[anchor.Province].List.HasReplacement(anchor, state.EndedAt):
		kind = kindEnded
	default:
		return
	}

	p.stopped = append(p.stopped, api.ExpiringCertificate{
		Anchor:    strings.Clone(anchor.ID),
		Authority: strings.Clone(anchor.Authority),
		Name:      strings.Clone(anchor.Name),
		Kind:      kind,
		Until:     anchor.UsableUntil(),
	})
}

func (p *anchorProblems) hasStopped(kind string) bool {
	return slices.ContainsFunc(p.stopped, func(c api.ExpiringCertificate) bool { return c.Kind == kind })
}

// omitRefused drops the anchors that addRefusedAnchorTasks reports with a remedy of their own.
func (p *anchorProblems) omitRefused(refusedAnchors []list.RefusedAnchor) {
	isRefused := map[string]bool{}
	for _, a := range refusedAnchors {
		isRefused[a.ID] = true
	}

	p.stopped = slices.DeleteFunc(p.stopped, func(c api.ExpiringCertificate) bool { return isRefused[c.Anchor] })
}

// problemsOfAuthority judges the anchors of one local authority.
func (s *service) problemsOfAuthority(authority string) (problems anchorProblems) {
	tx := s.host.Registry.ReadTx()
	defer tx.Close()

	province := tx.View.Provinces[tx.View.LocalProvince]
	if province == nil {
		return problems
	}

	for a := range province.List.Select(list.ByAuthority(authority)).Anchors() {
		if a.Authority == authority {
			problems.judgeAnchor(tx.View, tx, a, s.host.Now())
		}
	}

	return problems
}

// anchorAdvice is what one reader of the task list does about anchorProblems.
type anchorAdvice struct {
	ended, revoked, suspended advice
	suspendedLevel            Level
	command                   string // for stopped anchors
}

var operatorAnchorAdvice = anchorAdvice{
	ended: advice{
		WhoListSigners,
		"These certificates were superseded or ended in an orderly way. Ask each authority for its renewed certificate or a file sealed with it. Put these into a folder, run the command in the key directory, and check each signer before you choose it. For a renewal with a new name, use `hutong province anchor import FILE --renews ID`. If a seal is no longer used, withdraw it with `hutong province anchor change ID --withdraw --reason TERM`.",
	},
	revoked: advice{
		WhoListSigners,
		"Ask each authority why. Unless its CA lifts a hold, it needs a certificate for a new key. Enrol that with the command, and then run `hutong province anchor change ID --withdraw --reason TERM`, with --compromised-since and --last-trusted after a theft. If the CA gave no reason, the authority restores its earlier licences by affirming its archive. An anchor that the console's details show as ended needs only its renewal.",
	},
	suspended: advice{
		WhoListSigners,
		"Once the cause is settled, run `hutong province anchor change ID --grant` or withdraw the anchor, and publish.",
	},
	suspendedLevel: LevelRoutine, // the operator has chosen it
	command:        commandEnrol,
}

var officerAnchorAdvice = anchorAdvice{
	ended: advice{
		WhoAuthority,
		"Send your province's operator your renewed certificate or a file sealed with it, or tell the operator that the seal is no longer used.",
	},
	revoked: advice{
		WhoAuthority,
		"Ask your CA why, and tell your province's operator. Unless the CA lifts a hold, get a certificate for a new key, and send the operator a sealed sample. If the CA gave no reason, affirm your archive to restore your earlier licences.",
	},
	suspended:      adviceContactOperator,
	suspendedLevel: LevelWarning,
}

// checkAnchors adds one task for all the stopped anchors, and one for all the suspended ones.
func (r *report) checkAnchors(problems anchorProblems, remedies anchorAdvice) {
	if problems.isIncomplete {
		r.tasks = append(r.tasks, Unknown("cannot determine whether a listed certificate is revoked"))
	}

	if count := len(problems.stopped); count > 0 {
		var names []string
		for _, c := range problems.stopped[:min(count, maxNamesInTask)] {
			names = append(names, c.Name+" ("+c.Anchor+")")
		}

		remedy := remedies.ended
		if problems.hasStopped(kindRevoked) {
			remedy = remedies.revoked
		}

		symptom := fmt.Sprintf("anchors whose certificate or key is revoked, ended or on hold: %d, including %s",
			count, joinFirstNames(names))
		task := r.addTask(LevelProblem, kindRevoked, symptom, remedy)
		task.Command = remedies.command
	}

	if ids := problems.personalIDs; len(ids) > 0 {
		symptom := fmt.Sprintf("anchors whose certificate shows a person's identity number to the whole country: %d, including %s",
			len(ids), joinFirstNames(ids))
		r.addTask(LevelWarning, kindIdentityNumber, symptom, advice{
			WhoListSigners,
			"Tell your data protection staff. Ask each authority for a certificate in the name of the organization or of a job title, and enrol it. Then run `hutong province anchor change ID --withdraw --reason 已更换密钥`, which ends this task. The certificate stays in the list, so that its earlier licences stay valid.",
		})
	}

	if ids := problems.suspendedIDs; len(ids) > 0 {
		symptom := fmt.Sprintf("suspended anchors: %d, including %s", len(ids), joinFirstNames(ids))
		r.addTask(remedies.suspendedLevel, kindAnchorSuspended, symptom, remedies.suspended)
	}
}
