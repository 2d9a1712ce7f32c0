package rules

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// playStory runs a story about one licence, and returns the status in the log and the last problem. A
// step is STATUS@DAY for a row of the table, with the prefix "person:" for a statement in the
// console or "void:" for an event that was taken back, or "missing" or "twice". "corrector:" is a
// person who corrects the last event, backdated to the first day. "lost" loses the state directory,
// and "unseen:" marks an event of another one that was backdated to the first day.
func playStory(t *testing.T, story string) string {
	v := &View{Reader: memoryLog{}}
	h := history{subject: placeholderKey.Subject()}
	now := dayOne + 100*trusttest.Day
	var last *Row
	var problem Problem
	for i, step := range strings.Fields(story) {
		text := step
		day := trust.Time(0)
		if before, after, dated := strings.Cut(step, "@"); dated {
			text = before
			trusttest.Must(fmt.Sscan(after, (*int64)(&day)))
		}

		who, word, stated := strings.Cut(text, ":")
		status, _ := statuslog.ParseStatus(cmp.Or(word, who))
		entry := statuslog.Entry{
			Ref:      statuslog.EventRef{Position: uint64(i)},
			Number:   uint64(i + 1),
			Recorded: dayOne + day*trusttest.Day,
			Void:     who == "void",
		}
		if step == "lost" {
			last = nil
			continue
		}

		if stated {
			entry.Event = statuslog.Event{
				Kind:      statuslog.KindCredential,
				Subject:   h.subject,
				Status:    status,
				Effective: entry.Recorded,
			}
			if who == "unseen" {
				entry.Effective = dayOne
				entry.SourceStatusCode = connectorCodePrefix
			} else if who == "corrector" {
				entry.Effective = dayOne
				entry.Corrects = &h.entries[len(h.entries)-1].Ref
			}

			h.entries = append(h.entries, entry)
			continue
		}

		r := Row{
			Key:             placeholderKey,
			Status:          status,
			StatusChangedAt: int64(entry.Recorded) * 1e6,
			IsMissing:       step == "missing",
		}
		if step == "twice" {
			r = MergeRows([]Row{
				{Key: placeholderKey, Status: statuslog.StatusValid},
				{Key: placeholderKey, Status: statuslog.StatusRevoked},
			})
		} else if status == 0 {
			r.Status = statuslog.StatusOther
			r.Flaw = ProblemUnknownStatus
		}

		r, _ = r.InheritFrom(last, last, uint64(i))
		var e *statuslog.Event
		if e, problem = v.decideEvent(&r, h, now); e != nil {
			entry.Event = *e
			h.entries = append(h.entries, entry)
			if again, _ := v.decideEvent(&r, h, now); again != nil {
				t.Errorf("%s: step %d is sent twice", story, i)
			}
		}

		if h.foldState().Status == r.Status && r.Status != statuslog.StatusValid { // as sendPending does
			r.LastAgreedBatch = entry.Number
		}

		last = &r
	}

	return fmt.Sprint(h.foldState().Status, " ", problem)
}

