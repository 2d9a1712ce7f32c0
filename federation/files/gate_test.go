package files_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/federation/files/filestest"
)

func TestGateMakesTheFaultsThatItCounts(t *testing.T) {
	const (
		files   = 100
		content = "0123456789"
	)
	cfg := filestest.GateConfig{
		From:     t.TempDir(),
		To:       t.TempDir(),
		Seed:     1,
		Lose:     0.2,
		Repeat:   0.2,
		Delay:    0.2,
		Truncate: 0.2,
		Move:     true,
	}
	for i := range files {
		if err := os.WriteFile(filepath.Join(cfg.From, fmt.Sprint(i)), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	g := filestest.NewGate(cfg)
	after := func(rounds int) (arrived, whole int) {
		for range rounds {
			if err := g.Step(); err != nil {
				t.Fatal(err)
			}
		}

		for i := range files {
			data, err := os.ReadFile(filepath.Join(cfg.To, fmt.Sprint(i)))
			if err == nil {
				arrived++
			}

			if string(data) == content {
				whole++
			}
		}

		return arrived, whole
	}

	if arrived, whole := after(1); whole != 0 || arrived != files-g.Counts().Lost-g.Counts().Delayed {
		t.Errorf("after one round %d files are there and %d whole, with %+v; want halves of those on time",
			arrived, whole, g.Counts())
	}

	arrived, whole := after(15)
	c := g.Counts()
	if arrived != files-c.Lost || whole != arrived-c.Truncated || min(c.Lost, c.Repeated, c.Delayed, c.Truncated) == 0 {
		t.Errorf("%d files are there and %d whole, which does not fit %+v", arrived, whole, c)
	}

	if left, _ := os.ReadDir(cfg.From); len(left) != 0 {
		t.Errorf("%d files were not moved away", len(left))
	}
}
