package tasks

import (
	"slices"

	"github.com/hutong-project/hutong/node/api"
)

var (
	adviceFixMirror = advice{
		WhoOperator,
		"Look up the symptom in docs/operate/mirrors.md, \"Troubleshooting\". `journalctl -u hutong -n 50` has the details.",
	}
	adviceFixUpstream = advice{
		WhoOperator,
		"The mirror is not receiving data. Check its upstream, the connection to the upstream, and the national digest.",
	}
)

// adaptAdviceToMirror replaces the advice that fits only a node. A mirror that gets no data cannot
// tell whether anybody else is at fault.
func adaptAdviceToMirror(tasks []Task, m *api.MirrorState) {
	for i := range tasks {
		switch task := &tasks[i]; {
		case m.LastError != "" && slices.Contains([]string{"caught-up", "national-list", "freshness"}, task.Check):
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
