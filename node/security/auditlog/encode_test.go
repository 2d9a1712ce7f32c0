package auditlog

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// The example of docs/formats/audit-log.md.
var exampleBlock = "\x00" +
	"\x80\xc8\xce\xb4\x0d\x00\x02a\x00\x04200\x00\x02w\x00\x01\x04\x01\x00\x03h:\x0380\x02\x00\x09subject:\x00" +
	strings.Repeat("\xab", 32) +
	"\x01\x01\x00\x04403\x03\x04\x04\x01\x05\x0381\x01"

// Two audit entries encode to exactly the bytes of exampleBlock, and those bytes decode to the same
// entries.
func TestBlockEncodingMatchesDocumentedExample(t *testing.T) {
	const lineNumber = 1
	entries := []Entry{
		{
			Time:    1800000000,
			Action:  "a",
			Outcome: "200",
			Who:     "w",
			Address: "h:80",
			About:   []string{"subject:" + strings.Repeat("ab", 32)},
		},
		{Time: 1799999999, Action: "a", Outcome: "403", Who: "w", Address: "h:81", Refused: true},
	}
	if got, _ := new(blockEncoder).encodeBlock(lineNumber, entries); string(got) != exampleBlock {
		t.Errorf("encodeBlock() = %x, want %x", got, exampleBlock)
	}

	if got := new(blockDecoder).decodeBlock(lineNumber, []byte(exampleBlock)); !reflect.DeepEqual(got, entries) {
		t.Errorf("decodeBlock = %+v, want %+v", got, entries)
	}
}

// Each case corrupts exampleBlock, the encoding of two entries by the user "w" from the addresses
// "h:80" and "h:81", with the outcomes "200" and "403".
func TestDecodeBlockRejects(t *testing.T) {
	const lineNumber = 2
	exampleReplacing := func(old, other string) string { return strings.Replace(exampleBlock, old, other, 1) }
	for name, block := range map[string]string{
		"empty":              "",
		"no entry":           "\x00",
		"cut":                exampleBlock[:len(exampleBlock)-1],
		"an additional byte": exampleBlock + "\x00",
		"unknown run":        "\x01" + exampleBlock[1:],
		"padded number":      "\x80" + exampleBlock,
		"before 1970":        exampleReplacing("\x80", "\x81"),
		"unknown text":       exampleReplacing("403\x03", "403\x08"),
		"text twice":         exampleReplacing("403", "200"),
		"control character":  exampleReplacing("w", "\n"),
		"not UTF-8":          exampleReplacing("w", "\xff"),
		"long string":        exampleReplacing("\x02w", "\x82\x06"+strings.Repeat("w", maxStoredTextBytes+1)),
		"digest in digits":   exampleReplacing("\x02w", "\x41"+strings.Repeat("a", 64)),
		"split elsewhere":    exampleReplacing("h:", ":h"),
		"too many items":     exampleReplacing("81\x01", "81\x82\x04"+strings.Repeat("\x04\x01", maxAboutItems+1)),
		"too many entries": exampleBlock +
			strings.Repeat("\x00\x04\x04\x04\x04\x04\x01\x04\x01\x00", targetBlockBytes/10),
	} {
		if got := new(blockDecoder).decodeBlock(lineNumber, []byte(block)); got != nil {
			t.Errorf("decodeBlock(%s) = %d entries, want none", name, len(got))
		}
	}
}

func TestLengthHidesRepeatedValues(t *testing.T) {
	encodedLength := func(other string) int {
		block, _ := new(blockEncoder).encodeBlock(1, []Entry{{About: []string{"holder:1:1"}}, {About: []string{other}}})
		return len(block)
	}

	same := encodedLength("holder:1:1")
	different := encodedLength("holder:2:2")
	if same != different {
		t.Errorf("%d bytes for one holder and %d for two, want the same", same, different)
	}
}

