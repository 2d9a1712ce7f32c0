package memo

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestMain(m *testing.M) { tier.RunInMemory(m) }

const day = 24 * 3600

// A world compares a toy table. A row such as "a+b/x" gives rows to the keys a and b, and has the type x.
type world struct {
	t     *testing.T
	db    *state.DB
	store *state.Store
	dir   string
	now   trust.Time
	terms string
	rows  []string

	isDisposable bool

	expiry map[string]trust.Time           // of the rows with a key
	decide func(m *Memo, key string) Tally // may be nil
}

func newWorld(t *testing.T, rows ...string) *world {
	dir := t.TempDir()
	db := trusttest.Must(state.Open(dir))
	t.Cleanup(func() { db.Close() })
	store := trusttest.Must(db.OpenStore("", statuslog.DefaultSource))
	w := &world{t: t, db: db, store: store, dir: dir, now: 1_800_000_000, rows: rows}
	w.expiry = map[string]trust.Time{}
	return w
}

func subjectOf(key string) trust.Subject { return trust.Subject(sm3.Sum([]byte(key))) }

func (w *world) rowOf(key string) *rules.Row {
	return &rules.Row{Key: rules.NewRowKey(statuslog.KindCredential, subjectOf(key)), ExpiresAt: w.expiry[key]}
}

func keysOf(row string) []string {
	keys, _, _ := strings.Cut(row, "/")
	return strings.Split(keys, "+")
}

func tallyOf(row string) Tally {
	_, typeCode, _ := strings.Cut(row, "/")
	if typeCode == "flawed" {
		return Tally{Problem: rules.ProblemBadTime, IsUndated: true}
	}

	return Tally{IsValid: true, TypeCode: typeCode, TypeCount: 1}
}

func (w *world) Read(_ context.Context, _ time.Time, visit func(*source.Row) error) (source.ReadResult, error) {
	for i, text := range w.rows {
		row := source.Row{Line: i + 1}
		row.Fields[source.ColumnHandle] = text
		trusttest.Must(0, visit(&row))
	}

	return source.ReadResult{}, nil
}

// write stores a row under each key.
func (w *world) write(keys ...string) {
	b := w.store.NewBatch()
	for _, key := range keys {
		b.SetRow(state.TableReconciled, w.rowOf(key))
	}

	trusttest.Must(0, b.Commit(false))
}

// An outcome is what one comparison has done.
type outcome struct {
	parsed  []string // sorted
	scope   state.Scope
	skipped Totals
}

func (o outcome) decides(key string) bool {
	return o.scope.IsEverything || slices.Contains(o.scope.Subjects, state.Shorten(subjectOf(key)))
}

func (w *world) compare() (result outcome) {
	ctx := w.t.Context()
	reader := snapshot.Reader{Source: w, TempDir: w.dir, OnRead: func(int, int) {}}
	s := reader.Read(ctx, time.Time{}, snapshot.SingleRouter{})
	defer s.Close()

	v := w.store.NewView()
	defer func() { trusttest.Must(0, v.Close()) }()

	m := Load(Config{Store: w.store, View: v, Share: s.ShareOf(""), Now: w.now, Terms: w.terms})
	defer m.Close()

	m.IsDisposable = w.isDisposable
	parsedKeys := map[string]bool{}
	trusttest.Must(0, m.ParseChanged(ctx, func(visitRows Visitor) error {
		return visitRows(ctx, func(row *source.Row) error {
			text := row.Fields[source.ColumnHandle]
			result.parsed = append(result.parsed, text)
			for _, key := range keysOf(text) {
				parsedKeys[key] = true
				m.Trace.AddRow(w.rowOf(key))
			}

			return m.RecordRow(row.Fingerprint, tallyOf(text))
		})
	}))

	result.scope = m.Scope()
	result.skipped = m.Skipped()
	for key := range parsedKeys {
		var tally Tally
		if w.decide != nil {
			tally = w.decide(m, key)
		}

		trusttest.Must(0, m.RecordKey(w.rowOf(key), tally))
	}

	trusttest.Must(0, m.Save(ctx))
	slices.Sort(result.parsed)
	return result
}

