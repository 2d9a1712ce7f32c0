//go:build integration

package connector

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const dayOne trust.Time = 1_700_000_000

// play runs a story about one licence, and returns the status in the log and the last problem. A step is STATUS@DAY for a row of the table,
// with the prefix "person:" for a statement in the console or "void:" for an event that was taken back, or "missing" or "twice".
// "corrector:" is a person who corrects the last event, backdated to the first day. "lost" loses the state directory, and
// "unseen:" marks an event of another one that was backdated to the first day.
func play(t *testing.T, story string) string {
	h, now := history{subject: someKey.subject()}, dayOne+100*trusttest.Day
	var last *row
	var problem Problem
	for i, step := range strings.Fields(story) {
		text, day := step, trust.Time(0)
		if before, after, dated := strings.Cut(step, "@"); dated {
			text = before
			trusttest.Must(fmt.Sscan(after, (*int64)(&day)))
		}
		who, word, stated := strings.Cut(text, ":")
		status, _ := statuslog.ParseStatus(cmp.Or(word, who))
		entry := statuslog.Entry{Ref: statuslog.EventRef{Position: uint64(i)}, Number: uint64(i + 1), Recorded: dayOne + day*trusttest.Day, Void: who == "void"}
		if step == "lost" {
			last = nil
			continue
		}
		if stated {
			entry.Event = statuslog.Event{Kind: statuslog.KindCredential, Subject: h.subject, Status: status, Effective: entry.Recorded}
			if who == "unseen" {
				entry.Effective, entry.SourceCode = dayOne, sourceCodePrefix
			} else if who == "corrector" {
				entry.Effective, entry.Corrects = dayOne, &h.entries[len(h.entries)-1].Ref
			}
			h.entries = append(h.entries, entry)
			continue
		}
		r := row{key: someKey, status: status, at: int64(entry.Recorded) * 1e6, missing: step == "missing"}
		if step == "twice" {
			r = merge([]row{{key: someKey, status: statuslog.StatusValid}, {key: someKey, status: statuslog.StatusRevoked}})
		} else if status == 0 {
			r.status, r.flaw = statuslog.StatusOther, UnknownStatus
		}
		r, _ = r.after(last, last, uint64(i))
		var e *statuslog.Event
		if e, problem = decide(&r, h, now); e != nil {
			entry.Event = *e
			h.entries = append(h.entries, entry)
			if retryIfLogChanged, _ := decide(&r, h, now); retryIfLogChanged != nil {
				t.Errorf("%s: step %d is sent twice", story, i)
			}
		}
		if h.state().Status == r.status && r.status != statuslog.StatusValid { // as sendPending does
			r.batch = entry.Number
		}
		last = &r
	}
	return fmt.Sprint(h.state().Status, " ", problem)
}

func TestDecide(t *testing.T) {
	var flapping string
	for day := range 31 {
		flapping += fmt.Sprintf("suspended@%d valid@%d ", 2*day-70, 2*day-69)
	}
	for story, want := range map[string]string{
		"valid@1 suspended@2 valid@3":                                   "valid -",
		"suspended@2 not-active@3":                                      "not-active -",
		"valid@1 revoked@2 valid@3":                                     "revoked final",
		"revoked@2 cancelled@3":                                         "revoked -",
		"valid@1 suspended@2 valid@1":                                   "suspended older", // a restore
		"valid@1 suspended@2 valid@1 valid@9":                           "suspended older", // and then a change of address
		"valid@1 suspended@1 valid@1":                                   "suspended older", // the suspension left the time alone
		"suspended@1 valid@1":                                           "suspended older",
		"valid@1 gibberish@1 valid@1":                                   "other older",
		"suspended@2 valid@3 suspended@2 valid@3":                       "valid -", // a slow comparison
		"valid@1 suspended@2 valid@1 missing valid@9":                   "suspended older",
		"valid@1 suspended@2 valid@1 twice valid@9":                     "suspended older",
		"valid@1 suspended@2 valid@1 suspended@4 valid@5":               "valid -",
		"valid@1 suspended@2 suspended@5 valid@5":                       "suspended older", // a change of address, and then a reinstatement without a time
		"valid@1 suspended@2 suspended@5 valid@6":                       "valid -",
		"unseen:suspended@5 valid@3":                                    "suspended older",
		"unseen:suspended@5 valid@5":                                    "suspended older",
		"unseen:suspended@5 valid@6":                                    "valid -",
		"unseen:suspended@5 suspended@2 valid@3":                        "valid -",         // the event was sent late
		"suspended@0 unseen:valid@2 unseen:suspended@5 valid@2":         "suspended older", // the state directory is older than the backup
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
		flapping + "suspended@2 revoked@3":                              "revoked -",
		flapping + "person:other@2 person:valid@3 suspended@4":          "other history-full",
	} {
		if got := play(t, story); got != want {
			t.Errorf("%s: got %s, want %s", strings.TrimPrefix(story, flapping), got, want)
		}
	}
}

