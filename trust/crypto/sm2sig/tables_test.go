package sm2sig

import (
	"bytes"
	"errors"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig/fixedbase"
)

func newTables(t testing.TB, budget int64) *Tables {
	t.Helper()
	tables, err := NewTables(budget)
	if err != nil {
		t.Fatal(err)
	}

	return tables
}

// build builds all pending tables and returns their number.
func (t *Tables) build() (n int) {
	for t.BuildNext() {
		n++
	}

	return n
}

func publicKeys(t testing.TB, n int) (keys []*PublicKey) {
	for range n {
		keys = append(keys, generate(t).Public())
	}

	return keys
}

// tabled says which of keys have a table, as a text such as "x-x".
func tabled(keys []*PublicKey) string {
	var out []byte
	for _, k := range keys {
		if n := k.tableEntry.Load(); n != nil && n.table.Load() != nil {
			out = append(out, 'x')
		} else {
			out = append(out, '-')
		}
	}

	return string(out)
}

// again returns a separately parsed copy of k.
func again(t testing.TB, k *PublicKey) *PublicKey {
	t.Helper()
	other, err := ParsePublicKey(k.Bytes())
	if err != nil {
		t.Fatal(err)
	}

	return other
}

func TestTableSize(t *testing.T) {
	table, err := fixedbase.NewTable(mustDecodeHex(samplePoint), fixedbase.KeyWindowBits)
	if err != nil {
		t.Fatal(err)
	}

	if table.Size() != TableSize {
		t.Errorf("a table holds %d bytes, want %d", table.Size(), TableSize)
	}
}

func TestAccept(t *testing.T) {
	keys := publicKeys(t, 4)
	tables := newTables(t, 3*TableSize+1)
	tables.SetKeys([]*PublicKey{keys[0], nil, keys[1], {}, again(t, keys[0])})
	select {
	case <-tables.WorkAvailable():
	default:
		t.Error("SetKeys left no token")
	}

	if got := tabled(keys); got != "----" {
		t.Errorf("tables before they were built: %s", got)
	}

	if n := tables.build(); n != 2 || tabled(keys) != "xx--" {
		t.Errorf("built %d tables, for %s, want 2, for xx--", n, tabled(keys))
	}

	kept := keys[1].tableEntry.Load().table.Load()

	// The next list drops the first key, has a copy of the second and adds two. All three fit.
	renewed := again(t, keys[1])
	tables.SetKeys([]*PublicKey{renewed, keys[2], keys[3]})
	if n := tables.build(); n != 2 || tabled(keys) != "-xxx" {
		t.Errorf("built %d tables, for %s, want 2, for -xxx", n, tabled(keys))
	}

	if renewed.tableEntry.Load().table.Load() != kept {
		t.Error("a key that stayed did not keep its table")
	}

	got := tables.Stats()
	want := (TablesStats{KnownKeyCount: 3, TableCount: 3, UsedBytes: 3 * TableSize, BudgetBytes: 3*TableSize + 1})
	if got != want {
		t.Errorf("Stats = %+v, want %+v", got, want)
	}

	tables.SetKeys(nil)
	if got := tables.Stats(); got.KnownKeyCount != 0 || got.TableCount != 0 || got.UsedBytes != 0 ||
		tabled(keys) != "----" {
		t.Errorf("after all keys went: %+v, %s", got, tabled(keys))
	}

	tables.SetKeys(keys[:1]) // one that was there before
	if n := tables.build(); n != 1 || tabled(keys) != "x---" {
		t.Errorf("built %d tables, for %s, want 1, for x---", n, tabled(keys))
	}
}

