package rules

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/status/statuslog"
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
				logged := StatusCodeForLog(connectorStatusCode(word), writer)
				if len(logged) > statuslog.MaxSourceStatusCodeBytes {
					t.Errorf("the source status code %q is too long", logged)
				}

				for _, reader := range names {
					e := &statuslog.Entry{
						Event: statuslog.Event{SourceStatusCode: StatusCodeForHistory(logged, reader)},
					}
					if isFromConnector(e) != (reader == writer) || isFromOtherSource(e) != (reader != writer) {
						t.Errorf("%s reads the code %q of %s as %q", reader, logged, writer, e.SourceStatusCode)
					}
				}
			})
		}
	}
}

// A licence has moved if another source has written about it since this source reported it missing. Each
// case lists the source status codes of the licence's events: "sync" and "sync:PROBLEM" are from this
// source, and "sync@drugs" is from another.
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

// A named source must not take an officer's expiry date or suspension for its own.
func TestOfficersCodesBelongToNoSource(t *testing.T) {
	for _, code := range []string{"", "of-file", "desk:暂扣"} {
		if got := StatusCodeForLog(code, "drugs"); got != code {
			t.Errorf("StatusCodeForLog(%q) = %q, want it unchanged", code, got)
		}

		if got := StatusCodeForHistory(code, "drugs"); got != code {
			t.Errorf("StatusCodeForHistory(%q) = %q, want it unchanged", code, got)
		}
	}
}