// Entries are stored in blocks, consecutive blocks form a run of limited size, and each day starts
// a new segment file. On each of two days, more entries are written than one run can hold. The log
// verifies, and all entries are exported unchanged.
func TestEntriesSpanBlocksRunsAndSegments(t *testing.T) {
	s := newFakeNode(t)
	l := s.openLog()
	var want []Entry
	for day := range int64(2) {
		s.elapsedDays.Store(day)
		for i := range maxRunBytes / 40 {
			subject := FormatItem("subject", sm3.Sum(encodeLineNumber(uint64(i))).String())
			e := Entry{
				Time:    s.cfg.Now(),
				Who:     fmt.Sprint(i % 999),
				Address: fmt.Sprint("[::1]:", i),
				About:   []string{subject},
			}
			l.Add(e)
			want = append(want, e)
		}

		mustSucceed(l.Commit(want[len(want)-1]))
		want = append(want, want[len(want)-1])
	}

	l.Close()
	r, got := s.exportLog()
	if !r.IsProven() {
		t.Errorf("report = %+v, want a proven log", r)
	}

	if r.Entries != uint64(len(want)) {
		t.Errorf("report.Entries = %v, want %v", r.Entries, uint64(len(want)))
	}

	if !slices.EqualFunc(got, want, func(r *ExportedEntry, e Entry) bool { return reflect.DeepEqual(r.Entry, e) }) {
		t.Errorf("the %d exported entries differ from the %d that were written", len(got), len(want))
	}
}

// A block is encoded relative to the earlier blocks of its run. After a deleted block, entries are
// therefore unreadable until the next run begins.
func TestALostBlockCostsTheRestOfItsRun(t *testing.T) {
	s := newFakeNode(t)
	l := s.openLog()
	for i := range maxRunBlocks + 2 {
		mustSucceed(l.Commit(Entry{Who: fmt.Sprint(i)}))
	}

	l.Close()
	s.editSegmentLines(1, func(l []string) []string { return slices.Delete(l, 4, 5) }) // the second block
	var got []string
	r, unreadable, err := Export(s.verifyConfig(), []*sm2sig.PrivateKey{s.readerKey}, func(r *ExportedEntry) error {
		got = append(got, r.Entry.Who)
		return nil
	})

	want := []string{"0", "256", "257"} // a run has 256 blocks
	if err != nil {
		t.Fatal(err)
	}

	if r.Err() == nil {
		t.Error("report.Err() = nil, want a finding")
	}

	if unreadable != maxRunBlocks-2 {
		t.Errorf("unreadable entries = %v, want %v", unreadable, maxRunBlocks-2)
	}

	if !slices.Equal(got, want) {
		t.Errorf("exported entries = %v, want %v", got, want)
	}
}

// A line states how many entries its block holds, here 1. A wrong or non-canonical count is a
// finding, and the block is not exported.
func TestAFalseCountIsNotExported(t *testing.T) {
	for _, count := range []string{"2", "0", "01", "+1", ""} {
		s := newFakeNode(t)
		s.writeThreeEntrySegment()
		segment := must(os.ReadFile(s.segmentPath(1)))
		text := bytes.ReplaceAll(segment, []byte(" entries 1 "), []byte(" entries "+count+" "))
		mustSucceed(os.WriteFile(s.segmentPath(1), text, 0o600))
		if r, all := s.exportLog(); r.Err() == nil || all != nil {
			t.Errorf("count %q: %d entries, %v, want none and a finding", count, len(all), r.Err())
		}
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add([]byte(exampleBlock), []byte("\x01\x00\x04\x04\x04\x04\x04\x01\x04\x01\x00"))
	f.Fuzz(func(_ *testing.T, first, second []byte) {
		var u blockDecoder
		for _, e := range append(u.decodeBlock(1, first), u.decodeBlock(2, second)...) {
			mustMarshal(e) // panics if the export could not print it
		}
	})
}

// Whatever a client sends, its entry must stay readable, or it would take the rest of the run with it.
func FuzzPack(f *testing.F) {
	for _, s := range []string{
		"", ":", "\xff\n", strings.Repeat("0", 64), strings.Repeat("A", 64), strings.Repeat("甲", 99),
		strings.Repeat("\xff", 999),
	} {
		f.Add(uint32(1), s, s+":"+s)
	}

	f.Fuzz(func(t *testing.T, at uint32, a, b string) {
		want := Entry{trust.Time(at), a, b, at%2 == 1, a, b, a, b, a, []string{a, b}}.appendSplitEntries(nil)
		block, _ := new(blockEncoder).encodeBlock(1, want)
		if got := new(blockDecoder).decodeBlock(1, block); !reflect.DeepEqual(got, want) {
			t.Errorf("decodeBlock(encodeBlock(%+v)) = %+v", want, got)
		}
	})
}