func (w *world) assertParses(want string) outcome {
	w.t.Helper()
	result := w.compare()
	if got := strings.Join(result.parsed, " "); got != want {
		w.t.Errorf("the comparison parses %.200q, want %.200q", got, want)
	}

	return result
}

// storedBlocks returns the memo's blocks by their numbers.
func (w *world) storedBlocks() map[uint64][]byte {
	v := w.store.NewView()
	defer v.Close()

	blocks := map[uint64][]byte{}
	for number, block := range v.MemoBlocks() {
		blocks[number] = slices.Clone(block)
	}

	return blocks
}

// editMemo changes the stored memo behind the back of this package.
func (w *world) editMemo(edit func(db *state.MemoWriter, header []byte) []byte) {
	v := w.store.NewView()
	defer v.Close()

	db := w.store.NewMemoWriter()
	trusttest.Must(0, db.Finish(edit(db, v.MemoHeader()), v))
}

func (w *world) editBlock(edit func(db *state.MemoWriter, number uint64, block []byte) error) {
	w.editMemo(func(db *state.MemoWriter, header []byte) []byte {
		for number, block := range w.storedBlocks() {
			trusttest.Must(0, edit(db, number, block))
			break
		}

		return header
	})
}

func (w *world) editHeader(edit func(*header)) {
	w.editMemo(func(_ *state.MemoWriter, value []byte) []byte {
		h, blocksSum := decodeHeader(value)
		edit(&h)
		return trusttest.Must(encodeHeader(h, blocksSum))
	})
}

func TestWhatIsParsedAgain(t *testing.T) {
	const everything = "a b+c c+d e e"
	for _, test := range []struct {
		name   string
		change func(*world)
		want   string
	}{
		{"nothing has changed", func(*world) {}, ""},
		{"the rows are in a different order", func(w *world) { slices.Reverse(w.rows) }, ""},
		{"a row has changed", func(w *world) { w.rows[0] = "a/x" }, "a/x"},
		{"a new row", func(w *world) { w.rows = append(w.rows, "f") }, "f"},
		{"a second row about a licence", func(w *world) { w.rows = append(w.rows, "a/x") }, "a a/x"},
		{"a copy of a row", func(w *world) { w.rows = append(w.rows, "a") }, "a a"},
		{"one of two equal rows is deleted", func(w *world) { w.rows = w.rows[:4] }, "e"},
		{"a row that shares a key is deleted", func(w *world) { w.rows = slices.Delete(w.rows, 1, 2) }, "c+d"},
		{"something is stored under a key", func(w *world) { w.write("a") }, "a"},
		{"a write reaches a row through another", func(w *world) { w.write("d") }, "b+c c+d"},
		{"a write under a key without a row", func(w *world) { w.write("z") }, ""},
		{"the clock is set back a little", func(w *world) { w.now -= rules.MaxClockSkew }, ""},
		{"the clock is set back further", func(w *world) { w.now -= rules.MaxClockSkew + 1 }, everything},
		{"a week has passed", func(w *world) { w.now += refreshPeriod }, everything},
		{"the terms have changed", func(w *world) { w.terms = "a new subject key" }, everything},
		{"a new revision", func(w *world) { w.editHeader(func(h *header) { h.Revision++ }) }, everything},
		{"the log was reset", (*world).resetLog, everything},
		{"the log was reset, and written again", func(w *world) { w.resetLog(); w.write("z") }, everything},
		{"a journal entry is lost", func(w *world) {
			w.write("z")
			w.editMemo(func(_ *state.MemoWriter, header []byte) []byte { return header })
		}, everything},
		{"the header is lost", func(w *world) {
			w.editMemo(func(*state.MemoWriter, []byte) []byte { return nil })
		}, everything},
		{"the header is cut off", func(w *world) {
			w.editMemo(func(_ *state.MemoWriter, header []byte) []byte { return header[:20] })
		}, everything},
		{"the header is altered", func(w *world) {
			w.editMemo(func(_ *state.MemoWriter, header []byte) []byte {
				return []byte(strings.Replace(string(header), `[""]`, `["x"]`, 1))
			})
		}, everything},
		{"a block is lost", func(w *world) {
			w.editBlock(func(db *state.MemoWriter, number uint64, _ []byte) error { return db.DeleteBlock(number) })
		}, everything},
		{"a block of an unfinished update", func(w *world) {
			w.editBlock(func(db *state.MemoWriter, number uint64, block []byte) error {
				return db.SetBlock(number-1, block)
			})
		}, everything},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t, strings.Fields(everything)...)
			w.assertParses(everything)
			test.change(w)
			w.assertParses(test.want)
			w.assertParses("")
		})
	}
}

