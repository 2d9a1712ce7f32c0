package doctor

import (
	"slices"

	"github.com/hutong-project/hutong/node/api"
)

var (
	mendMirror = advice{
		operator,
		"Look up the symptom in docs/operate/mirrors.md, \"When something is wrong\". `journalctl -u hutong -n 50` has the details.",
	}
	mendUpstream = advice{
		operator,
		"The mirror gets no data. Check its upstream, the link to it, and the national digest.",
	}
)

// adviseMirror replaces the advice that fits only a node. A mirror that gets no data cannot tell
// whether anybody else is at fault.
func adviseMirror(findings []Finding, m *api.MirrorState) {
	for i := range findings {
		switch f := &findings[i]; {
		case m.LastError != "" && slices.Contains([]string{"caught-up", "national-list", "freshness"}, f.Check):
			f.Who = mendUpstream.who
			f.Remedy = mendUpstream.remedy
		case f.Remedy == readLog.remedy:
			f.Remedy = mendMirror.remedy
		}
	}
}
