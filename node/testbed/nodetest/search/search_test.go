//go:build integration

package search

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
)

const purpose = "办理异地公积金贷款"

// The constant purpose is the secret. The search must find it in five encoded files and a database
// table, none of which contains it literally.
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
		"zstd":     must(zstd.NewWriter(nil)).EncodeAll(text, nil),
		"zip":      must(ofdbuild.Document("a", string(text)).Zip()),
		"base64":   base64.StdEncoding.AppendEncode(nil, text),
		"capitals": bytes.ToUpper(hex.AppendEncode(nil, text)),
		"hex":      hex.AppendEncode(nil, text),
	}
	for name, data := range files {
		err := os.WriteFile(filepath.Join(dir, name), slices.Concat([]byte("before"), data, []byte("after")), 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}

	found := ForTexts(purpose).InDir(t, dir)
	if len(found) != len(files)+1 {
		t.Errorf("found %v, want each file and Pebble's table", found)
	}

	for path := range found {
		if bytes.Contains(must(os.ReadFile(path)), []byte(purpose)) {
			t.Errorf("%s needs no decoding", path)
		}
	}
}
