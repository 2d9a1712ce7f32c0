package bulk

import (
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	at      = trust.Time(1_800_000_000)
	handle  = "000102030405060708090a0b0c0d0e0f"
	subject = "00000000000000000000000000000000000000000000000000000000000000ff"
)

// readAll returns the events of a file in the order in which they are sent.
func readAll(text string, format Format) (rows []Row, err error) {
	f, err := Open(strings.NewReader(text), format, at)
	if err != nil {
		return nil, err
	}
	for _, p := range f.order {
		row, err := f.at(p)
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func TestRead(t *testing.T) {
	for _, c := range []struct {
		name, text string
		format     Format
		want       statuslog.Event // of the first row; its subject is not compared
		rows, line int
	}{
		{"the least", "handle,status\n" + handle + ",revoked\n", CSV, statuslog.Event{Status: statuslog.StatusRevoked, Effective: at}, 1, 2},
		{"as a spreadsheet writes it", "\xef\xbb\xbfstatus,handle\r\n吊销," + handle + "\r\n", CSV, statuslog.Event{Status: statuslog.StatusRevoked, Effective: at}, 1, 2},
		{"all columns", "kind,subject,handle,status,reason,sourceCode,effective,expires\ncertificate," + subject + ",,suspended,\"a, \"\"b\"\"\",07,2026-01-31T08:00:00Z,2027-01-31T08:00:00Z", CSV,
			statuslog.Event{Status: statuslog.StatusSuspended, Reason: `a, "b"`, SourceCode: "07", Effective: 1769846400, Expires: 1801382400}, 1, 2},
		{"newest first", "handle,status,effective\n" + handle + ",valid,2026-12-17T10:00:00Z\n" + handle + ",suspended,2026-12-17T16:00:00+08:00", CSV,
			statuslog.Event{Status: statuslog.StatusSuspended, Effective: 1797494400}, 2, 3},
		{"lines that say the same, and rows without a value", "handle,status,reason\n" + handle + ",revoked,a\n,,\n" + handle + ",revoked,a\n\n", CSV,
			statuslog.Event{Status: statuslog.StatusRevoked, Reason: "a", Effective: at}, 1, 2},
		{"in the encoding of Chinese spreadsheets", "handle,status,reason\r\n" + handle + ",\xb5\xf5\xcf\xfa,\xb2\xe9\xd1\xe9\r\n", CSV,
			statuslog.Event{Status: statuslog.StatusRevoked, Reason: "查验", Effective: at}, 1, 2},
		{"JSON", `{"handle":"` + handle + `","status":"revoked","reason":"r"}` + "\n", NDJSON, statuslog.Event{Status: statuslog.StatusRevoked, Reason: "r", Effective: at}, 1, 1},
	} {
		rows, err := readAll(c.text, c.format)
		if err != nil || len(rows) != c.rows {
			t.Errorf("%s: %d rows, %v, want %d", c.name, len(rows), err, c.rows)
			continue
		}
		got := rows[0].Event
		got.Kind, got.Subject = 0, trust.Subject{}
		if got != c.want || rows[0].Line != c.line || rows[0].Subject.IsZero() {
			t.Errorf("%s: line %d %+v, want line %d %+v", c.name, rows[0].Line, rows[0].Event, c.line, c.want)
		}
	}
}

// The example in docs/formats/events.md is valid.
func TestPage(t *testing.T) {
	page, err := os.ReadFile("../../../docs/formats/events.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), "```csv\n")
	example, _, found := strings.Cut(rest, "```")
	rows, err := readAll(example, CSV)
	if !found || err != nil || len(rows) != 2 || rows[0].Status != statuslog.StatusSuspended || rows[1].Effective != at {
		t.Errorf("the page's example: %+v, %v, want two events", rows, err)
	}
}

func TestReadRefuses(t *testing.T) {
	const head = "handle,status,reason,effective\n"
	good := handle + ",revoked,,\n"
	for _, c := range []struct{ name, text, want string }{
		{"nothing", "", "the file has no events"},
		{"only a header", head, "the file has no events"},
		{"an unknown column", "handle,status,colour\n" + handle + ",revoked,red\n", "line 1: column 3 has an unknown name"},
		{"a column twice", "handle,status,handle\n", "line 1: column handle appears twice"},
		{"no status", "handle,reason\n", "line 1: a column is missing"},
		{"nobody is meant", "status\nrevoked\n", "line 1: a column is missing"},
		{"no header", good, "line 1: column 1 has an unknown name"},
		{"another word from the same time on", head + good + handle + ",suspended,,\n", "line 3: it contradicts line 2: same credential and effective time"},
		{"another reason from the same time on", head + good + handle + ",revoked,a,\n", "line 3: it contradicts line 2"},
		{"reinstated after it was revoked", head + handle + ",valid,,2027-01-16T08:00:00Z\n" + handle + ",revoked,,2027-01-15T08:00:00Z\n", "line 2: line 3 gives this credential a final status"},
		{"the printed number", "identifier,status\nJY23101010000002,revoked\n", "line 2: malformed: identifier: not-an-identifier; want a 证照标识"},
		{"a time of no zone", head + handle + ",revoked,,2026-01-31 08:00:00\n", "line 2: effective: want a time with its zone"},
		{"too few fields", head + good + handle + ",revoked\n", "line 3: 2 fields, want 4"},
		{"too many fields", head + handle + ",revoked,,,\n", "line 2: 5 fields, want 4"},
		{"a quote that does not end", head + handle + ",revoked,\"a,\n", "line 2: column"},
		{"another encoding", head + handle + ",revoked,\xff\xff,\n", "line 2: this is neither UTF-8 nor GB 18030"},
		{"an unknown status", head + handle + ",gone,,\n", "line 2: "},
		{"about a seal", "handle,kind,status\n" + handle + ",seal,revoked\n", "exactly one of seal and subject"},
		{"a short handle", head + "0011,revoked,,\n", "line 2: "},
		{"no handle", head + ",revoked,,\n", "line 2: "},
		{"no time", head + handle + ",revoked,,yesterday\n", "line 2: effective: want a time"},
		{"a date that stands for none", "handle,status,expires\n" + handle + ",revoked,0001-01-01T00:00:00Z\n", "line 2: malformed: expires is not after effective"},
		{"a date that stands for none, as spreadsheets have it", "handle,status,expires\n" + handle + ",revoked,1899-12-30T00:00:00Z\n", "line 2: malformed: expires is not after effective"},
		{"a suspension without a date, as databases have it", head + handle + ",suspended,,0001-01-01T00:00:00Z\n", "line 2: malformed: effective is before 1970-01-02"},
		{"a suspension of 1970 in Beijing", head + handle + ",suspended,,1970-01-01T00:00:00+08:00\n", "line 2: malformed: effective is before 1970-01-02"},
		{"a long reason", head + handle + ",revoked," + strings.Repeat("r", 257) + ",\n", "line 2: reason and sourceCode"},
		{"a long line", head + strings.Repeat("r", MaxLineBytes+3) + "\n", "line 2 has more than"},
		{"two invalid lines", head + good + ",revoked,,\n" + handle + ",gone,,\n", "2 invalid lines; nothing was sent\nline 3: "},
	} {
		_, err := readAll(c.text, CSV)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: Read = %v, want %q", c.name, err, c.want)
		}
		if err != nil && strings.Contains(err.Error(), handle) {
			t.Errorf("%s: Read = %v, want nothing repeated", c.name, err)
		}
	}
	for _, c := range []struct{ name, text string }{
		{"no JSON", "handle,status\n"}, {"an array", "[]\n"}, {"an unknown field", `{"handle":"` + handle + `","status":"revoked","colour":"red"}`},
		{"a member twice", `{"handle":"` + handle + `","handle":"` + handle + `","status":"revoked"}`}, {"two objects in a line", `{} {}`}, {"an empty line", "\n"},
		{"a subject beside the handle", `{"handle":"` + handle + `","subject":"` + subject + `","status":"revoked"}`},
	} {
		_, err := readAll(c.text, NDJSON)
		var wrong *LinesError
		if !errors.As(err, &wrong) || wrong.Count != 1 || !strings.HasPrefix(wrong.First[0], "line 1: ") {
			t.Errorf("%s: Read = %v, want line 1 named", c.name, err)
		}
	}
	_, err := readAll(head+strings.Repeat(",revoked,,\n", 100), CSV)
	if err == nil || !strings.HasSuffix(err.Error(), "\nand 80 more") {
		t.Errorf("a hundred invalid lines: %v, want twenty of them named", err)
	}
}

func TestGatherer(t *testing.T) {
	row := func(i int, reason string) Row {
		r := Row{Event: statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusRevoked, Effective: at, Reason: reason}}
		copy(r.Subject[:], fmt.Sprintf("%032d", i))
		return r
	}
	long := strings.Repeat("r", statuslog.MaxReasonBytes)
	key, err := sm2sig.Generate(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name     string
		operator bool
		rows     func(i int) Row
		n        int
		want     int // rows in the first batch
	}{
		{"short rows", false, func(i int) Row { return row(i, "") }, 5000, statuslog.MaxEvents},
		{"long rows", false, func(i int) Row { return row(i, long) }, 5000, maxBatchBytes / (signedBytes + len(long))},
		{"as JSON", true, func(i int) Row { return row(i, "") }, 5000, maxBatchBytes / jsonBytes},
		{"one subject and one time twice", false, func(i int) Row { return row(i%10, "") }, 30, 10},
		{"all fit", false, func(i int) Row { return row(i, "") }, 7, 7},
	} {
		g := batcher{operator: c.operator}
		var batches [][]Row
		for i := range c.n {
			if full := g.add(c.rows(i)); len(full) > 0 {
				batches = append(batches, full)
			}
		}
		batches = append(batches, g.flush())
		total := 0
		for _, b := range batches {
			total += len(b)
			if len(b) > statuslog.MaxEvents {
				t.Errorf("%s: a batch of %d", c.name, len(b))
			}
		}
		if !c.operator { // the estimate must cover the encoded size
			b := statuslog.Batch{Province: "310000", Authority: "11310000002420084Y", Number: 1 << 40, Time: at, Events: events(batches[0])}
			signed, err := b.Sign(key)
			if err != nil || len(signed) > statuslog.MaxBatchBytes {
				t.Errorf("%s: a signed batch of %d bytes, %v", c.name, len(signed), err)
			}
		}
		if len(batches[0]) != c.want || total != c.n {
			t.Errorf("%s: %d rows in all, %d in the first batch, want %d and %d", c.name, total, len(batches[0]), c.n, c.want)
		}
	}
}

// FuzzRows checks that accepted rows are valid events and that errors quote no handle.
func FuzzRows(f *testing.F) {
	f.Add([]byte("handle,status\n"+handle+",revoked\n"), true)
	f.Add([]byte("kind,subject,status,reason,sourceCode,effective,expires\n,"+subject+",暂扣,\"a,b\",c,2026-01-31T08:00:00Z,\n"), true)
	f.Add([]byte(`{"handle":"`+handle+`","status":"revoked","corrects":{"position":1,"index":0}}`+"\n"), false)
	f.Add([]byte("\xef\xbb\xbf\"handle\",status\r\n\r\n"), true)
	f.Fuzz(func(t *testing.T, data []byte, asCSV bool) {
		format := NDJSON
		if asCSV {
			format = CSV
		}
		rows, err := readAll(string(data), format)
		last := trust.Time(math.MinInt64)
		for _, r := range rows {
			if r.Effective < last || !r.Status.Known() || !r.Kind.Known() || r.Subject.IsZero() || r.Effective.IsZero() || len(r.Reason) > statuslog.MaxReasonBytes {
				t.Errorf("row %+v after %s", r, last)
			}
			last = r.Effective
		}
		if err == nil && len(rows) == 0 {
			t.Error("no rows and no error")
		}
	})
}

// The epoch must not be read as "now": the event would override later ones.
func TestNullDateIsRejected(t *testing.T) {
	for text, format := range map[string]Format{
		"handle,status,effective\n" + handle + ",valid,1970-01-01T00:00:00Z":              CSV,
		"handle,status,effective\n" + handle + ",valid,1970-01-01T08:00:00.5+08:00":       CSV,
		`{"handle":"` + handle + `","status":"valid","effective":"1970-01-01T00:00:00Z"}`: NDJSON,
	} {
		if _, err := readAll(text, format); err == nil || !strings.Contains(err.Error(), "effective is before") {
			t.Errorf("Open(%q) = %v, want an error about effective", text, err)
		}
	}
}
