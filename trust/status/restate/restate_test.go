package restate

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// parseEvents parses events such as "A:valid", "A:valid:expiring" and "B:valid:3", which corrects the
// event at position 3. The letter is the subject. Each event takes effect a second after the previous one.
func parseEvents(t *testing.T, text string, startsAt trust.Time) (events []statuslog.Event) {
	t.Helper()
	for i, word := range strings.Fields(text) {
		fields := strings.Split(word+":", ":")
		status, err := statuslog.ParseStatus(fields[1])
		if err != nil {
			t.Fatal(err)
		}

		e := statuslog.Event{Kind: statuslog.KindCredential, Subject: trust.Subject{word[0]}, Status: status}
		e.Effective = startsAt + trust.Time(i)
		if fields[2] == "expiring" {
			e.Expires = e.Effective + 1e6
		} else if position, err := strconv.ParseUint(fields[2], 10, 64); err == nil {
			e.Corrects = &statuslog.EventRef{Position: position}
		}

		events = append(events, e)
	}

	return events
}

const now trust.Time = 1_800_000_000

func parseHistory(t *testing.T, text string) (history []statuslog.Entry) {
	t.Helper()
	for i, e := range parseEvents(t, text, now-1000) {
		history = append(history, statuslog.Entry{Ref: statuslog.EventRef{Position: uint64(i)}, Event: e})
	}

	return history
}

func formatEvents(events []statuslog.Event) string {
	words := make([]string, len(events))
	for i, e := range events {
		words[i] = fmt.Sprintf("%c:%s", e.Subject[0], e.Status)
		if e.Corrects != nil {
			words[i] += fmt.Sprint(":", e.Corrects.Position)
		}
	}

	return strings.Join(words, " ")
}

func TestAppendCopies(t *testing.T) {
	oneSlotLeft := "A:valid" + strings.Repeat(" B:valid", statuslog.MaxHistory-1)
	full := oneSlotLeft + " B:valid"
	for _, test := range []struct{ name, history, batch, want string }{
		{"one subject", "A:valid", "A:revoked", "A:revoked"},
		{"different licence", "A:valid B:valid", "C:revoked", "C:revoked"},
		{"suspension", "A:valid B:valid", "A:suspended", "A:suspended B:suspended"},
		{"reinstatement without effect", "A:suspended B:valid", "A:valid", "A:valid"},
		{"reinstatement", "A:suspended B:suspended", "A:valid", "A:valid B:valid"},
		{"final subject", "A:valid B:revoked", "A:superseded", "A:superseded"},
		{"repeated revocation", "A:revoked B:valid C:valid", "A:revoked", "B:revoked C:revoked"},
		{"revocation after a correction", "A:revoked B:valid", "A:valid:0 A:revoked", "A:valid:0 A:revoked B:revoked"},
		{"suspension of a full subject", full, "A:suspended", "A:suspended B:suspended:64"},
		{"full subject keeps its suspension", oneSlotLeft + " B:suspended", "A:other", "A:other"},
		{"revocation of a full subject", full, "A:revoked", "A:revoked B:revoked"},
		{"expiry in the last slot", oneSlotLeft, "A:valid:expiring", "A:valid B:valid"},
		{"renewal in the last slot", oneSlotLeft + ":expiring", "A:valid:expiring", "A:valid"},
		{"batch takes the last slot", oneSlotLeft, "A:other A:valid:expiring", "A:other A:valid B:other"},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := formatEvents(AppendCopies(parseEvents(t, test.batch, now), parseHistory(t, test.history)))
			if got != test.want {
				t.Errorf("AppendCopies() = %s, want %s", got, test.want)
			}
		})
	}
}

// The second event of each history is a copy of the first.
func TestAppendCopiesOfCorrection(t *testing.T) {
	for _, test := range []struct{ history, batch, want string }{
		{"A:revoked B:revoked", "A:valid:0", "A:valid:0 B:valid:0"},
		{"A:valid B:valid", "A:other:0", "A:other:0 B:other:0"},
		{"A:valid" + strings.Repeat(" B:valid", statuslog.MaxHistory), "A:other:0", "A:other:0 B:other:0"},
		{"A:valid B:valid B:revoked", "A:other:0", "A:other:0"},
	} {
		history := parseHistory(t, test.history)
		history[1].Ref = statuslog.EventRef{Index: 1}
		history[1].Effective = history[0].Effective
		if got := formatEvents(AppendCopies(parseEvents(t, test.batch, now), history)); got != test.want {
			t.Errorf("AppendCopies(%s) after %s = %s, want %s", test.batch, test.history, got, test.want)
		}
	}
}

func TestResolve(t *testing.T) {
	type result struct {
		subject                                   byte
		isFinal, needsRestating, hasMultipleFinal bool
	}
	for history, want := range map[string]result{
		"A:valid B:valid":         {subject: 'A'},
		"A:valid B:suspended":     {subject: 'B'},
		"A:revoked B:valid":       {subject: 'A', isFinal: true, needsRestating: true},
		"A:other B:valid C:other": {subject: 'A'},
		"A:valid B:revoked":       {subject: 'B', isFinal: true, needsRestating: true},
		"A:revoked B:revoked":     {subject: 'A', isFinal: true},
		"A:revoked A:revoked":     {subject: 'A', isFinal: true, hasMultipleFinal: true},
	} {
		subject, state := Resolve(trust.Subject{'A'}, parseHistory(t, history))
		if got := (result{subject[0], state.IsFinal, state.NeedsRestating, state.HasMultipleFinal}); got != want {
			t.Errorf("Resolve(%s) = %+v, want %+v", history, got, want)
		}
	}
}

// firstVersionLog is a statement.Log in which only version 1 has events.
type firstVersionLog struct {
	statement.Log
	history []statuslog.Entry
}

func (l firstVersionLog) Lookup(name string) (trust.Subject, statuslog.State, error) {
	if statement.LicenceVersion(name) > 1 {
		return trust.Subject{'N'}, statuslog.State{}, nil
	}

	subject, state := Resolve(trust.Subject{'A'}, l.history)
	return subject, state, nil
}

func TestNewVersionSupersedesEverySubject(t *testing.T) {
	licence, err := identifier.NewLicence("11100000000013338W011", "11310000002420084Y", "1", 2)
	if err != nil {
		t.Fatal(err)
	}

	statements := []statement.Statement{{Event: parseEvents(t, "N:valid", now)[0], Identifier: licence.Text()}}
	for text, want := range map[string]string{
		"A:valid B:superseded":                "N:valid A:superseded",
		"A:superseded":                        "N:valid",
		"A:superseded B:valid":                "N:valid B:superseded",
		"A:revoked B:revoked":                 "N:valid A:superseded B:superseded",
		"A:revoked A:superseded B:superseded": "N:valid",
	} {
		history := parseHistory(t, text)
		events, _, err := statement.Expand(statements, firstVersionLog{history: history}, now)
		if got := formatEvents(AppendCopies(events, history)); err != nil || got != want {
			t.Errorf("events after %s = %s, %v, want %s", text, got, err, want)
		}
	}
}

func TestEarlierRevocationIsNotRedundant(t *testing.T) {
	history := parseHistory(t, "A:revoked B:valid")
	batch := parseEvents(t, "A:revoked", history[0].Effective-1)
	if got, want := formatEvents(AppendCopies(batch, history)), "A:revoked B:revoked"; got != want {
		t.Errorf("AppendCopies() = %s, want %s", got, want)
	}
}
