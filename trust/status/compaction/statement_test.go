package compaction_test

import (
	"bytes"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

var issued = must(trust.ParseTime("2026-11-22T08:00:00Z"))

func entry() *national.Province {
	e := &national.Province{Code: "310000", Session: 2, ListThreshold: 2}
	listed := keys()
	for _, k := range listed[:2] {
		e.ListKeys = append(e.ListKeys, must(national.NewKey(k, national.RoleList, "310000")))
	}
	return e
}

func first() *compaction.Statement {
	return &compaction.Statement{
		Version: 1, Province: "310000", Session: 2, Issued: issued, Retention: 100 * 86400, HistoryFrom: issued - 100*86400,
		Old:     national.LogState{Generation: 3, Size: 10, Root: trust.Digest{1}},
		New:     national.LogState{Generation: 4, Size: 6, Root: trust.Digest{2}},
		Dropped: []compaction.Range{{From: 0, Until: 1}, {From: 5, Until: 8}},
	}
}

func TestStatementsThatAreRefused(t *testing.T) {
	for _, test := range []struct {
		name   string
		want   trust.RefusalCode
		change func(*compaction.Statement)
	}{
		{"as it is", "", func(*compaction.Statement) {}},
		{"version", trust.Malformed, func(s *compaction.Statement) { s.Version = 2 }},
		{"province", trust.Malformed, func(s *compaction.Statement) { s.Province = "31" }},
		{"session", trust.Malformed, func(s *compaction.Statement) { s.Session = 0 }},
		{"short retention", trust.Malformed, func(s *compaction.Statement) { s.Retention, s.HistoryFrom = 86399, issued-86399 }},
		{"history from before 1970", trust.Malformed, func(s *compaction.Statement) { s.HistoryFrom = -1 }},
		{"history from another time than retention says", trust.Contradiction, func(s *compaction.Statement) { s.HistoryFrom-- }},
		{"a generation skipped", trust.Contradiction, func(s *compaction.Statement) { s.New.Generation++ }},
		{"the same generation", trust.Contradiction, func(s *compaction.Statement) { s.New.Generation-- }},
		{"no old root", trust.Malformed, func(s *compaction.Statement) { s.Old.Root = trust.Digest{} }},
		{"no new root", trust.Malformed, func(s *compaction.Statement) { s.New.Root = trust.Digest{} }},
		{"nothing dropped", trust.Malformed, func(s *compaction.Statement) { s.Dropped, s.New.Size = nil, 10 }},
		{"an empty range", trust.Malformed, func(s *compaction.Statement) { s.Dropped[0].Until = 0 }},
		{"ranges that touch", trust.Malformed, func(s *compaction.Statement) { s.Dropped[1] = compaction.Range{From: 1, Until: 4} }},
		{"ranges out of order", trust.Malformed, func(s *compaction.Statement) { s.Dropped[0], s.Dropped[1] = s.Dropped[1], s.Dropped[0] }},
		{"another count", trust.Contradiction, func(s *compaction.Statement) { s.New.Size++ }},
		{"a log that grows", trust.Contradiction, func(s *compaction.Statement) { s.New.Size = 11 }},
		{"too many positions", trust.Malformed, func(s *compaction.Statement) { s.Dropped[1].Until = 1 << 40 }},
		{"too many ranges", trust.Malformed, func(s *compaction.Statement) {
			s.Dropped = nil
			for i := range uint64(compaction.MaxRanges + 1) {
				s.Dropped = append(s.Dropped, compaction.Range{From: 2 * i, Until: 2*i + 1})
			}
		}},
	} {
		s := first()
		test.change(s)
		raw, err := s.Sign(keys()[0])
		if codeOf(err) != test.want {
			t.Errorf("%s: Sign() = %v, want %q", test.name, err, test.want)
		}
		if err == nil {
			if _, err := compaction.Read(raw); err != nil {
				t.Errorf("%s: Read(what Sign wrote) = %v, want nil", test.name, err)
			}
		}
	}
}

func TestLargestStatementFits(t *testing.T) {
	s := first()
	s.Dropped = nil
	const far = 1<<53 - 1 - 4*compaction.MaxRanges
	for i := range uint64(compaction.MaxRanges) {
		s.Dropped = append(s.Dropped, compaction.Range{From: far + 2*i, Until: far + 2*i + 1})
	}
	s.Old.Size, s.New.Size = far, far-compaction.MaxRanges
	raw := must(s.Sign(keys()[0], keys()[1]))
	if _, err := compaction.Read(raw); err != nil || len(raw) > compaction.MaxBytes*3/4 {
		t.Errorf("Read(%d bytes) = %v, want room for more signatures below %d", len(raw), err, compaction.MaxBytes)
	}
}

func TestCheckSigned(t *testing.T) {
	both := must(first().Sign(keys()[0], keys()[1]))
	for _, test := range []struct {
		name   string
		raw    []byte
		change func(*national.Province)
		want   trust.RefusalCode
	}{
		{"both keys", both, func(*national.Province) {}, ""},
		{"one key", must(first().Sign(keys()[0])), func(*national.Province) {}, trust.ThresholdMissed},
		{"one key twice", must(first().Sign(keys()[0], keys()[0])), func(*national.Province) {}, trust.ThresholdMissed},
		{"a key that is not listed", must(first().Sign(keys()[0], keys()[2])), func(*national.Province) {}, trust.ThresholdMissed},
		{"another province", both, func(e *national.Province) { e.Code = "330000" }, trust.ForeignProvince},
		{"a later session", both, func(e *national.Province) { e.Session = 3 }, ""},
		{"a session to come", both, func(e *national.Province) { e.Session = 1 }, trust.WrongSession},
		{"no signature", must(first().Sign()), func(*national.Province) {}, trust.ThresholdMissed},
	} {
		e := entry()
		test.change(e)
		if err := must(compaction.Read(test.raw)).CheckSigned(e); codeOf(err) != test.want {
			t.Errorf("%s: CheckSigned() = %v, want %q", test.name, err, test.want)
		}
	}
}

func TestCheckFollows(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(*compaction.Statement)
		want   trust.RefusalCode
	}{
		{"the next generation", func(s *compaction.Statement) {}, ""},
		{"the same again", func(s *compaction.Statement) { s.Old.Generation-- }, trust.WrongSuccession},
		{"a generation skipped", func(s *compaction.Statement) { s.Old.Generation++ }, trust.WrongSuccession},
		{"a second too early", func(s *compaction.Statement) { s.Issued-- }, trust.FastForward},
		{"another province", func(s *compaction.Statement) { s.Province = "330000" }, trust.ForeignProvince},
		{"more history than is held", func(s *compaction.Statement) { s.HistoryFrom-- }, trust.Rollback},
		{"an older session", func(s *compaction.Statement) { s.Session-- }, trust.Rollback},
	} {
		next := first()
		next.Old.Generation, next.New.Generation = 4, 5
		next.Issued += compaction.MinInterval
		test.change(next)
		if err := next.CheckFollows(first()); codeOf(err) != test.want {
			t.Errorf("%s: CheckFollows() = %v, want %q", test.name, err, test.want)
		}
	}
	if err := first().CheckTime(issued-60, 60); err != nil {
		t.Errorf("CheckTime(skew ahead) = %v, want nil", err)
	}
	if err := first().CheckTime(issued-61, 60); codeOf(err) != trust.FromFuture {
		t.Errorf("CheckTime(beyond skew) = %v, want %s", err, trust.FromFuture)
	}
}