// An old list of changes that is sent again must not lift a later suspension, even if that is backdated to before the list.
func TestOldListOfChanges(t *testing.T) {
	suspension := statuslog.Entry{Recorded: dayOne + 20, Event: statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusSuspended, Effective: dayOne}}
	for written, want := range map[trust.Time]Problem{dayOne + 10: Older, dayOne + 30: 0} {
		h := history{subject: someKey.subject(), entries: []statuslog.Entry{suspension}}
		if e, got := decideChange(&row{key: someKey, status: statuslog.StatusValid}, &h, written, dayOne+40); got != want || (e == nil) != (want != 0) {
			t.Errorf("a list from %s gives %v and the problem %s, want %s", written, e, got, want)
		}
	}
}

const licenceType = "11100000MB03271699001"

var own, neighbour, stranger = trusttest.AuthorityCode("310000", 1), trusttest.AuthorityCode("310000", 2), trusttest.AuthorityCode("310000", 3)

func licenceOf(issuer string) string {
	return trusttest.Must(identifier.NewLicence(licenceType, issuer, "1", 1)).Text()
}

func testParser(keys ...byte) *parser {
	a := &authority{province: "310000", listed: map[string]bool{own: true, neighbour: true}}
	for _, k := range keys {
		a.keys = append(a.keys, trusttest.Must(statuslog.ReadSubjectKey(append(make([]byte, 31), k))))
	}
	a.Authority = own
	return &parser{
		authority: a, words: map[string]statuslog.Status{"暂停": statuslog.StatusSuspended}, zone: trust.China, now: time.Unix(int64(dayOne), 0),
		codes: map[string]bool{}, unmapped: map[string]bool{},
	}
}

func TestParse(t *testing.T) {
	type fields = map[source.Column]string
	for _, c := range []struct {
		with fields
		want string
	}{
		{nil, "revoked -"},
		{fields{source.Status: "正常"}, "valid -"},
		{fields{source.Status: "01"}, "other unknown-status"}, // there is a mapping
		{fields{source.Status: ""}, "other unknown-status"},
		{fields{source.Identifier: "沪字第1号"}, "revoked no-licence"},
		{fields{source.Identifier: "", source.Handle: "12"}, "revoked no-licence"},
		{fields{source.Identifier: "A 1"}, "revoked no-licence"},
		{fields{source.Identifier: "A 1", source.Status: "正常"}, "valid no-licence"},
		{fields{source.Identifier: "", source.Handle: "００0102030405060708090a0b0c0d0e0f\u200b"}, "revoked -"},
		{fields{source.Identifier: "A-1"}, "revoked odd-identifier"},
		{fields{source.Identifier: "verbatim:A-1"}, "revoked -"},
		{fields{source.Identifier: licenceOf(neighbour)}, "revoked other-authority"},
		{fields{source.Identifier: licenceOf(stranger)}, "revoked odd-identifier"},
		{fields{source.Effective: "soon"}, "revoked bad-time"},
		{fields{source.Effective: "1900-01-01"}, "revoked -"},
		{fields{source.Effective: "2099-01-01T00:00:00Z"}, "other future"},
		{fields{source.Changed: "2099-01-01T00:00:00Z"}, "revoked bad-time"},
		{fields{source.Reason: "a\nb"}, "revoked bad-reason"},
		{fields{source.Corrects: "x"}, "other malformed"},
	} {
		var in source.Row
		in.Fields[source.Identifier], in.Fields[source.Status] = licenceOf(own), "吊销"
		for column, text := range c.with {
			in.Fields[column] = text
		}
		r, err := parseRow(testParser(1), &in)
		if got := fmt.Sprint(r.status, " ", r.flaw); err != nil || got != c.want {
			t.Errorf("parse(%v) = %s, %v, want %s", c.with, got, err, c.want)
		}
	}
}

