//go:build integration

package verify

import "testing"

func TestProgressLine(t *testing.T) {
	sum := &batchSummary{Lines: 1200, Valid: 1198}
	for _, c := range []struct {
		size, read int64
		want       string
	}{
		{0, 500, "1200 results, 2 not valid"},
		{1000, 0, "[                        ]   0 %  1200 results, 2 not valid"},
		{1000, 500, "[============            ]  50 %  1200 results, 2 not valid"},
		{1000, 2000, "[========================] 100 %  1200 results, 2 not valid"}, // the file grew
	} {
		if got := (&progress{size: c.size}).line(c.read, sum); got != c.want {
			t.Errorf("line(%d of %d) = %q, want %q", c.read, c.size, got, c.want)
		}
	}
}
