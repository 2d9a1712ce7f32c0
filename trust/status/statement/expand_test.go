package statement_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	licenceType            = "11100000000013338W011"
	issuer                 = "11430000006122244L"
	start       trust.Time = 1_700_000_000
)

func versionID(n int) string {
	l, err := identifier.NewLicence(licenceType, issuer, "1", n)
	if err != nil {
		panic(err)
	}

	return l.Text()
}

// identifiersByLabel has the identifiers of one licence. 1 to 3 are its versions, F is its file,
// and X is a non-standard identifier.
var identifiersByLabel = map[string]string{
	"1": versionID(1),
	"2": versionID(2),
	"3": versionID(3),
	"F": "file",
	"X": identifier.VerbatimPrefix + strings.Replace(versionID(2), ".1.002", ".1-1.002", 1),
}

// A fakeLog implements statement.Log. The subject of an identifier is its label.
type fakeLog struct {
	entries []statuslog.Entry
	batches uint64
}

func subjectOf(label string) trust.Subject { return trust.Subject{label[0]} }

func (l *fakeLog) fold(kind statuslog.Kind, s trust.Subject) statuslog.State {
	return statuslog.Fold(slices.DeleteFunc(slices.Clone(l.entries), func(e statuslog.Entry) bool {
		return e.Kind != kind || e.Subject != s
	}), math.MaxInt64)
}

func (l *fakeLog) State(s trust.Subject) (statuslog.State, error) {
	return l.fold(statuslog.KindCredential, s), nil
}

func (l *fakeLog) Lookup(name string) (trust.Subject, statuslog.State, error) {
	for label, id := range identifiersByLabel {
		if id == name {
			return subjectOf(label), l.fold(statuslog.KindCredential, subjectOf(label)), nil
		}
	}

	return trust.Subject{}, statuslog.State{}, errors.New("an unknown name")
}

// parseStatement reads NAME=VERB. The verb is a status, or affirm, issue, archive, correct or
// future. The verb late states valid from two requests before. The verb correct:STATUS corrects to
// that status.
func (l *fakeLog) parseStatement(text string, now trust.Time) (s statement.Statement) {
	name, verb, _ := strings.Cut(text, "=")
	s.Event = statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   subjectOf(name),
		Status:    statuslog.StatusValid,
		Effective: now,
	}
	s.Identifier = identifiersByLabel[name]
	s.FileState = l.fold(statuslog.KindFile, subjectOf("F"))
	s.LinkedLicence = l.fold(statuslog.KindAffirmation, subjectOf("F")).Licence
	if name == "F" {
		s.Kind = statuslog.KindFile
		s.Identifier = ""
	}

	if status, ok := strings.CutPrefix(verb, "correct:"); ok {
		s.Status, _ = statuslog.ParseStatus(status)
		verb = "correct"
	}

	switch verb {
	case "late":
		s.Effective = now - 2
	case "affirm":
		s.Kind = statuslog.KindAffirmation
		s.Subject = subjectOf("F")
	case "issue":
		s.Kind = statuslog.KindIssuance
	case "archive":
		s.Kind = statuslog.KindIssuance
		s.IssuedEarlier = true
	case "correct":
		s.Corrects = &l.fold(s.Kind, s.Subject).Entry.Ref
	case "issue-future":
		s.Kind = statuslog.KindIssuance
		s.StartsAt = now + 1
	case "future":
		s.StartsAt = now + 1
	default:
		s.Status, _ = statuslog.ParseStatus(verb)
	}

	return s
}