func TestComparisonsFollowTheInterval(t *testing.T) {
	var log strings.Builder
	c := trusttest.Must(Open(Config{Dir: t.TempDir(), Log: slog.New(slog.NewTextHandler(&log, nil))}))
	defer c.Close()
	c.authority = &authority{}
	c.authority.Interval = 60
	for i, took := range []time.Duration{10 * time.Second, 20 * time.Second} {
		if err := c.useComparison(t.Context(), &reading{rows: &sorter{}, count: 1, took: took}); err != nil {
			t.Fatal(err)
		}
		if rest := c.betweenComparisons(); rest != 15*time.Second || strings.Count(log.String(), "too large") != i {
			t.Errorf("after a comparison of %s the rest is %s, want 15s and %d warnings in %q", took, rest, i, &log)
		}
	}
}

// TestSeveralKeys follows the three rules of docs/formats/writers.md.
func TestSeveralKeys(t *testing.T) {
	s, id := trusttest.Must(openStore(t.TempDir())), licenceOf(own)
	defer s.db.Close()
	subject := func(p *parser) trust.Subject {
		r, v := row{name: id}, s.view()
		defer v.close()
		r.key = keyOf(statuslog.KindCredential, p.identify(&r))
		return v.history(&r).subject
	}
	files, codes := testParser(3, 2, 1), testParser(3, 2, 1)
	codes.anchors = []list.Anchor{{Roles: []list.Role{list.RoleIssuer}, CredentialTypes: []string{licenceType}, Formats: []string{"HT1"}}}
	if subject(files) != files.keys[0].Subject(id) || subject(codes) != codes.keys[2].Subject(id) {
		t.Error("a first event must use the current key, or the oldest if the type has codes")
	}
	w, used := s.change(), files.keys[1].Subject(id)
	if err := cmp.Or(w.putEntry(&statuslog.Entry{Event: statuslog.Event{Kind: statuslog.KindCredential, Subject: used}}), w.commit(false)); err != nil {
		t.Fatal(err)
	}
	if subject(files) != used || subject(codes) != used {
		t.Error("a later event must use the key of the earlier ones")
	}
}

func TestSorter(t *testing.T) {
	s, want := &sorter{dir: t.TempDir()}, map[key][]row{}
	defer s.close()
	for i := range 3000 {
		r := row{key: keyOf(1, trust.Subject(sm3.Sum(fmt.Append(nil, rand.N(1000))))), name: strings.Repeat("n", i%500), at: int64(i), afterAdverse: i%2 == 0}
		r.key[0] %= 4 // so that buffers fill
		r.subjects = []trust.Subject{r.key.subject()}
		if want[r.key] = append(want[r.key], r); s.add(&r) != nil {
			t.Fatal("add fails")
		}
	}
	var last key
	for group, err := range s.groups(t.Context()) {
		if err != nil || !last.less(group[0].key) || !reflect.DeepEqual(group, want[group[0].key]) {
			t.Fatalf("a group is out of order or differs from what was added (%v)", err)
		}
		last = group[0].key
		delete(want, last)
	}
	if len(want) > 0 || s.file == nil {
		t.Errorf("%d keys are lost, and the file is %v", len(want), s.file)
	}
}

