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
		SourceDir:    t.TempDir(),
		DestDir:      t.TempDir(),
		Seed:         1,
		LossRate:     0.2,
		RepeatRate:   0.2,
		DelayRate:    0.2,
		TruncateRate: 0.2,
		MovesFiles:   true,
	}
	for i := range files {
		if err := os.WriteFile(filepath.Join(cfg.SourceDir, fmt.Sprint(i)), []byte(content), 0o600); err != nil {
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
			data, err := os.ReadFile(filepath.Join(cfg.DestDir, fmt.Sprint(i)))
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

	if left, _ := os.ReadDir(cfg.SourceDir); len(left) != 0 {
		t.Errorf("%d files were not moved away", len(left))
	}
}
