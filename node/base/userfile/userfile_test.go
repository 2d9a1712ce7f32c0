package userfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func writeFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}

	return path
}

func TestReadAcceptsItsLimit(t *testing.T) {
	path := writeFile(t, "\ufeffabc")
	if got, err := Read(path, 6); err != nil || string(got) != "\ufeffabc" {
		t.Errorf("Read(6 bytes, 6) = %q, %v, want the bytes", got, err)
	}

	if _, err := Read(path, 5); !strings.Contains(fmt.Sprint(err), path+" exceeds 5 bytes") {
		t.Errorf("Read(6 bytes, 5) = %v, want the file and the limit", err)
	}
}

func TestLargeFileIsRefusedUnread(t *testing.T) {
	path := writeFile(t, "")
	if err := os.Truncate(path, 300<<20); err != nil {
		t.Fatal(err)
	}

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := Read(path, MaxSheetBytes)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || allocated > 1<<20 {
		t.Errorf("Read() = %v after allocating %d bytes, want a refusal without a buffer", err, allocated)
	}
}

func TestPipeIsLimited(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()

	go w.WriteString("abcdef")
	if _, err := ReadOpen(r, 5); !errors.As(err, new(*TooLargeError)) {
		t.Errorf("ReadOpen(an open pipe with 6 bytes, 5) = %v, want a TooLargeError", err)
	}
}

func TestReadTextAndParseDecodeUTF16(t *testing.T) {
	path := writeFile(t, "\xff\xfea\x00")
	if got, err := ReadText(path); err != nil || string(got) != "a" {
		t.Errorf("ReadText() = %q, %v, want a", got, err)
	}

	got, err := Parse(path, 4, func(text []byte) (string, error) { return string(text), nil })
	if err != nil || got != "a" {
		t.Errorf("Parse() = %q, %v, want a", got, err)
	}
}

func TestOnlyTheRightKindOfFileMayBeLarge(t *testing.T) {
	const maxBytes = 500 << 20
	for content, want := range map[string]int64{"\ufeff {": maxBytes, "identifier,status": MaxSmallBytes} {
		if got := LimitFor(writeFile(t, content), maxBytes, StartsWithBrace); got != want {
			t.Errorf("LimitFor(%q) = %d, want %d", content, got, want)
		}
	}
}