func (w *world) resetLog() {
	w.store.Cursor = "old"
	trusttest.Must(w.store.StoreLogPage(&api.AuthorityBatchPage{Reset: "restore", Next: "new"}))
}

func TestEveryCorruptByteCausesFullComparison(t *testing.T) {
	w := newWorld(t, "a", "b+c")
	w.compare()
	for _, block := range w.storedBlocks() {
		for i := range block {
			w.editBlock(func(db *state.MemoWriter, number uint64, block []byte) error {
				block[i] ^= 0x81
				return db.SetBlock(number, block)
			})

			if result := w.assertParses("a b+c"); !result.scope.IsEverything || result.skipped.Rows > 0 {
				t.Fatalf("with byte %d corrupt, the comparison has %+v, want everything in scope", i, result)
			}
		}
	}
}

func TestDisposableMemoLeavesTheStoredOne(t *testing.T) {
	w := newWorld(t, "a", "b")
	w.compare()
	w.write("a")
	w.isDisposable = true
	w.assertParses("a")
	w.isDisposable = false
	w.assertParses("a")
}

func TestScopeHasKeysWithoutRows(t *testing.T) {
	w := newWorld(t, "a", "b", "c")
	w.compare()
	w.rows = w.rows[1:]
	w.write("z")
	result := w.assertParses("")
	if !result.decides("a") || !result.decides("z") || result.decides("b") {
		t.Errorf("scope = %v, want the deleted row and the written key", result.scope)
	}

	if result := w.compare(); result.decides("a") || result.decides("z") {
		t.Errorf("the next scope = %v, want nothing", result.scope)
	}
}

func TestDecisionDependsOnWhatItHasRead(t *testing.T) {
	other := rules.NewRowKey(statuslog.KindCredential, subjectOf("z"))
	for name, read := range map[string]func(rules.Reader){
		"a history":        func(r rules.Reader) { r.History(other.Kind(), other.Subject()) },
		"a reconciled row": func(r rules.Reader) { r.Reconciled(other) },
		"a pending row":    func(r rules.Reader) { r.Pending(other) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "a", "b")
			w.decide = func(m *Memo, key string) Tally {
				if key == "a" {
					read(m.View.Reader)
				}

				return Tally{}
			}
			w.compare()
			w.assertParses("")
			w.write("z")
			w.assertParses("a")
		})
	}
}

func TestClockMakesRecordsDue(t *testing.T) {
	for name, prepare := range map[string]func(w *world, at trust.Time){
		"the row's expiry date": func(w *world, at trust.Time) { w.expiry["a"] = at },
		"a stored row's effective time": func(w *world, at trust.Time) {
			b := w.store.NewBatch()
			b.SetRow(state.TableReconciled, &rules.Row{Key: w.rowOf("a").Key, EffectiveAt: at})
			trusttest.Must(0, b.Commit(false))
		},
		"an event's expiry date": func(w *world, at trust.Time) {
			b := w.store.NewBatch()
			event := statuslog.Event{Kind: statuslog.KindCredential, Subject: subjectOf("a"), Expires: at}
			trusttest.Must(0, b.PutEntry(&statuslog.Entry{Event: event}))
			trusttest.Must(0, b.Commit(false))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "a", "b")
			w.decide = func(m *Memo, key string) Tally {
				m.View.Reader.History(statuslog.KindCredential, subjectOf(key))
				m.View.Reader.Reconciled(w.rowOf(key).Key)
				return Tally{}
			}
			prepare(w, w.now+rules.MaxClockSkew+10)
			w.compare()
			w.now += 9
			w.assertParses("")
			w.now++
			w.assertParses("a")
		})
	}
}