func TestFormatPage(t *testing.T) {
	text := string(must(os.ReadFile("../../../docs/formats/compaction.md")))
	_, after, found := strings.Cut(text, "```json payload\n")
	payload, _, closed := strings.Cut(after, "\n```")
	if !found || !closed {
		t.Fatal("the page has no payload")
	}
	raw := must(dsse.New(compaction.PayloadType, []byte(payload)).Marshal())
	d, err := compaction.Read(raw)
	if err != nil {
		t.Fatalf("Read(the example) = %v, want nil", err)
	}
	if again := must(d.Payload()); !bytes.Equal(again, []byte(payload)) {
		t.Errorf("Payload() = %s, want the page's %s", again, payload)
	}
	if !d.Drops(7) || d.Drops(8) || d.Drops(1) || d.Leaves() != 4 || d.Share() != 0.4 {
		t.Errorf("the example drops 7: %v, 8: %v, 1: %v, %d leaves, %v of all; want yes, no, no, 4, 0.4", d.Drops(7), d.Drops(8), d.Drops(1), d.Leaves(), d.Share())
	}
}

func FuzzRead(f *testing.F) {
	f.Add(must(first().Payload()))
	f.Add([]byte(`{"formatVersion":1}`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		raw, err := dsse.New(compaction.PayloadType, payload).Marshal()
		if err != nil {
			return
		}
		d, err := compaction.Read(raw)
		if err != nil {
			if codeOf(err) == "error" {
				t.Fatalf("Read(%q) = %v, want a refusal", payload, err)
			}
			return
		}
		again, err := d.Payload()
		if err != nil {
			t.Fatalf("Payload() of %q = %v, want no error", payload, err)
		}
		var same compaction.Statement
		if err := strictjson.Unmarshal(again, &same); err != nil || !reflect.DeepEqual(same, d.Statement) {
			t.Fatalf("%q became %q", payload, again)
		}
	})
}