// A key may be removed, or tables disabled, while its table is being built.
func TestKeyRemovedDuringBuild(t *testing.T) {
	keys := publicKeys(t, 1)
	for name, change := range map[string]func(*Tables){
		"the key goes": func(t *Tables) { t.SetKeys(nil) },
		"switched off": func(t *Tables) { t.SetBudget(0) },
		"goes and comes": func(t *Tables) {
			t.SetKeys(nil)
			t.SetKeys(keys)
			t.buildQueue = nil
		},
	} {
		tables := newTables(t, 2*TableSize)
		tables.SetKeys(keys)
		n := tables.reserveNextBuild()
		change(tables)
		tables.mu.Lock() // as BuildNext does after building
		n.isBuilding = false
		if !n.isRemoved && tables.usedBytes <= tables.budgetBytes {
			t.Errorf("%s: the table would be kept", name)
		}

		tables.usedBytes -= TableSize
		tables.mu.Unlock()
		if got := tables.Stats(); got.UsedBytes != 0 || tabled(keys) != "-" {
			t.Errorf("%s: %+v, %s", name, got, tabled(keys))
		}
	}
}

func TestBudget(t *testing.T) {
	keys := publicKeys(t, 6)
	message := []byte("m")
	rs := make([]byte, RawSignatureSize)
	rs[31] = 1
	rs[63] = 1
	use := func(times int, keys ...*PublicKey) {
		for range times {
			for _, k := range keys {
				k.VerifyRaw(message, rs)
			}
		}
	}

	tables := newTables(t, 3*TableSize)
	tables.SetKeys(keys)
	if n := tables.build(); n != 3 || tabled(keys) != "xxx---" {
		t.Fatalf("built %d tables, for %s, want 3, for xxx---", n, tabled(keys))
	}

	<-tables.WorkAvailable()

	use(missThreshold-1, keys[3])
	select {
	case <-tables.WorkAvailable():
		t.Error("a key that was used too little asked for a table")
	default:
	}

	use(1, keys[0], keys[2], keys[3]) // the second is the one not used meanwhile
	<-tables.WorkAvailable()
	if n := tables.build(); n != 1 || tabled(keys) != "x-xx--" {
		t.Errorf("built %d tables, for %s, want 1, for x-xx--", n, tabled(keys))
	}

	// Equally busy keys do not evict each other.
	for range 10 * missThreshold {
		use(1, keys...)
		if n := tables.build(); n != 0 {
			t.Fatalf("keys in equal use: built %d tables, for %s, want none", n, tabled(keys))
		}
	}

	if got := tables.Stats(); got.TableCount != 3 || got.UsedBytes != 3*TableSize || got.Misses == 0 {
		t.Errorf("Stats = %+v, want 3 tables and some missed", got)
	}

	// A smaller budget evicts the least recently used table. A larger one gives every key a table.
	use(1, keys[4], keys[2], keys[3])
	tables.SetBudget(2 * TableSize)
	if got := tabled(keys); got != "--xx--" {
		t.Errorf("with less room: %s, want --xx--", got)
	}

	tables.SetBudget(0)
	if n := tables.build(); n != 0 || tabled(keys) != "------" {
		t.Errorf("switched off: built %d tables, for %s, want none", n, tabled(keys))
	}

	use(2*missThreshold, keys...)
	if n := tables.build(); n != 0 {
		t.Errorf("in use while switched off: built %d tables, want none", n)
	}

	tables.SetBudget(100 * TableSize)
	if n := tables.build(); n != 6 || tabled(keys) != "xxxxxx" {
		t.Errorf("switched on: built %d tables, for %s, want all 6", n, tabled(keys))
	}

	tables.SetBudget(-1)
	if got := tables.Stats(); got.BudgetBytes != 0 || got.UsedBytes != 0 {
		t.Errorf("Stats with a negative budget = %+v, want none", got)
	}
}

// After tables are disabled and enabled again, the first keys get them.
func TestBudgetRestored(t *testing.T) {
	keys := publicKeys(t, 12)
	tables := newTables(t, 3*TableSize)
	tables.SetKeys(keys)
	tables.build()
	tables.SetBudget(0)
	tables.SetBudget(3 * TableSize)
	tables.build()
	if got := tabled(keys); got != "xxx---------" {
		t.Errorf("tables after off and on: %s, want those of the first three keys", got)
	}
}

func TestEvictedKeyCompetesAgain(t *testing.T) {
	keys := publicKeys(t, 2)
	tables := newTables(t, TableSize)
	tables.SetKeys(keys)
	tables.build()
	rs := bytes.Repeat([]byte{1}, RawSignatureSize)
	for round := range 4 {
		k := keys[(round+1)%2]
		for range missThreshold {
			k.VerifyRaw([]byte("m"), rs)
		}

		if n := tables.build(); n != 1 || k.useTable() == nil {
			t.Fatalf("round %d: built %d tables, for %s, want one for the key in use", round, n, tabled(keys))
		}
	}
}

