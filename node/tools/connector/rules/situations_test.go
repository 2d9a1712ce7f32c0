package rules

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestSituations checks the rules against the situations in testdata, whose README explains the notation.
func TestSituations(t *testing.T) {
	paths := trusttest.Must(filepath.Glob("testdata/*.txt"))
	if len(paths) == 0 {
		t.Fatal("testdata has no situations")
	}

	for _, path := range paths {
		text := strings.ReplaceAll(string(trusttest.Must(os.ReadFile(path))), "\r\n", "\n")
		for paragraph := range strings.SplitSeq(text, "\n\n") {
			if strings.HasPrefix(paragraph, "#") {
				continue
			}

			name, body, _ := strings.Cut(paragraph, "\n")
			t.Run(name, func(t *testing.T) { assertSituation(t, body) })
		}
	}
}

func assertSituation(t *testing.T, body string) {
	facts, expectations, hasExpectations := strings.Cut(body, "=>")
	if !hasExpectations {
		t.Fatal("the situation expects nothing")
	}

	want := map[string]string{"send": "nothing", "report": "-"}
	for expectation := range strings.SplitSeq(expectations, ";") {
		topic, value, _ := strings.Cut(strings.TrimSpace(expectation), " ")
		want[topic] = value
	}

	got := parseSituation(facts).run(t)
	if !strings.Contains(want["send"], "from=") {
		got["send"] = effectiveTimePattern.ReplaceAllString(got["send"], "")
	}

	for topic := range want {
		if got[topic] != want[topic] {
			t.Errorf("%s = %q, want %q", topic, got[topic], want[topic])
		}
	}
}

// A situation is an authority's log, what its connector has stored, and what the connector reads today.
// It is also the Reader of its view.
type situation struct {
	memoryLog
	view                *View
	reconciled, pending map[RowKey]*Row

	rows      []Row  // today's rows about one licence
	isPoll    bool   // the rows come from an incremental read
	orphanKey RowKey // a subject in the log that has no row; used if rows is empty
}

func (s *situation) Reconciled(k RowKey) *Row { return s.reconciled[k] }
func (s *situation) Pending(k RowKey) *Row    { return s.pending[k] }

const (
	earlierPass = 1
	todaysPass  = 2
)

func (s *situation) storedRow(k RowKey) *Row { return cmp.Or(s.pending[k], s.reconciled[k]) }

// run calls the rules in the order in which the connector does, and returns the results by topic.
func (s *situation) run(t *testing.T) map[string]string {
	results := map[string]string{"send": "nothing", "report": "-"}
	if s.rows == nil {
		orphan, isOwn := s.view.OrphanRow(s.orphanKey, today)
		results["orphan"] = formatBool(orphan != nil)
		results["own"] = formatBool(isOwn)
		if orphan != nil {
			s.decide(orphan, results)
		}

		return results
	}

	r := MergeRows(slices.Clone(s.rows))
	slices.Reverse(s.rows)
	if reversed := MergeRows(slices.Clone(s.rows)); !reflect.DeepEqual(r, reversed) {
		t.Errorf("MergeRows() = %+v, but %+v in the reverse order", r, reversed)
	}

	prev := s.storedRow(r.Key)
	if s.isPoll && !r.PrepareIncremental(prev) {
		results["change"] = "deferred"
		return results
	}

	r, changed := r.InheritFrom(prev, s.reconciled[r.Key], todaysPass)
	switch {
	case !changed:
		results["change"] = "none"
	case r.FirstSeenPass == todaysPass:
		results["change"] = "new"
	default:
		results["change"] = "details"
	}

	if prev == nil || prev.IsOrphan {
		s.view.InheritFromLog(&r)
	}

	s.view.KeepUntilLoggedExpiry(&r, today)
	results["orphan"] = formatBool(s.view.WouldLeaveOrphan(&r, today))
	s.decide(&r, results)
	return results
}

func (s *situation) decide(r *Row, results map[string]string) {
	d := Decide(r, s.view, today)
	results["send"] = formatEvents(d.Events)
	results["report"] = d.Problem.String()
	results["effect"] = formatEffect(d.Effect)
	results["agreed"] = formatBool(d.AgreesOnAdverse(r))
	results["stops"] = formatBool(d.StopsLicence)
	results["misnamed"] = formatBool(r.MayBeMisnamed())
	results["forget"] = formatBool(r.IsObsolete(today))
	results["paper"] = formatBool(r.HasEmptyName)
	results["relink"] = formatBool(s.view.RelinkIdentifier(r) != "")
	results["undone"] = formatBool(s.view.IsSupersessionUndone(r, new(s.newRow("v2"))))
	results["stops-other"] = formatBool(s.view.Stops(r))
	results["waits"] = formatBool(s.view.MayWait(r, &d, today))
	results["restricts"] = effectiveTimePattern.ReplaceAllString(formatEvents(s.view.Restrictions(r, &d, today)), "")
	results["mark"] = "none"
	if mark := d.NewHoldMark(r, today); mark != nil {
		results["mark"] = "from=" + formatDay(mark.Effective)
	}
}

func formatBool(b bool) string {
	if b {
		return "yes"
	}

	return "no"
}

func formatEffect(e Effect) string {
	var words []string
	if e.IsAdverse {
		words = append(words, "adverse")
	}

	if e.LiftsStatus {
		words = append(words, "lift")
	}

	if e.IsRepair {
		words = append(words, "repair")
	}

	if e.NeedsConfirmation {
		words = append(words, "confirm")
	}

	return cmp.Or(strings.Join(words, " "), "none")
}

func formatEvents(events []statuslog.Event) string {
	var texts []string
	for _, e := range events {
		status := e.Status.String()
		if e.Kind == statuslog.KindAffirmation {
			status = "affirmed"
		}

		text := fmt.Sprintf("%s %s from=%s", nameOf(e.Subject), status, formatDay(e.Effective))
		if !e.Expires.IsZero() {
			text += " expires=" + formatDay(e.Expires)
		}

		if e.Licence != nil {
			text += " link=" + nameOf(*e.Licence)
		}

		if e.Corrects != nil {
			text += fmt.Sprint(" corrects=", e.Corrects.Position)
		}

		if e.SourceStatusCode != connectorCodePrefix {
			text += " by=" + cmp.Or(e.SourceStatusCode, "officer")
		}

		texts = append(texts, text)
	}

	return cmp.Or(strings.Join(texts, ", "), "nothing")
}
