//go:build integration

package operate

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/base/i18n"
)

func TestOnlyLongWorkShowsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		p := &progress{out: i18n.Printer{Out: &out}, last: time.Now()}
		file := progressReader{ReadSeeker: strings.NewReader(strings.Repeat("x", 3<<20)), progress: p, size: 3 << 20}

		for _, pause := range []time.Duration{0, progressEvery, 0} {
			time.Sleep(pause)
			if _, err := io.CopyN(io.Discard, file, 1<<20); err != nil {
				t.Fatal(err)
			}
		}

		if got, want := out.String(), "copied 1 of 3 MiB\n"; got != want {
			t.Errorf("progress = %q, want %q", got, want)
		}
	})
}