// Tables for 100,000 keys stay within the budget.
func TestManyKeys(t *testing.T) {
	one := generate(t).Public()
	many := make([]*PublicKey, 100_000)
	for i := range many {
		// SetKeys compares only IDs, so the keys can share a point.
		k := &PublicKey{point: one.point, spki: one.spki, za: one.za}
		k.id[0] = byte(i >> 16)
		k.id[1] = byte(i >> 8)
		k.id[2] = byte(i)
		many[i] = k
	}

	tables := newTables(t, 4*TableSize)
	tables.SetKeys(many)
	if n := tables.build(); n != 4 {
		t.Errorf("built %d tables, want 4", n)
	}

	if got := tables.Stats(); got.KnownKeyCount != len(many) || got.UsedBytes != 4*TableSize {
		t.Errorf("Stats = %+v, want %d keys and 4 tables", got, len(many))
	}
}

// A point off the curve does not parse, and gets no table even if constructed directly.
func TestKeyOffTheCurve(t *testing.T) {
	k := &PublicKey{point: generate(t).Public().point}
	tables := newTables(t, TableSize)
	tables.SetKeys([]*PublicKey{k})
	tables.build()
	if tabled([]*PublicKey{k}) != "-" || tables.Stats().UsedBytes != 0 {
		t.Errorf("a key off the curve has a table: %+v", tables.Stats())
	}
}

func TestSelfTest(t *testing.T) {
	if err := selfTest(fixedbase.NewTable); err != nil {
		t.Error(err)
	}

	other := generate(t).Public().Point()[1:]
	rejected := errors.New("rejected")
	for name, broken := range map[string]func(point []byte, window int) (*fixedbase.Table, error){
		"tables of another key": func(_ []byte, w int) (*fixedbase.Table, error) {
			return fixedbase.NewTable(other, w)
		},
		"no tables": func([]byte, int) (*fixedbase.Table, error) { return nil, rejected },
		"another key's only for keys that are no sample": func(p []byte, w int) (*fixedbase.Table, error) {
			if bytes.Equal(p, mustDecodeHex(samplePoint)) {
				return fixedbase.NewTable(p, w)
			}

			return fixedbase.NewTable(other, w)
		},
	} {
		if err := selfTest(broken); !errors.Is(err, ErrSelfTest) {
			t.Errorf("selfTest with %s = %v, want ErrSelfTest", name, err)
		}
	}
}

// Results stay correct while budgets and keys change concurrently.
func TestTablesInTraffic(t *testing.T) {
	private := []*PrivateKey{generate(t), generate(t), generate(t)}
	tables := newTables(t, 2*TableSize)
	message := []byte("m")
	var keys []*PublicKey
	var batch []SignedMessage
	var want []bool
	for i, k := range private {
		rs, err := k.SignRaw(message)
		if err != nil {
			t.Fatal(err)
		}

		keys = append(keys, k.Public())
		broken := bytes.Clone(rs)
		broken[i] ^= 1
		batch = append(batch, SignedMessage{k.Public(), message, rs}, SignedMessage{k.Public(), message, broken})
		want = append(want, true, false)
	}

	stop := make(chan struct{})
	var group sync.WaitGroup
	for range 2 {
		group.Go(func() {
			good := make([]bool, len(batch))
			for {
				select {
				case <-stop:
					return
				default:
				}

				VerifyBatch(batch, good)
				for i, s := range batch {
					if one := s.Key.VerifyRaw(s.Message, s.Signature); one != want[i] || good[i] != want[i] {
						t.Errorf("signature %d: %v, in a batch %v, want %v", i, one, good[i], want[i])
						return
					}
				}
			}
		})
	}

	for i := range 40 {
		tables.SetKeys(keys[:1+i%3])
		tables.SetBudget(int64(i%4) * TableSize)
		tables.build()
	}

	close(stop)
	group.Wait()
}
