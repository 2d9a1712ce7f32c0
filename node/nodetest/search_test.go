package nodetest_test

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/simplifiedchinese"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/sm3"
	"github.com/hutong-project/hutong/trust/sm4/atrest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A search looks for secrets in their usual encodings, and for their unkeyed digests, which allow guessing.
type search map[string]string // pattern → secret

func searchFor(secrets ...string) search {
	s := search{}
	for _, secret := range secrets {
		digest, gb := sm3.Sum([]byte(secret)), must(simplifiedchinese.GB18030.NewEncoder().String(secret))
		for _, form := range []string{secret, gb, url.QueryEscape(secret), strings.Trim(strconv.QuoteToASCII(secret), `"`), string(digest[:])} {
			s[form], s[hex.EncodeToString([]byte(form))] = secret, secret
			for skip := range 3 { // one of the three alignments matches
				whole := []byte(form[skip:][:(len(form)-skip)/3*3])
				s[base64.StdEncoding.EncodeToString(whole)], s[base64.URLEncoding.EncodeToString(whole)] = secret, secret
			}
		}
	}
	return s
}

// in returns the secrets in data, in its zstd frames and in its ZIP entries.
func (s search) in(data []byte) (found []string) {
	data = bytes.TrimRight(data, "\x00")
	all := [][]byte{data}
	for rest := range from(data, "\x28\xb5\x2f\xfd") {
		r := must(zstd.NewReader(bytes.NewReader(rest), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(32<<20)))
		plain, _ := io.ReadAll(r) // other data follows the frame
		all = append(all, plain)
		r.Close()
	}
	for rest := range from(data, "PK\x03\x04") {
		if len(rest) > 30 {
			start := 30 + int(binary.LittleEndian.Uint16(rest[26:])) + int(binary.LittleEndian.Uint16(rest[28:]))
			plain, _ := io.ReadAll(flate.NewReader(bytes.NewReader(rest[min(start, len(rest)):])))
			all = append(all, plain)
		}
	}
	for pattern, secret := range s {
		if !slices.Contains(found, secret) && slices.ContainsFunc(all, func(b []byte) bool { return bytes.Contains(b, []byte(pattern)) }) {
			found = append(found, secret)
		}
	}
	return found
}

// from yields each suffix of data that starts with magic.
func from(data []byte, magic string) func(func([]byte) bool) {
	return func(yield func([]byte) bool) {
		for i := bytes.Index(data, []byte(magic)); i >= 0 && yield(data[i:]); i = bytes.Index(data, []byte(magic)) {
			data = data[i+1:]
		}
	}
}

// inDir returns the secrets by file. It decodes Pebble's tables, including deleted entries. Pebble's log and the Raft log are uncompressed.
func (s search) inDir(t *testing.T, dir string) map[string][]string {
	found := map[string][]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		data := must(os.ReadFile(path))
		if _, err := atrest.KeyOf(data); err != nil && filepath.Ext(path) == ".sst" {
			data = append(tableEntries(t, data), data...)
		}
		if secrets := s.in(append([]byte(path), data...)); secrets != nil {
			found[path] = secrets
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func tableEntries(t *testing.T, file []byte) (entries []byte) {
	registry := *pebble.DefaultComparer
	registry.Name = "hutong.registry.2"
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

// inMemory searches the writable memory of a child process on Linux.
func (s search) inMemory(p *os.Process) (found []string) {
	memory := must(os.Open(fmt.Sprintf("/proc/%d/mem", p.Pid)))
	defer memory.Close()
	for line := range strings.Lines(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/maps", p.Pid))))) {
		var start, end int64
		if _, err := fmt.Sscanf(line, "%x-%x rw", &start, &end); err == nil {
			data := make([]byte, end-start)
			n, _ := memory.ReadAt(data, start) // the process may have unmapped it
			found = append(found, s.in(data[:n])...)
		}
	}
	return found
}

func TestSearchFindsEncodedSecrets(t *testing.T) {
	// Compression replaces the secret's halves with references to their earlier occurrences.
	text := []byte(strings.Repeat(purpose[:12]+"-"+purpose[12:]+"+", 50) + purpose)
	dir := t.TempDir()
	db := must(pebble.Open(dir, &pebble.Options{DisableWAL: true}))
	for _, err := range []error{db.Set([]byte("k"), text, pebble.NoSync), db.Flush(), db.Close()} {
		if err != nil {
			t.Fatal(err)
		}
	}
	files := map[string][]byte{
		"zstd":   must(zstd.NewWriter(nil)).EncodeAll(text, nil),
		"zip":    must(ofdbuild.Document("a", string(text)).Zip()),
		"base64": base64.StdEncoding.AppendEncode(nil, text),
		"hex":    hex.AppendEncode(nil, text),
	}
	for name, data := range files {
		if err := os.WriteFile(filepath.Join(dir, name), slices.Concat([]byte("before"), data, []byte("after")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	found := searchFor(purpose).inDir(t, dir)
	if len(found) != len(files)+1 {
		t.Errorf("found %v, want each file and Pebble's table", found)
	}
	for path := range found {
		if bytes.Contains(must(os.ReadFile(path)), []byte(purpose)) {
			t.Errorf("%s needs no decoding", path)
		}
	}
}

func must[T any](v T, err error) T { return trusttest.Must(v, err) }
