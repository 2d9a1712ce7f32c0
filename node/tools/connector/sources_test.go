package connector

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestASourceOwnsOnlyItsEvents(t *testing.T) {
	names := []string{statuslog.DefaultSource, "drugs", "drugs2"}
	longest := strings.Repeat("x", statuslog.MaxSourceStatusCodeBytes-len("sync:"))
	for name, word := range map[string]string{
		"no word":      "",
		"Chinese word": "暂扣",
		"longest word": longest,
	} {
		for _, writer := range names {
			t.Run(name+"/written by "+writer, func(t *testing.T) {
				logged := statusCodeForLog(connectorStatusCode(word), writer)
				if len(logged) > statuslog.MaxSourceStatusCodeBytes {
					t.Errorf("the source status code %q is too long", logged)
				}

				for _, reader := range names {
					e := &statuslog.Entry{
						Event: statuslog.Event{SourceStatusCode: statusCodeForHistory(logged, reader)},
					}
					if isFromConnector(e) != (reader == writer) || isFromOtherSource(e) != (reader != writer) {
						t.Errorf("%s reads the code %q of %s as %q", reader, logged, writer, e.SourceStatusCode)
					}
				}
			})
		}
	}
}

func TestMovedAway(t *testing.T) {
	for codes, want := range map[string]bool{
		"sync:missing sync@drugs":      true,
		"sync:missing":                 false,
		"sync:missing person":          false,
		"sync:twice sync@drugs":        false,
		"sync:missing sync@drugs sync": false,
		"sync@drugs":                   false,
	} {
		t.Run(codes, func(t *testing.T) {
			var h history
			for code := range strings.FieldsSeq(codes) {
				h.entries = append(h.entries, statuslog.Entry{Event: statuslog.Event{SourceStatusCode: code}})
			}

			if got := h.hasMovedToOtherSource(); got != want {
				t.Errorf("hasMovedToOtherSource(%s) = %v, want %v", codes, got, want)
			}
		})
	}
}

func TestHoldsOfASource(t *testing.T) {
	for _, c := range []struct {
		name      string
		highest   uint64
		foundType string
		want      Hold
	}{
		{"no hold", 1, "granted", Hold{}},
		{"missing types", 1, "", Hold{LacksTypes: true}},
		{"taken over by another instance", 2, "granted", Hold{Replaces: true, TakenOver: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNodeless(t)
			n.authority.Interval = 60
			n.authority.grantedTypes = map[string]bool{"granted": true}
			n.store.sourceState = sourceState{Source: n.cfg.SourceName, Instance: 1, Highest: c.highest}
			n.lastComparison = &readResult{authority: n.authority, foundTypes: map[string]bool{c.foundType: true}}
			var got Hold
			if hold := trusttest.Must(n.registerSource(t.Context())); hold != nil {
				trusttest.Must(0, n.recordHold(hold))
				trusttest.Must(0, ConfirmHold(n.storeDir, hold.Code))
				trusttest.Must(0, n.refreshConfirmedCode())
				n.needsReconcile = false // there is no node to ask for the profile
				got = *hold
				got.Code = ""
			}

			if got != c.want {
				t.Errorf("registerSource() = %+v, want %+v", got, c.want)
			}

			if hold := trusttest.Must(n.registerSource(t.Context())); hold != nil {
				t.Errorf("registerSource() after the confirmation = %+v, want nil", hold)
			}
		})
	}
}
