//go:build integration

package dayfile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/records/ledger"
)

// sample returns a file and its rows. A third of them have one subject.
func sample(t testing.TB, n, textSize int) ([]byte, []ledger.Row) {
	random, rows := rand.NewChaCha8([32]byte{}), make([]ledger.Row, n)
	for i := range rows {
		r := &rows[i]
		_, _ = random.Read(r.Key[:])
		if r.Key[ledger.SubjectSize] = byte(i % 2); i%3 == 0 {
			copy(r.Key[:], "a busy thing")
		}
		r.Texts = [3][]byte{{}, fmt.Append(nil, i%7), fmt.Appendf(nil, "%0*d", textSize, i)}
	}
	slices.SortFunc(rows, func(a, b ledger.Row) int { return a.Key.Compare(b.Key) })
	var file bytes.Buffer
	w := NewWriter(&file)
	for i := range rows {
		if err := w.Add(&rows[i], "sender"); err != nil || w.Add(&rows[i], "sender") == nil {
			t.Fatalf("Add = %v, want nil once and then an error", err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes(), rows
}

func read(file []byte, first, last ledger.Key) (rows []ledger.Row, damage error) {
	f, err := Open(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, err
	}
	for row, err := range f.Rows(first, last) {
		if damage = cmp.Or(damage, err); err == nil {
			rows = append(rows, row)
		}
	}
	return rows, damage
}

func TestEveryRowIsFound(t *testing.T) {
	for _, textSize := range []int{1, 2000} { // the long texts overflow the table
		file, rows := sample(t, 3000, textSize)
		for i := range len(rows) - 2 {
			if got, err := read(file, rows[i].Key, rows[i+2].Key); err != nil || !reflect.DeepEqual(got, rows[i:i+3]) {
				t.Fatalf("Rows from %d = %d rows, %v, want that and the next two", i, len(got), err)
			}
		}
	}
}

func TestDamageIsReported(t *testing.T) {
	file, rows := sample(t, 600, 20)
	for at := 0; at < len(file); at += 13 {
		file[at] ^= 1
		got, err := read(file, ledger.Key{}, ledger.EndKey)
		if !errors.Is(err, ledger.ErrDamaged) || at < 2*pageSize && len(got) < len(rows)/2 {
			t.Fatalf("byte %d: %d rows, %v, want damage and the other pages", at, len(got), err)
		}
		file[at] ^= 1
		if _, err := read(file[:at], ledger.Key{}, ledger.EndKey); !errors.Is(err, ledger.ErrDamaged) {
			t.Fatalf("cut at %d: %v, want damage", at, err)
		}
	}
}

// FuzzPage gives the page a right checksum, so that the parser sees it.
func FuzzPage(f *testing.F) {
	whole, _ := sample(f, 10, 5)
	f.Add(whole[:300], uint8(0))
	f.Fuzz(func(t *testing.T, content []byte, n uint8) {
		file := bytes.Clone(whole)
		page := file[int(n%2)*pageSize:][:pageSize]
		binary.BigEndian.PutUint16(page[pageRoom:], uint16(copy(page, content)))
		binary.BigEndian.PutUint32(page[pageSize-4:], checksum(int(n%2), page[:pageSize-4]))
		rows, err := read(file, ledger.Key{}, ledger.EndKey)
		for _, row := range rows {
			_, malformed := row.Use(1)
			err = cmp.Or(err, malformed)
		}
		if err != nil && !errors.Is(err, ledger.ErrDamaged) {
			t.Error(err)
		}
	})
}