func parseRow(p *parser, in *source.Row) (row, error) { return p.parse(in, p.name) }

func TestLocalNames(t *testing.T) {
	const kind = "11990000000000001G001"
	p, r := testParser(1), row{name: identifier.LocalName(kind, neighbour, "1")}
	if subject := p.identify(&r); !subject.IsZero() || r.flaw != OtherAuthority {
		t.Errorf("another authority's local name has the flaw %s, want other-authority and no subject", r.flaw)
	}
	var log strings.Builder
	rows := "identifier,status\n" + identifier.LocalName(kind, own, "1") + ",revoked\n"
	c := trusttest.Must(Open(Config{Dir: t.TempDir(), Source: source.File{Content: strings.NewReader(rows)}, Log: slog.New(slog.NewTextHandler(&log, nil))}))
	defer c.Close()
	for range 2 {
		trusttest.Must(c.read(t.Context(), p.authority, time.Time{}, true)).rows.close()
	}
	if strings.Count(log.String(), "local name") != 1 {
		t.Errorf("the log = %q, want one warning of local names", &log)
	}
}

func TestVoidLinksAreSettled(t *testing.T) {
	s := trusttest.Must(openStore(t.TempDir()))
	defer s.db.Close()
	file, licence, other := trust.Subject{1}, trust.Subject{2}, trust.Subject{3}
	w := s.change()
	for i, link := range []*trust.Subject{&licence, &other} {
		trusttest.Must(0, w.putEntry(&statuslog.Entry{Ref: statuslog.EventRef{Position: uint64(i)}, Recorded: dayOne, Void: i == 1, Event: statuslog.Event{
			Kind: statuslog.KindAffirmation, Subject: file, Status: statuslog.StatusValid, Effective: dayOne, Licence: link,
		}}))
	}
	trusttest.Must(0, w.commit(false))
	v := s.view()
	defer v.close()
	r := row{key: someKey, subjects: []trust.Subject{file}, affirms: true, status: statuslog.StatusValid}
	if e, problem := v.affirmation(&r, dayOne+1); e != nil || problem != InDoubt {
		t.Errorf("affirmation() without a licence = %+v, %d; want only the problem InDoubt", e, problem)
	}
	r.other = []trust.Subject{licence}
	if e, _ := v.affirmation(&r, dayOne+1); e == nil || e.Licence == nil || *e.Licence != licence {
		t.Errorf("affirmation() = %+v, want the link again", e)
	}
	linked := statuslog.State{Entry: &statuslog.Entry{}, Licence: &other, VoidLink: &statuslog.Entry{}}
	if e := statement.Pin(licence, linked, &other); e == nil {
		t.Error("Pin() = nil, want the link to the local name again")
	}
}

func TestVoidEndsAreSettled(t *testing.T) {
	s := trusttest.Must(openStore(t.TempDir()))
	defer s.db.Close()
	v := s.view()
	defer v.close()
	end, now := dayOne+trusttest.Day, dayOne+100*trusttest.Day
	for name, test := range map[string]struct {
		source  string // of the void end
		row     row
		want    statuslog.Status
		problem Problem
	}{
		"the table has the end":   {sourceCodePrefix, row{expires: end}, statuslog.StatusExpired, 0},
		"the table has a renewal": {sourceCodePrefix, row{expires: now + 400*trusttest.Day}, statuslog.StatusValid, 0},
		"the table has no end":    {sourceCodePrefix, row{}, statuslog.StatusValid, 0},
		"a person's end":          {"", row{expires: now + 400*trusttest.Day}, statuslog.StatusInDoubt, InDoubt},
		"and the row's is due":    {"", row{expires: now + 3600}, statuslog.StatusInDoubt, InDoubt},
		"a list repeats it":       {"", row{stated: true, bySubject: true, effective: end - 1, expires: end}, statuslog.StatusExpired, 0},
		"a list disowns it":       {"", row{stated: true, bySubject: true, effective: now, expires: statuslog.NoEnd}, statuslog.StatusValid, 0},
	} {
		h := history{subject: someKey.subject(), entries: []statuslog.Entry{{Recorded: dayOne, Void: true, Event: statuslog.Event{
			Kind: statuslog.KindCredential, Subject: someKey.subject(), Status: statuslog.StatusValid, Effective: dayOne, Expires: end, SourceCode: test.source,
		}}}}
		r := test.row
		r.key, r.status = someKey, statuslog.StatusValid
		var problem Problem
		for pass := range 2 {
			var e *statuslog.Event
			if r.stated {
				e, problem = decideChange(&r, &h, now, now)
			} else if e, problem = v.supplement(&r, h, nil, 0, now); e != nil {
				h.entries = append(h.entries, statuslog.Entry{Ref: statuslog.EventRef{Position: 1}, Recorded: now, Event: *e})
			}
			if pass == 1 && e != nil {
				t.Errorf("%s: the second pass sends %+v", name, e)
			}
		}
		if got := h.state().At(now).Status; got != test.want || problem != test.problem {
			t.Errorf("%s: %s with the problem %d, want %s with %d", name, got, problem, test.want, test.problem)
		}
	}
}