// applyRequests applies space-separated requests, each of which has comma-separated statements. It
// returns the resulting statuses and the warnings of the last request.
func applyRequests(t *testing.T, requests string) (statuses string, warnings []string) {
	l := new(fakeLog)
	for request := range strings.FieldsSeq(requests) {
		l.batches++
		now := start + trust.Time(l.batches)
		var all []statement.Statement
		for text := range strings.SplitSeq(request, ",") {
			all = append(all, l.parseStatement(text, now))
		}

		events, requestWarnings, err := statement.Expand(all, l, now)
		warnings = requestWarnings
		if err != nil {
			warnings = []string{"refused"}
			continue
		}

		b := statuslog.Batch{Province: "430000", Authority: issuer, Number: l.batches, Time: now, Events: events}
		if err := errors.Join(b.Check(), b.CheckNewDates()); err != nil {
			t.Errorf("%s: the batch of %s: %v", requests, request, err)
		}

		for i, e := range events {
			l.entries = append(l.entries, statuslog.Entry{
				Ref:   statuslog.EventRef{Position: l.batches, Index: uint32(i)},
				Event: e,
			})
		}
	}

	var found []string
	for _, label := range []string{"1", "2", "3"} {
		if s := l.fold(statuslog.KindCredential, subjectOf(label)); s.Entry != nil {
			found = append(found, fmt.Sprint(label, "=", s.Status))
		}
	}

	return strings.Join(found, " "), warnings
}

