package spill

import (
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestBucketsKeepTheirRecordsInOneFile(t *testing.T) {
	dir := t.TempDir()
	f := NewFile(dir)
	var buckets [2]Bucket
	for i, record := range []string{"a", "bb", "ccc", "dddd", "e"} {
		b := &buckets[i%2]
		b.Buffer = append(b.Buffer, record...)
		if i < 3 {
			trusttest.Must(0, f.Spill(b))
		}
	}

	for i, want := range []string{"a|ccc|e|", "bb|dddd|"} {
		var got strings.Builder
		for chunk, err := range f.Chunks(&buckets[i]) {
			got.WriteString(string(trusttest.Must(chunk, err)) + "|")
		}

		if got.String() != want {
			t.Errorf("Chunks(bucket %d) = %q, want %q", i, &got, want)
		}
	}

	f.Close()
	if files := trusttest.Must(os.ReadDir(dir)); len(files) > 0 {
		t.Errorf("files after Close() = %v, want none", files)
	}

	var errs []error
	for _, err := range f.Chunks(&buckets[0]) {
		errs = append(errs, err)
	}

	if len(errs) != 1 || errs[0] == nil {
		t.Errorf("Chunks() after Close() yields %v, want just an error", errs)
	}
}