func TestUnsettledKeyIsDecidedEveryTime(t *testing.T) {
	w := newWorld(t, "a", "b")
	w.decide = func(m *Memo, key string) Tally {
		if key == "a" {
			m.Trace.Unsettle()
		}

		return Tally{}
	}
	w.compare()
	before := w.db.BytesWritten()
	w.assertParses("a")
	w.assertParses("a")
	if written := w.db.BytesWritten() - before; written > 0 {
		t.Errorf("comparisons with the same result write %d bytes, want 0", written)
	}
}

func TestSkippedRowsAndKeysAreCounted(t *testing.T) {
	w := newWorld(t, "a/x", "a/x", "b/y", "c/flawed", "d")
	w.decide = func(_ *Memo, key string) Tally {
		return map[string]Tally{"a": {TypeCode: "x", TypeCount: -1}, "d": {AwaitsListing: true}}[key]
	}
	w.compare()
	w.write("b")
	want := Totals{
		Rows: 4, Valid: 3, Undated: 1, AwaitingListing: 1,
		Problems: map[rules.Problem]int{rules.ProblemBadTime: 1},
		Types:    map[string]int{"x": 1, "": 1},
	}
	if got := w.assertParses("b/y").skipped; !reflect.DeepEqual(got, want) {
		t.Errorf("Skipped() = %+v, want %+v", got, want)
	}
}

func TestTallyWithoutRoomIsNotSkipped(t *testing.T) {
	w := newWorld(t)
	for i := range maxTypeCodes + 1 {
		w.rows = append(w.rows, fmt.Sprintf("%d/type-%d", i, i))
	}

	w.decide = func(_ *Memo, key string) Tally {
		return map[string]Tally{"0": {TypeCode: "type-0", TypeCount: -40_000}}[key]
	}
	w.compare()
	w.assertParses("0/type-0 1000/type-1000")
}

func numberedRows(count int) (rows []string) {
	for i := range count {
		rows = append(rows, strconv.Itoa(i))
	}

	return rows
}

func TestLargeChangeCausesFullComparison(t *testing.T) {
	rowCount := 2 * maxDirtySubjects(0)
	w := newWorld(t, numberedRows(rowCount)...)
	w.compare()
	for _, count := range []int{rowCount / 2, rowCount/2 + 1} {
		w.write(w.rows[:count]...)
		if result := w.compare(); result.scope.IsEverything != (count > rowCount/2) {
			t.Errorf("after %d writes, the comparison parses %d of %d rows", count, len(result.parsed), rowCount)
		}
	}

	// The limit is passed only while the new rows are parsed.
	for i := range rowCount + 10 {
		w.rows = append(w.rows, fmt.Sprint("new-", i))
	}

	if result := w.compare(); len(result.parsed) != len(w.rows) || result.skipped.Rows > 0 {
		t.Errorf("parsed %d and skipped %d of %d rows", len(result.parsed), result.skipped.Rows, len(w.rows))
	}

	w.assertParses("")
}

func TestLongChainCausesFullComparison(t *testing.T) {
	w := newWorld(t)
	for i := range 20 * maxScans {
		w.rows = append(w.rows, fmt.Sprintf("%d+%d", i, i+1))
	}

	w.compare()
	w.write("0")
	if result := w.compare(); !result.scope.IsEverything || len(result.parsed) != len(w.rows) {
		t.Errorf("the comparison parses %d of %d rows, want a full one", len(result.parsed), len(w.rows))
	}
}

func TestRefreshIsSpreadOverItsPeriod(t *testing.T) {
	w := newWorld(t, numberedRows(700)...)
	w.compare()
	total := 0
	for range refreshPeriod / day {
		w.now += day
		count := len(w.compare().parsed)
		total += count
		if count < 70 || count > 130 {
			t.Errorf("a day refreshes %d of 700 rows, want about 100", count)
		}
	}

	if total != 700 {
		t.Errorf("a week refreshes %d of 700 rows", total)
	}
}