// An unchanged table does not undo what a person stated, whether that counts or is void.
func TestVoidEventsOfPersonsStay(t *testing.T) {
	type E = statuslog.Entry
	file, licence, revoked := trust.Subject{1}, trust.Subject{2}, trust.Subject{3}
	event := func(kind statuslog.Kind, subject trust.Subject, source string, end trust.Time, link *trust.Subject) E {
		return E{Void: source == "", Event: statuslog.Event{
			Kind: kind, Subject: subject, Status: statuslog.StatusValid, Effective: dayOne, Expires: end, Licence: link, SourceCode: source,
		}}
	}
	affirm := func(source string, end trust.Time, link *trust.Subject) E {
		return event(statuslog.KindAffirmation, file, source, end, link)
	}
	pin := func(source string, link *trust.Subject) E {
		return event(statuslog.KindCredential, file, source, 0, link)
	}
	revocation := E{Event: statuslog.Event{Kind: statuslog.KindCredential, Subject: revoked, Status: statuslog.StatusRevoked, Effective: dayOne}}
	for name, entries := range map[string][]E{
		"the only affirmation has an end": {affirm("", dayOne+1, nil)},
		"an end with the row's link":      {affirm(sourceCodePrefix, 0, &licence), affirm("", dayOne+1, &licence)},
		"a link to a revoked licence":     {affirm(sourceCodePrefix, 0, &licence), affirm("", 0, &revoked)},
		"a link to a revoked local name":  {pin(sourceCodePrefix, &licence), pin("", &revoked)},
	} {
		t.Run(name, func(t *testing.T) {
			s := trusttest.Must(openStore(t.TempDir()))
			defer s.db.Close()
			w := s.change()
			for i, e := range append(entries, revocation) {
				e.Ref.Position, e.Recorded = uint64(i), dayOne
				trusttest.Must(0, w.putEntry(&e))
			}
			trusttest.Must(0, w.commit(false))
			v := s.view()
			defer v.close()
			r := row{key: someKey, subjects: []trust.Subject{file}, other: []trust.Subject{licence}, affirms: true, pins: true, status: statuslog.StatusValid}
			if entries[0].Kind == statuslog.KindCredential {
				if e := v.pin(&r, v.historyOf(statuslog.KindCredential, file)); e != nil {
					t.Errorf("pin() = %+v, want nil", e)
				}
			} else if e, problem := v.affirmation(&r, dayOne+trusttest.Day); e != nil || problem != InDoubt {
				t.Errorf("affirmation() = %+v, %d; want only the problem InDoubt", e, problem)
			}
		})
	}
}

