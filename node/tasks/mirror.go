package tasks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/trust"
)

var (
	adviceCheckMirror = advice{
		WhoOperator,
		"Run `hutong doctor` on the mirror, and check that it has its newest bundle.",
	}
	adviceStartMirror = advice{
		WhoOperator,
		"Install the mirror's bundle, and start it. A mirror behind a one-way gate cannot report and needs no bundle, so remove its entry with `hutong province node remove NAME` (docs/operate/mirrors.md).",
	}
	adviceFixMirror = advice{
		WhoOperator,
		"Look up the symptom in docs/operate/mirrors.md, \"Troubleshooting\". `journalctl -u hutong -n 50` has the details.",
	}
	adviceFixUpstream = advice{
		WhoOperator,
		"The mirror is not receiving data. Check its upstream, the connection to the upstream, and the national digest.",
	}
)

// checkMirrors adds a node's tasks about the province's mirrors. A failing mirror is only a warning,
// because clients fail over to another address.
func (r *report) checkMirrors(mirrors []api.AdmittedMirror, now trust.Time) {
	for _, m := range mirrors {
		switch problem := m.ProblemDescription(); {
		case m.Health == api.MirrorNeverReported: // no counter relies on it yet, so no alert fires either
			r.addTask(LevelRoutine, "mirror", problem, adviceStartMirror)
		case problem != "":
			r.addTask(LevelWarning, "mirror", problem, adviceCheckMirror)
		}
	}

	r.checkMirrorCertificates(mirrors, now)
}

// checkMirrorCertificates adds one task for all mirrors, because one command renews them all.
func (r *report) checkMirrorCertificates(mirrors []api.AdmittedMirror, now trust.Time) {
	var dueNames []string
	var deadlines []trust.Time
	for _, m := range mirrors {
		switch cert := m.Certificate; {
		case m.Health == api.MirrorNeverReported: // it has a task already
		case cert == nil || cert.NotAfter.IsZero(): // it serves plain HTTP
		case RenewalLevel(cert.NotBefore, cert.NotAfter, now) != api.LevelOK:
			dueNames = append(dueNames, m.Name)
			deadlines = append(deadlines, cert.NotAfter)
		}
	}

	if len(dueNames) > 0 {
		deadline := slices.Min(deadlines)
		symptom := fmt.Sprintf("the certificates of these mirrors must be renewed: %s", strings.Join(dueNames, ", "))
		task := r.addTask(levelOf(expiry.Level(deadline, now)), "mirror-certificate", symptom, adviceRotateCertificates)
		task.Until = deadline
		task.Command = commandRotateCertificates
	}
}

// adaptAdviceToMirror replaces the advice that fits only a node. A mirror that gets no data cannot
// tell whether anybody else is at fault.
func adaptAdviceToMirror(tasks []Task, m *api.MirrorState) {
	for i := range tasks {
		task := &tasks[i]
		concernsMissingData := slices.Contains([]string{"caught-up", "national-list", "freshness"}, task.Check)
		switch {
		case m.LastError != "" && concernsMissingData:
			task.Who = adviceFixUpstream.who
			task.Remedy = adviceFixUpstream.remedy
			task.Command = ""
		case task.Remedy == adviceReadLog.remedy:
			task.Remedy = adviceFixMirror.remedy
		}
	}
}

// checkMirrorSubjectKeys reports a mirror without subject keys. This is only a warning, because the
// operator may withhold the keys on purpose.
func (r *report) checkMirrorSubjectKeys(m *api.MirrorState) {
	if !m.NoSubjectKeys {
		return
	}

	r.addTask(
		LevelWarning,
		"subject-keys",
		"this mirror does not receive subject keys, so it cannot judge the status of OFD and PDF files or of other credentials with an identifier",
		advice{
			WhoOperator,
			"If the mirror must judge these credentials and is well protected, run `hutong province node add NAME --mirror --subject-keys` and `hutong province publish`. If the mirror has no bundle, it also needs a bundle (docs/operate/mirrors.md).",
		},
	)
}