// TestExpand sends requests about one licence to an empty log, and appends the events that Expand
// derives from each. It checks the final status of each version that has events, and the warning
// for the last request. Spaces separate requests, and commas separate the statements of one
// request.
//
// A statement is TARGET=ACTION. The target is a version number, F for the licence's file, or X for
// a non-standard identifier. The action is a status, or one of these:
//   - affirm: declare the file valid and link it to that version
//   - issue, issue-future, archive: register an issuance that starts now, starts later, or is old
//   - correct, correct:STATUS: replace the deciding event with valid, or with STATUS
//   - future, late: state valid with a later start, or backdated by two requests
func TestExpand(t *testing.T) {
	for _, c := range []struct{ requests, wantStatuses, wantWarning string }{
		{requests: "3=revoked", wantStatuses: "1=superseded 2=superseded 3=revoked"},
		{requests: "1=revoked 3=valid", wantStatuses: "1=revoked 2=superseded 3=valid"},
		{
			requests:     "1=suspended 2=issue",
			wantStatuses: "1=superseded 2=valid",
			wantWarning:  statement.WarnSuspensionNotInherited,
		},
		{
			requests:     "1=revoked 2=issue",
			wantStatuses: "1=revoked 2=valid",
			wantWarning:  statement.WarnRevocationNotInherited,
		},
		{
			requests:     "1=revoked 2=issue-future",
			wantStatuses: "1=revoked 2=valid",
			wantWarning:  statement.WarnRevocationNotInherited,
		},
		{
			requests:     "1=rescinded 2=affirm",
			wantStatuses: "1=rescinded 2=valid",
			wantWarning:  statement.WarnRevocationNotInherited,
		},
		{requests: "2=archive", wantStatuses: "1=superseded 2=valid"},
		{requests: "1=revoked 2=archive", wantStatuses: "1=revoked", wantWarning: statement.WarnDoubtRemains},
		{requests: "1=suspended 3=archive", wantStatuses: "1=suspended", wantWarning: statement.WarnDoubtRemains},
		{requests: "2=valid 2=rescinded 1=correct 2=archive 2=affirm", wantStatuses: "1=valid 2=rescinded"},
		{requests: "1=suspended 2=issue-future", wantStatuses: "1=suspended"},
		{requests: "1=revoked 2=suspended 1=correct", wantStatuses: "1=superseded 2=suspended"},
		{requests: "1=revoked 2=revoked 1=correct", wantStatuses: "1=superseded 2=revoked"},
		{requests: "2=valid 1=correct", wantStatuses: "1=superseded 2=valid"},
		{requests: "2=valid 2=rescinded 1=correct", wantStatuses: "1=valid 2=rescinded"},
		{requests: "1=affirm F=revoked 2=valid F=correct", wantStatuses: "1=superseded 2=valid"},
		{requests: "2=affirm", wantStatuses: "1=superseded 2=valid"},
		{requests: "2=valid 1=revoked", wantStatuses: "1=superseded 2=valid"},
		{requests: "2=not-active", wantStatuses: "2=not-active"},
		{requests: "2=not-active 2=issue", wantStatuses: "2=not-active"},
		{requests: "2=future 2=issue", wantStatuses: "1=superseded 2=valid"},
		{requests: "2=not-active 2=cancelled", wantStatuses: "1=superseded 2=cancelled"},
		{requests: "2=not-active 2=valid", wantStatuses: "1=superseded 2=valid"},
		{requests: "2=future", wantStatuses: "2=valid"},
		{requests: "1=valid,2=valid,3=valid", wantStatuses: "1=superseded 2=superseded 3=valid"},
		{requests: "2=valid,1=revoked", wantStatuses: "1=revoked 2=valid"},
		{requests: "1=revoked 1=correct,2=valid", wantStatuses: "1=superseded 2=valid"},
		{requests: "X=revoked", wantStatuses: "", wantWarning: statement.WarnLowerVersionsRemain},

		{requests: "1=suspended 1=affirm", wantStatuses: "1=suspended"},
		{requests: "1=affirm F=revoked", wantStatuses: "1=revoked"},
		{requests: "1=affirm F=suspended F=suspended F=valid", wantStatuses: "1=valid"},
		{requests: "1=affirm F=suspended F=suspended F=late", wantStatuses: "1=suspended"},
		{requests: "1=affirm F=revoked F=correct", wantStatuses: "1=valid"},
		{requests: "1=affirm F=revoked F=correct:cancelled", wantStatuses: "1=cancelled"},
		{requests: "1=affirm F=revoked F=correct:suspended", wantStatuses: "1=suspended"},
		{requests: "1=affirm F=cancelled F=correct:superseded", wantStatuses: "1=valid"},
		{requests: "1=affirm 1=suspended F=cancelled F=correct:superseded", wantStatuses: "1=suspended"},
		{requests: "1=affirm 1=revoked F=revoked F=correct:superseded", wantStatuses: "1=revoked"},
		{requests: "1=affirm F=superseded F=correct:revoked", wantStatuses: "1=revoked"},
		{
			requests:     "1=affirm F=suspended 1=valid",
			wantStatuses: "1=valid",
			wantWarning:  statement.WarnFileKeepsStatus,
		},
		{
			requests:     "1=affirm 1=suspended F=suspended F=valid",
			wantStatuses: "1=suspended",
			wantWarning:  statement.WarnLicenceKeepsStatus,
		},
		{
			requests:     "1=affirm 1=revoked F=revoked F=correct",
			wantStatuses: "1=revoked",
			wantWarning:  statement.WarnLicenceKeepsStatus,
		},
		{requests: "1=suspended 1=affirm F=revoked", wantStatuses: "1=revoked"},
		{requests: "1=affirm 2=valid F=revoked", wantStatuses: "1=superseded 2=valid"},
		{requests: "1=affirm F=superseded F=revoked", wantStatuses: "1=valid"},
		{requests: "1=affirm 1=revoked 2=affirm", wantStatuses: "1=revoked", wantWarning: "refused"},
	} {
		t.Run(c.requests, func(t *testing.T) {
			got, warnings := applyRequests(t, c.requests)
			if got != c.wantStatuses {
				t.Errorf("statuses = %q, want %q", got, c.wantStatuses)
			}

			if strings.Join(warnings, "\n") != c.wantWarning {
				t.Errorf("warnings = %q, want %q", warnings, c.wantWarning)
			}
		})
	}
}

// A pin is the placeholder event that a licence gets before a file is linked to it. Logging one
// after a suspension leaves the licence suspended.
func TestPinLiftsNothing(t *testing.T) {
	suspension := statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusSuspended, Effective: start}
	got := statuslog.Fold([]statuslog.Entry{
		{Event: suspension},
		{Event: *statement.PinEvent(trust.Subject{}, statuslog.State{})},
	}, start).Status
	if got != suspension.Status {
		t.Errorf("the status after a pin = %s, want suspended", got)
	}
}

// A statement about version 999 of a licence implies events for all lower versions. Five such
// statements are refused before the log, which is nil here, is read.
func TestTooManyVersions(t *testing.T) {
	all := slices.Repeat([]statement.Statement{{Identifier: versionID(999)}}, 5)
	if _, _, err := statement.Expand(all, nil, start); !errors.Is(err, statement.ErrTooManyEvents) {
		t.Errorf("Expand(five times version 999) = %v, want ErrTooManyEvents before any lookup", err)
	}
}