func TestALinkLeavesAPersonsVoidEnd(t *testing.T) {
	file, licence := trust.Subject{1}, trust.Subject{2}
	day := func(n trust.Time) trust.Time { return dayOne + n*trusttest.Day }
	for name, effective := range map[string]trust.Time{
		"later": day(21), "in the same second": day(20), "in a gap": day(10), "before all": day(0), "at the earliest time": statuslog.FirstEffective,
	} {
		t.Run(name, func(t *testing.T) {
			s := trusttest.Must(openStore(t.TempDir()))
			defer s.db.Close()
			var position uint64
			add := func(e statuslog.Event, void bool) {
				w := s.change()
				e.Kind, e.Subject, e.Status = statuslog.KindAffirmation, file, statuslog.StatusValid
				trusttest.Must(0, w.putEntry(&statuslog.Entry{Ref: statuslog.EventRef{Position: position}, Recorded: day(21), Void: void, Event: e}))
				trusttest.Must(0, w.commit(false))
				position++
			}
			add(statuslog.Event{Effective: day(1), Expires: day(5), SourceCode: sourceCodePrefix}, false)
			add(statuslog.Event{Effective: day(20), Expires: day(200), SourceCode: sourceCodePrefix}, false)
			add(statuslog.Event{Effective: effective, Expires: day(100)}, true)
			r := row{key: someKey, subjects: []trust.Subject{file}, other: []trust.Subject{licence}, affirms: true, status: statuslog.StatusValid, expires: day(400)}
			for pass := range 2 {
				v := s.view()
				e, problem := v.affirmation(&r, day(22))
				h := v.historyOf(statuslog.KindAffirmation, file)
				v.close()
				if problem != InDoubt || (e != nil) != (pass == 0) {
					t.Fatalf("pass %d: affirmation() = %+v, %d; want one event, and always the problem InDoubt", pass, e, problem)
				}
				for _, at := range []trust.Time{day(0) + 1, day(15)} {
					if statuslog.Fold(h.entries, at).At(at).Status == statuslog.StatusValid {
						t.Errorf("pass %d: valid at %s, when no affirmation counted", pass, at)
					}
				}
				if e != nil {
					add(*e, false)
				} else if got := h.state().At(day(101)); got.Licence == nil || *got.Licence != licence || got.Expires != day(200) || got.Status != statuslog.StatusInDoubt {
					t.Errorf("state = %+v, want the link, the end that counted, and the doubt", got)
				}
			}
		})
	}
}

// A correction may take effect before the event that it reverses. That event must not count for the connector either.
func TestACorrectedEventDoesNotCount(t *testing.T) {
	s := trusttest.Must(openStore(t.TempDir()))
	defer s.db.Close()
	v := s.view()
	defer v.close()
	day := func(n trust.Time) trust.Time { return dayOne + n*trusttest.Day }
	var h history
	add := func(e statuslog.Event, void bool) {
		e.Kind, e.Subject, e.Status = statuslog.KindCredential, h.subject, statuslog.StatusValid
		h.entries = append(h.entries, statuslog.Entry{Ref: statuslog.EventRef{Position: uint64(len(h.entries))}, Recorded: day(21), Void: void, Event: e})
	}
	for name, c := range map[string]struct {
		voidEnd               bool
		corrected, table, now trust.Time
	}{
		"the person's end stays":                     {false, 100, 400, 101},
		"the table's end follows a settled void one": {true, 300, 200, 201},
	} {
		h = history{subject: someKey.subject()}
		add(statuslog.Event{Effective: day(20), Expires: day(400), SourceCode: sourceCodePrefix}, false)
		if c.voidEnd {
			add(statuslog.Event{Effective: day(10), Expires: day(100)}, true)
		}
		add(statuslog.Event{Effective: day(15), Expires: day(c.corrected), Corrects: &statuslog.EventRef{}}, false)
		if e, _ := v.supplement(&row{key: someKey, status: statuslog.StatusValid, expires: day(c.table)}, h, nil, 0, day(c.now)); e != nil {
			add(*e, false)
		}
		if got := h.state().At(day(c.now)).Status; got != statuslog.StatusExpired {
			t.Errorf("%s: status = %s, want expired", name, got)
		}
	}

	h = history{subject: someKey.subject()}
	add(statuslog.Event{Effective: day(1), Licence: &trust.Subject{1}}, true)
	add(statuslog.Event{Effective: day(2), Licence: &trust.Subject{2}}, false)
	add(statuslog.Event{Effective: day(3), Corrects: &statuslog.EventRef{Position: 1}}, false)
	if !h.hasVoidLink(func(trust.Subject) bool { return true }) || h.state().VoidLink == nil {
		t.Error("a corrected link has replaced a void one")
	}
}