// A row lifts a suspension only if it is provably newer, and never lifts a revocation. Each story lists
// what happens to one licence. The result is its status in the log and the reported problem, or "-".
//
// STATUS@DAY is a row with its change time. With a prefix it is an event in the log instead: an officer's
// ("person:"), a backdated correction ("corrector:"), a void one ("void:"), or one that the connector does
// not remember sending ("unseen:"). "missing" deletes the row, "twice" shows two contradictory rows, and
// "lost" loses the connector's state. flapping nearly fills the licence's history.
func TestDecide(t *testing.T) {
	var flapping string
	for day := range 31 {
		flapping += fmt.Sprintf("suspended@%d valid@%d ", 2*day-70, 2*day-69)
	}

	for story, want := range map[string]string{
		"valid@1 suspended@2 valid@3": "valid -",
		"suspended@2 not-active@3":    "not-active -",
		"valid@1 revoked@2 valid@3":   "revoked final",
		"revoked@2 cancelled@3":       "revoked -",
		"valid@1 suspended@2 valid@1": "suspended older", // a restore
		// and then a change of address
		"valid@1 suspended@2 valid@1 valid@9": "suspended older",
		// the suspension left the time alone
		"valid@1 suspended@1 valid@1":                     "suspended older",
		"suspended@1 valid@1":                             "suspended older",
		"valid@1 gibberish@1 valid@1":                     "valid -", // a garbled export
		"suspended@2 valid@3 suspended@2 valid@3":         "valid -", // a slow comparison
		"valid@1 suspended@2 valid@1 missing valid@9":     "suspended older",
		"valid@1 suspended@2 valid@1 twice valid@9":       "suspended older",
		"valid@1 suspended@2 valid@1 suspended@4 valid@5": "valid -",
		// a change of address, and then a reinstatement without a time
		"valid@1 suspended@2 suspended@5 valid@5": "suspended older",
		"valid@1 suspended@2 suspended@5 valid@6": "valid -",
		"unseen:suspended@5 valid@3":              "suspended older",
		"unseen:suspended@5 valid@5":              "suspended older",
		"unseen:suspended@5 valid@6":              "valid -",
		"unseen:suspended@5 suspended@2 valid@3":  "valid -", // the event was sent late
		// the state directory is older than the backup
		"suspended@0 unseen:valid@2 unseen:suspended@5 valid@2":         "suspended older",
		"valid@1 gibberish@2 lost valid@1":                              "other older",
		"valid@1 missing lost valid@1":                                  "valid -",
		"valid@1 person:suspended@2 valid@3":                            "suspended by-person",
		"person:suspended@2 valid@3":                                    "suspended by-person",
		"valid@1 person:suspended@2 gibberish@3 valid@4":                "suspended by-person",
		"valid@1 person:suspended@2 suspended@3 valid@4":                "valid -",
		"suspended@1 person:suspended@5 valid@4":                        "suspended by-person",
		"suspended@1 person:valid@5 suspended@1":                        "suspended -",
		"suspended@1 valid@2 corrector:suspended@3 valid@2":             "suspended by-person",
		"suspended@1 valid@2 corrector:suspended@3 suspended@4 valid@5": "valid -",
		"valid@1 gibberish@2":                                           "other unknown-status",
		"valid@1 gibberish@2 valid@2":                                   "valid -", // the word was mapped
		"valid@1 gibberish@2 suspended@2":                               "suspended -",
		"valid@1 gibberish@2 valid@1":                                   "other older",
		"valid@1 twice":                                                 "other twice",
		"twice valid@1":                                                 "valid -",
		"valid@1 missing":                                               "other missing",
		"valid@1 missing valid@1":                                       "valid -",
		"suspended@1 missing":                                           "suspended missing",
		"revoked@1 missing":                                             "revoked -",
		"void:revoked@1 valid@2":                                        "in-doubt in-doubt",
		"void:revoked@1 revoked@1":                                      "revoked -",
		flapping + "suspended@2 valid@3":                                "suspended history-full",
		flapping + "person:valid@1 suspended@2":                         "suspended -", // the last place
		flapping + "suspended@2 revoked@3":                              "revoked -",
		flapping + "person:other@2 person:valid@3 suspended@4":          "other history-full",
	} {
		t.Run(strings.Replace(story, flapping, "flapping ", 1), func(t *testing.T) {
			if got := playStory(t, story); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

func TestRowLiftsASuspensionOnlyInItsTime(t *testing.T) {
	suspension := &statuslog.Entry{
		Recorded: onDay(5),
		Event: statuslog.Event{
			Status:           statuslog.StatusSuspended,
			Effective:        onDay(5),
			SourceStatusCode: connectorCodePrefix,
		},
	}
	for _, test := range []struct {
		name               string
		changed, effective trust.Time
		want               Problem
	}{
		{name: "changed after the suspension", changed: onDay(6)},
		{name: "changed before it", changed: onDay(4), want: ProblemOlder},
		{name: "effective by now", changed: onDay(6), effective: onDay(9)},
		{name: "effective tomorrow", changed: onDay(6), effective: onDay(11), want: ProblemNotYet},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := Row{
				Status:          statuslog.StatusValid,
				StatusChangedAt: int64(test.changed) * 1e6,
				EffectiveAt:     test.effective,
			}
			if got := replacementProblem(&r, suspension, onDay(10)); got != test.want {
				t.Errorf("replacementProblem(a row %s) = %s, want %s", test.name, got, test.want)
			}
		})
	}
}

func TestPredatesPolledStatus(t *testing.T) {
	const passBeforeRead = 5

	valid := Row{Status: statuslog.StatusValid, StatusChangedAt: 100}
	polled := Row{Status: statuslog.StatusSuspended, StatusChangedAt: 200, FirstSeenPass: passBeforeRead + 1}
	for name, test := range map[string]struct {
		row  Row
		prev *Row
		want bool
	}{
		"a poll has found a suspension": {valid, &polled, true},
		"the row is new":                {valid, nil, false},
		"the database was restored": {
			valid,
			&Row{Status: statuslog.StatusSuspended, StatusChangedAt: 200, FirstSeenPass: passBeforeRead},
			false,
		},
		"a poll has found a valid row": {
			valid,
			&Row{Status: statuslog.StatusValid, StatusChangedAt: 200, FirstSeenPass: passBeforeRead + 1},
			false,
		},
		"the comparison has the later row": {Row{Status: statuslog.StatusValid, StatusChangedAt: 300}, &polled, false},
		"the comparison finds a revocation": {
			Row{Status: statuslog.StatusRevoked, StatusChangedAt: 100},
			&polled,
			false,
		},
		"the comparison finds a contradiction": {
			Row{Status: statuslog.StatusValid, StatusChangedAt: 100, Flaw: ProblemTwice},
			&polled,
			false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := test.row.PredatesPolledStatus(test.prev, passBeforeRead); got != test.want {
				t.Errorf("PredatesPolledStatus() = %t, want %t", got, test.want)
			}
		})
	}
}

// A row from an incremental read replaces the stored row only if the read cannot have missed a stricter one.
func TestPartial(t *testing.T) {
	valid := Row{Key: placeholderKey, Status: statuslog.StatusValid, SpellingChecksum: 1}
	respelled := Row{Key: placeholderKey, Status: statuslog.StatusValid, SpellingChecksum: 2}
	suspended := Row{Key: placeholderKey, Status: statuslog.StatusSuspended, SpellingChecksum: 1}
	lower := Row{
		Key:                    placeholderKey,
		Status:                 statuslog.StatusSuperseded,
		ImpliedByHigherVersion: true,
		SpellingChecksum:       1,
	}
	for name, c := range map[string]struct {
		last, read Row
		want       bool
	}{
		"a missing row returns":           {Row{IsMissing: true}, valid, true},
		"the same spelling lifts":         {suspended, valid, true},
		"another spelling lifts":          {suspended, respelled, false},
		"another spelling suspends":       {respelled, suspended, true},
		"another spelling stays valid":    {valid, respelled, true},
		"after a contradiction":           {Row{Flaw: ProblemTwice, SpellingChecksum: 1}, valid, false},
		"without the higher version":      {lower, valid, false},
		"a valid version is superseded":   {valid, lower, true},
		"a revoked version is superseded": {Row{Status: statuslog.StatusRevoked}, lower, false},
		"more rows without a licence":     {Row{SpellingChecksum: 1}, Row{SpellingChecksum: 2}, true},
		"fewer rows without a licence":    {Row{SpellingChecksum: 2}, Row{SpellingChecksum: 1}, false},
	} {
		t.Run(name, func(t *testing.T) {
			if got := c.read.PrepareIncremental(&c.last); got != c.want {
				t.Errorf("prepareIncremental() = %v, want %v", got, c.want)
			}
		})
	}
}