func TestSmallChangeRewritesFewBlocks(t *testing.T) {
	w := newWorld(t, numberedRows(100*recordsPerBlock)...)
	w.compare()
	before := w.storedBlocks()
	w.rows[7] += "/x"
	w.compare()
	after := w.storedBlocks()
	maps.DeleteFunc(after, func(number uint64, block []byte) bool { return slices.Equal(block, before[number]) })
	if len(before) != 100 || len(after) != 2 {
		t.Errorf("a changed row rewrites %d of %d blocks, want 2 of 100", len(after), len(before))
	}

	v := w.store.NewView()
	defer v.Close()

	if count := v.CountRows('j', 1); count > 0 {
		t.Error("the journal keeps entries that the memo has taken into account")
	}
}

// TestRandomHistories checks the promise of the package comment, with a plain search for the rows to parse.
func TestRandomHistories(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 0))
		pickKey := func() string { return strconv.Itoa(random.IntN(3000)) }
		newRow := func() string {
			return []string{pickKey(), pickKey() + "+" + pickKey(), "often"}[random.IntN(3)] + "/" + pickKey()[:1]
		}

		w := newWorld(t)
		w.compare()
		for step := range 40 {
			changedKeys := map[string]bool{}
			for range []int{0, 1, 5, 200}[random.IntN(4)] {
				row := newRow()
				switch i := random.IntN(len(w.rows) + 1); {
				case random.IntN(4) == 0:
					w.write(keysOf(row)...)
				case i < len(w.rows) && random.IntN(30) < step-10:
					row = w.rows[i]
					w.rows = slices.Delete(w.rows, i, i+1)
					w.write(keysOf(row)[0]) // or else adding it again would be no change
				default:
					w.rows = slices.Insert(w.rows, i, row)
				}

				changedKeys[keysOf(row)[0]] = true
			}

			result := w.compare()
			checkOutcome(t, fmt.Sprintf("seed %d, step %d", seed, step), w.rows, changedKeys, result)
		}
	}
}

func checkOutcome(t *testing.T, name string, rows []string, changedKeys map[string]bool, result outcome) {
	for key := range changedKeys {
		if !result.decides(key) {
			t.Fatalf("%s: the changed key %s is not in scope", name, key)
		}
	}

	var want []string
	wantTypes := map[string]int{}
	for _, row := range rows {
		keys := keysOf(row)
		if result.decides(keys[0]) != result.decides(keys[len(keys)-1]) {
			t.Fatalf("%s: only one key of the row %s is in scope", name, row)
		}

		if result.decides(keys[0]) {
			want = append(want, row)
		} else {
			wantTypes[tallyOf(row).TypeCode]++
		}
	}

	slices.Sort(want)
	if !slices.Equal(result.parsed, want) || !maps.Equal(result.skipped.Types, wantTypes) {
		t.Fatalf("%s: parses %q and skips %v, want %q and %v",
			name, result.parsed, result.skipped.Types, want, wantTypes)
	}

	if result.scope.IsEverything || (len(changedKeys) == 0 && len(want) > 0) {
		t.Fatalf("%s: the comparison parses %d rows after %d changes", name, len(want), len(changedKeys))
	}
}

func TestSortEntries(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for _, mask := range []uint32{0, 3, 0xff0000ff, 0xffffffff} {
		entries := make([]indexEntry, 5000)
		var want []uint64
		for i := range entries {
			entries[i] = indexEntry{high: random.Uint32() & mask, low: random.Uint32() & mask}
			want = append(want, entries[i].fingerprint())
		}

		slices.Sort(want)
		sortEntries(entries, 64-8)
		if !slices.EqualFunc(entries, want, func(e indexEntry, f uint64) bool { return e.fingerprint() == f }) {
			t.Errorf("sortEntries() of fingerprints with the mask %x is wrong", mask)
		}
	}
}
