package doctor

import (
	"slices"

	"github.com/hutong-project/hutong/node/api"
)

var (
	adviceFixMirror = advice{
		whoOperator,
		"Look up the symptom in docs/operate/mirrors.md, \"Troubleshooting\". `journalctl -u hutong -n 50` has the details.",
	}
	adviceFixUpstream = advice{
		whoOperator,
		"The mirror gets no data. Check its upstream, the link to it, and the national digest.",
	}
)

// adaptAdviceToMirror replaces the advice that fits only a node. A mirror that gets no data cannot
// tell whether anybody else is at fault.
func adaptAdviceToMirror(findings []Finding, m *api.MirrorState) {
	for i := range findings {
		switch f := &findings[i]; {
		case m.LastError != "" && slices.Contains([]string{"caught-up", "national-list", "freshness"}, f.Check):
			f.Who = adviceFixUpstream.who
			f.Remedy = adviceFixUpstream.remedy
		case f.Remedy == adviceReadLog.remedy:
			f.Remedy = adviceFixMirror.remedy
		}
	}
}

// checkMirrorSubjectKeys reports a mirror without subject keys. This is only a warning, because the
// operator may withhold the keys on purpose.
func (r *Report) checkMirrorSubjectKeys(m *api.MirrorState) {
	if !m.NoSubjectKeys {
		return
	}

	r.addFinding(
		LevelWarning,
		"subject-keys",
		"this mirror gets no subject keys, so it cannot judge the status of OFD and PDF files or of other credentials with an identifier",
		advice{
			whoOperator,
			"If it must judge them and is well guarded, run `hutong province node add NAME --mirror --subject-keys` and `hutong province publish`. A mirror without a bundle also needs one (docs/operate/mirrors.md).",
		},
	)
}