func TestARenewalLeavesAPersonsVoidEnd(t *testing.T) {
	s := trusttest.Must(openStore(t.TempDir()))
	defer s.db.Close()
	v := s.view()
	defer v.close()
	day := func(n trust.Time) trust.Time { return dayOne + n*trusttest.Day }
	h := history{subject: someKey.subject()}
	add := func(e statuslog.Event, void bool) {
		e.Kind, e.Subject, e.Status = statuslog.KindCredential, h.subject, statuslog.StatusValid
		h.entries = append(h.entries, statuslog.Entry{Ref: statuslog.EventRef{Position: uint64(len(h.entries))}, Recorded: dayOne, Void: void, Event: e})
	}
	add(statuslog.Event{Effective: day(0), Expires: day(100), SourceCode: sourceCodePrefix}, false)
	add(statuslog.Event{Effective: day(50), Expires: day(150)}, true)
	r := row{key: someKey, status: statuslog.StatusValid, expires: day(400)}
	for n, want := range []statuslog.Status{statuslog.StatusValid, statuslog.StatusInDoubt} {
		now := day(101 + 50*trust.Time(n))
		if e, _ := v.supplement(&r, h, nil, 0, now); e != nil {
			add(*e, false)
		}
		if got := h.state().At(now).Status; got != want || len(h.entries) != 3 {
			t.Errorf("pass %d: %s after %d events, want %s after one renewal", n, got, len(h.entries), want)
		}
	}
}

// A correction that takes effect before an older end leaves that end in force.
func TestAnEndAfterABackdatedCorrection(t *testing.T) {
	s := trusttest.Must(openStore(t.TempDir()))
	defer s.db.Close()
	v := s.view()
	defer v.close()
	day := func(n trust.Time) trust.Time { return dayOne + n*trusttest.Day }
	for name, c := range map[string]struct {
		source                    string // of the end in force
		inForce, corrected, table trust.Time
		sends                     bool
		problem                   Problem
	}{
		"the renewal is not sent again":      {sourceCodePrefix, day(100), day(100), day(400), false, ByPerson},
		"nor is the lack of an end":          {sourceCodePrefix, day(100), day(100), 0, false, 0},
		"the table agrees with the person":   {sourceCodePrefix, day(100), day(400), day(400), true, 0},
		"the table shortens the end":         {sourceCodePrefix, day(400), day(100), day(111), true, 0},
		"a person's earlier end still stays": {"", day(100), day(400), day(300), false, ByPerson},
	} {
		h := history{subject: someKey.subject()}
		for i, e := range []statuslog.Event{
			{Effective: day(90), Expires: c.inForce, SourceCode: c.source},
			{Effective: day(105), Expires: statuslog.NoEnd, SourceCode: sourceCodePrefix},
			{Effective: day(1), Expires: c.corrected, Corrects: &statuslog.EventRef{Position: 1}},
		} {
			e.Kind, e.Subject, e.Status = statuslog.KindCredential, h.subject, statuslog.StatusValid
			h.entries = append(h.entries, statuslog.Entry{Ref: statuslog.EventRef{Position: uint64(i)}, Recorded: day(110), Event: e})
		}
		e, problem := v.supplement(&row{key: someKey, status: statuslog.StatusValid, expires: c.table}, h, nil, 0, day(111))
		if (e != nil) != c.sends || problem != c.problem {
			t.Errorf("%s: supplement() = %+v, %s; want an event: %v, and %s", name, e, problem, c.sends, c.problem)
		}
	}
}
