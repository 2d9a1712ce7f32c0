package questions

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/ask"
)

func TestRightsFollowWhatAnAnswerReveals(t *testing.T) {
	f := newFixture(t)
	byHolder := f.question(ask.Compare)
	byHolder.Identifier = ""
	questions := map[string]ask.Question{"status": f.question(ask.Status), "compare": f.question(ask.Compare), "by-holder": byHolder, "identity": f.question(ask.Identity)}
	for granted, want := range map[string]string{
		"": "", "search": "", "open": "status compare", "status": "status", "compare": "status compare", "info": "status compare", "copy": "status compare",
		"identity": "identity", "open search": "status compare by-holder", "compare search": "status compare by-holder",
	} {
		f.cfg.Settings = config.Services{IdentityType: cardType, Rights: []config.Right{rightTo(strings.Fields(granted)...)}}
		if strings.Contains(granted, "open") {
			f.cfg.Settings.OpenTypes = []string{cardType}
		}
		f.restart()
		for name, q := range questions {
			asked := false
			f.store = func(q ask.Question) ask.Answer { asked = true; return f.honest(q) }
			allowed := slices.Contains(strings.Fields(want), name)
			if a := f.home.Ask(t.Context(), q); asked != allowed || (a.Reason == "right-needed") == allowed {
				t.Errorf("with %q, %s = %s and asks the store: %t, want allowed: %t", granted, name, summary(a), asked, allowed)
			}
		}
	}
}

func TestTheHolderOpensAClosedType(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings = config.Services{}
	f.restart()
	info := f.withCode(ask.Info)
	status := info
	status.Operation = ask.Status
	f.want(status, "answered active")
	f.want(info, "answered active")
	f.want(status, "code-used")

	status.HolderCode, status.Authority = "", HolderPlatform
	f.want(status, "right-needed")
	status.From = guangdong
	f.want(status, "answered active")
}