func TestImpliedEventsMustFitIntoTheBatch(t *testing.T) {
	wantByCount := map[int]error{statuslog.MaxEvents - 1: nil, statuslog.MaxEvents: statement.ErrTooManyEvents}
	for stated, want := range wantByCount {
		t.Run(fmt.Sprintf("%d statements", stated), func(t *testing.T) {
			l := new(fakeLog)
			all := make([]statement.Statement, stated)
			all[0] = l.parseStatement("2=valid", start) // supersedes version 1
			if _, _, err := statement.Expand(all, l, start); !errors.Is(err, want) {
				t.Errorf("Expand(%d statements that imply one event) = %v, want %v", stated, err, want)
			}
		})
	}
}

// A status for a version that has been superseded is refused. In TARGET=STATUS, the target is a
// version number, or F for a file that is linked to version 1.
func TestCheckCurrentVersion(t *testing.T) {
	for _, c := range []struct {
		history, request string
		accepted         bool
	}{
		{"2=valid", "1=revoked", false},
		{"2=valid", "1=superseded", true},
		{"2=not-active", "1=revoked", true},
		{"2=rescinded", "1=revoked", true},
		{"1=valid", "F=revoked", true},
		{"1=superseded", "F=revoked", false},
	} {
		t.Run(c.request+" after "+c.history, func(t *testing.T) {
			l := new(fakeLog)
			l.entries = []statuslog.Entry{{Event: l.parseStatement(c.history, start).Event}}
			s := l.parseStatement(c.request, start)
			if s.Kind == statuslog.KindFile {
				s.LinkedLicence = new(subjectOf("1"))
			}

			if err := statement.CheckCurrentVersion(s, l); (err == nil) != c.accepted {
				t.Errorf("CheckCurrentVersion(%s after %s) = %v, want accepted: %t",
					c.request, c.history, err, c.accepted)
			}
		})
	}
}

// A correction must refer to an event in the subject's history.
func TestCheckCorrection(t *testing.T) {
	ref := statuslog.EventRef{Position: 7}
	history := []statuslog.Entry{{Ref: ref, Event: statuslog.Event{Status: statuslog.StatusRevoked}}}
	for name, c := range map[string]struct {
		corrects *statuslog.EventRef
		history  []statuslog.Entry
		accepted bool
	}{
		"no correction": {history: history, accepted: true},
		"its event":     {corrects: &ref, history: history, accepted: true},
		"another event": {corrects: &statuslog.EventRef{Position: 7, Index: 1}, history: history},
		"no history":    {corrects: &ref},
	} {
		t.Run(name, func(t *testing.T) {
			err := statement.CheckCorrection(statuslog.Event{Corrects: c.corrects}, c.history)
			if (err == nil) != c.accepted {
				t.Errorf("CheckCorrection() = %v, want accepted: %t", err, c.accepted)
			}
		})
	}
}

func TestABackdatedSuspensionReplacesAStopMark(t *testing.T) {
	subjectKey := trusttest.Must(statuslog.ReadSubjectKey(append(make([]byte, 31), 1)))
	key := statement.LicenceKeySubject(subjectKey, issuer, "", "17")
	log := new(fakeLog)
	mark := changedTo(statuslog.StatusOther, "sync:by-person")
	mark.Subject = key
	log.appendEvents("", mark)

	suspension := statement.Statement{LinkedLicence: &key}
	suspension.Event = statuslog.Event{Kind: statuslog.KindFile, Status: statuslog.StatusSuspended, Effective: lastYear}
	events, _, err := statement.Expand([]statement.Statement{suspension}, log, start)
	if err != nil {
		t.Fatal(err)
	}

	log.appendEvents("", events[1:]...)
	if state := log.fold(statuslog.KindCredential, key); state.Status != statuslog.StatusSuspended {
		t.Errorf("the key is %s, want suspended, which its file can lift", state.Status)
	}
}
