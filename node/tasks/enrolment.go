package tasks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// The kinds of the tasks that end with a new trust list.
const (
	kindSeals     = "seals"
	kindSealMaker = "seal-maker"
	kindCA        = "ca"
	kindRefusals  = "refusals"
)

const commandEnrol = "hutong province enrol FOLDER"

// expiringCertificates returns the anchors of one authority that need a successor, earliest first.
// An empty authority stands for all. trustList may be nil.
func expiringCertificates(trustList *list.Indexed, authority string, now trust.Time) []api.ExpiringCertificate {
	certificates := []api.ExpiringCertificate{}
	if trustList == nil {
		return certificates
	}

	for _, w := range trustList.ExpiryWarnings(now.Add(list.ExpiryWarningPeriod)) {
		isRetired := w.RetiresAt < now
		isOtherAuthority := authority != "" && w.Authority != authority
		if isOnlyCA(w.Roles) || isRetired || isOtherAuthority {
			continue
		}

		kind := kindSeals
		if w.IsLimitedByCA {
			kind = kindCA
		} else if slices.Contains(w.Roles, list.RoleSealMaker) {
			kind = kindSealMaker
		}

		certificates = append(certificates, api.ExpiringCertificate{
			Anchor:    w.ID,
			Authority: w.Authority,
			Name:      w.Name,
			Kind:      kind,
			Until:     w.ExpiresAt,
		})
	}

	return certificates
}

// expiryRules has the texts of the task for each kind of expiring certificate.
var expiryRules = []struct{ kind, symptomFormat, remedy string }{
	{
		kindSeals,
		"expiring seal certificates without a successor: %d",
		"Export the list from the console, and ask each authority for its renewed certificate or a file sealed with it. Put these into a folder. Run the command in the key directory, and check each signer before you choose it. If a seal is no longer used, withdraw it with `hutong province anchor change ID --withdraw --reason TERM`; its earlier licences stay valid.",
	},
	{
		kindSealMaker,
		"expiring seal makers without a successor: %d",
		"Ask the seal platform for its new certificate. Put it into a folder. Run the command in the key directory, and check each signer before you choose it. Withdraw a seal maker that has closed, once none of its seals is in use.",
	},
	{
		kindCA,
		"anchors under an expiring CA or root: %d",
		"Ask the CA for its new certificate. If its key changes, the authorities need new certificates too. Put these into a folder. Run the command in the key directory, and check each signer before you choose it. Only the coordinator can list a new root.",
	},
}

// checkExpiring adds one task for each kind among the certificates, which are sorted by expiry.
func (r *report) checkExpiring(certificates []api.ExpiringCertificate, now trust.Time) {
	for _, rule := range expiryRules {
		var deadlines []trust.Time
		for _, c := range certificates {
			if c.Kind == rule.kind {
				deadlines = append(deadlines, c.Until)
			}
		}

		if len(deadlines) == 0 {
			continue
		}

		// An old expiry must not hide the next deadline.
		firstRecent := slices.IndexFunc(deadlines, func(t trust.Time) bool { return !isLongExpired(t, now) })
		deadline := deadlines[max(0, firstRecent)]

		// In a large province, some seal always expires tomorrow.
		level := LevelRoutine
		if rule.kind != kindSeals {
			level = levelForAnchor(deadline, now)
		}

		symptom := fmt.Sprintf(rule.symptomFormat, len(deadlines))
		task := r.addTask(level, rule.kind, symptom, advice{WhoListSigners, rule.remedy})
		task.Until = deadline
		task.Command = commandEnrol
	}
}

func isLongExpired(expiresAt, now trust.Time) bool {
	return expiresAt < now.Add(-list.ExpiredReportPeriod)
}

// levelForAnchor treats an old expiry as routine, because the anchor may be listed only for old
// licences. If it is not, the refusals have a task of their own.
func levelForAnchor(expiresAt, now trust.Time) Level {
	if isLongExpired(expiresAt, now) {
		return LevelRoutine
	}

	return levelOf(expiry.Level(expiresAt, now))
}

// checkRefusals adds one task for all unresolved refusals. The other causes that a province can
// repair have tasks of their own, which follow from the lists and the status log.
func (r *report) checkRefusals(refusals api.Refusals) {
	if refusals.Off { // routine, because the operator has chosen it
		r.addTask(LevelRoutine, kindUnknown, "refused licences are unknown, because records.off is set", advice{
			WhoOperator,
			"Remove records.off from settings.yaml, run `hutong province publish`, and restart the nodes. Until then, only the authorities can tell you that their licences are turned away.",
		})
	}

	r.checkMissingRefusals(refusals)
	r.checkInquiries(refusals)
	if count, level := countUnresolved(refusals); count > 0 {
		symptom := fmt.Sprintf("authorities whose licences were turned away because their enrolment does not cover them: %d", count)
		task := r.addTask(level, kindRefusals, symptom, advice{
			WhoListSigners,
			"Ask each authority in the console's table “Licences turned away” for its own copy of a licence that was turned away, or else a recently sealed file. Put these into a folder. Run the command in the key directory, and check each signer before you choose it. Never enrol a file from a counter, because a forgery can name any authority.",
		})
		task.Command = commandEnrol
	}
}

func (r *report) checkMissingRefusals(refusals api.Refusals) {
	if len(refusals.Missing) > 0 {
		r.tasks = append(r.tasks, Unknown(fmt.Sprintf("the refusals counted by %s are unknown (no response)",
			strings.Join(refusals.Missing, ", "))))
	}
}

// countUnresolved returns the number of authorities with unresolved refusals. The level is never
// LevelProblem, because anybody can cause refusals.
func countUnresolved(refusals api.Refusals) (int, Level) {
	level := LevelRoutine
	authorities := map[string]bool{}
	for _, count := range refusals.Counts {
		if !count.Unresolved {
			continue
		}

		authorities[count.Authority] = true
		if count.Last7Days > 0 {
			level = LevelWarning
		}
	}

	return len(authorities), level
}
