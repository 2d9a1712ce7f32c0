// Package search lets a test show that a secret does not leak. It looks for the secret in bytes, files
// or a process's memory, also in the usual encodings such as hex and base64. It decrypts nothing.
package search

import (
	"bytes"
	"cmp"
	"compress/flate"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/simplifiedchinese"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// minPatternBytes is the size in bytes below which a pattern would match ciphertext by chance.
const minPatternBytes = 6

// A Search is a set of secrets. The zero value is empty.
type Search struct {
	patterns [1 << 16][]pattern // by their first two bytes
}

type pattern struct {
	bytes []byte
	name  string
}

// ForTexts returns a search for texts in UTF-8, GB 18030, URLs and JSON, and for their unkeyed
// digests, which allow guessing. Each text is its own name.
func ForTexts(texts ...string) *Search {
	s := new(Search)
	for _, text := range texts {
		digest := sm3.Sum([]byte(text))
		gb := must(simplifiedchinese.GB18030.NewEncoder().String(text))
		for _, form := range []string{
			text,
			gb,
			url.QueryEscape(text),
			strings.Trim(strconv.QuoteToASCII(text), `"`),
			string(digest[:]),
		} {
			s.Add(text, []byte(form))
		}
	}

	return s
}

// Add adds a secret as it is, in hexadecimal and in base64. It panics if the secret has fewer than
// six bytes.
func (s *Search) Add(name string, secret []byte) {
	if len(secret) < minPatternBytes {
		panic("search: too short: " + name)
	}

	forms := []string{string(secret), hex.EncodeToString(secret), strings.ToUpper(hex.EncodeToString(secret))}
	for skip := range 3 { // one of the three alignments matches
		alignedPart := secret[skip:][:(len(secret)-skip)/3*3]
		forms = append(
			forms,
			base64.StdEncoding.EncodeToString(alignedPart),
			base64.URLEncoding.EncodeToString(alignedPart),
		)
	}

	for _, form := range forms {
		p := (pattern{[]byte(form), name})
		if len(form) >= minPatternBytes {
			start := binary.BigEndian.Uint16(p.bytes)
			s.patterns[start] = append(s.patterns[start], p)
		}
	}
}

// InBytes returns the names of the secrets in data and in its zstd frames, ZIP entries and PEM
// blocks.
func (s *Search) InBytes(data []byte) (names []string) {
	// Skip the zeros of reserved space, but keep a few, because a key may end in zeros.
	data = data[:min(len(data), len(bytes.TrimRight(data, "\x00"))+32)]
	buffers := [][]byte{data}
	for rest := range suffixesStartingWith(data, "\x28\xb5\x2f\xfd") {
		r := must(zstd.NewReader(
			bytes.NewReader(rest),
			zstd.WithDecoderConcurrency(1),
			zstd.WithDecoderMaxMemory(32<<20),
		))
		content, _ := io.ReadAll(r) // other data follows the frame
		buffers = append(buffers, content)
		r.Close()
	}

	for rest := range suffixesStartingWith(data, "PK\x03\x04") {
		if len(rest) > 30 {
			start := 30 + int(binary.LittleEndian.Uint16(rest[26:])) + int(binary.LittleEndian.Uint16(rest[28:]))
			content, _ := io.ReadAll(flate.NewReader(bytes.NewReader(rest[min(start, len(rest)):])))
			buffers = append(buffers, content)
		}
	}

	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		buffers = append(buffers, block.Bytes)
	}

	for _, b := range buffers {
		for ; len(b) >= minPatternBytes; b = b[1:] {
			for _, p := range s.patterns[binary.BigEndian.Uint16(b)] {
				if bytes.HasPrefix(b, p.bytes) && !slices.Contains(names, p.name) {
					names = append(names, p.name)
				}
			}
		}
	}

	return names
}

// suffixesStartingWith yields each suffix of data that starts with magic.
func suffixesStartingWith(data []byte, magic string) func(func([]byte) bool) {
	return func(yield func([]byte) bool) {
		for i := bytes.Index(data, []byte(magic)); i >= 0 && yield(data[i:]); i = bytes.Index(data, []byte(magic)) {
			data = data[i+1:]
		}
	}
}

// InDir returns the secrets by file. It decodes Pebble's tables, including deleted entries.
// Pebble's log and the Raft log are uncompressed.
func (s *Search) InDir(t *testing.T, dir string) map[string][]string {
	namesByFile := map[string][]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		if !d.Type().IsRegular() {
			return nil
		}

		data := must(os.ReadFile(path))
		if _, err := atrest.KeyIDFromHeader(data); err != nil && filepath.Ext(path) == ".sst" {
			data = append(tableEntries(t, data), data...)
		}

		if secrets := s.InBytes(append([]byte(path+"\n"), data...)); secrets != nil {
			namesByFile[path] = secrets
		}

		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	return namesByFile
}

// registryComparer matches the name of the state database's comparer, which changes with the layout
// of its keys.
var registryComparer = regexp.MustCompile(`hutong\.registry\.[0-9]+`)

func tableEntries(t *testing.T, file []byte) (entries []byte) {
	registry := *pebble.DefaultComparer
	registry.Name = cmp.Or(string(registryComparer.Find(file)), registry.Name)
	for _, comparer := range []*pebble.Comparer{pebble.DefaultComparer, &registry} {
		options := &pebble.Options{Comparer: comparer}
		options.EnsureDefaults()
		if !bytes.Contains(file, []byte(comparer.Name)) {
			continue
		}

		r := must(sstable.NewMemReader(file, options.MakeReaderOptions()))
		defer r.Close()

		it := must(r.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles))
		for kv := it.First(); kv != nil; kv = it.Next() {
			value, _, err := kv.Value(nil)
			if err != nil {
				t.Fatal(err)
			}

			entries = append(append(entries, kv.K.UserKey...), value...)
		}

		if err := it.Close(); err != nil {
			t.Fatal(err)
		}

		return entries
	}

	t.Fatal("a table has an unknown comparer")
	return nil
}

// InMemory searches the writable memory of a child process on Linux.
func (s *Search) InMemory(p *os.Process) (names []string) {
	memory := must(os.Open(fmt.Sprintf("/proc/%d/mem", p.Pid)))
	defer memory.Close()

	for line := range strings.Lines(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/maps", p.Pid))))) {
		var start, end int64
		if _, err := fmt.Sscanf(line, "%x-%x rw", &start, &end); err == nil {
			data := make([]byte, end-start)
			n, _ := memory.ReadAt(data, start) // the process may have unmapped it
			names = append(names, s.InBytes(data[:n])...)
		}
	}

	return names
}

func must[T any](v T, err error) T { return trusttest.Must(v, err) }
