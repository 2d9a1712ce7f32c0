package files_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/federation/files/filestest"
)

// The simulated gate moves files between two directories, and loses, repeats, delays and truncates
// some. Its counts match what arrives. No file is complete after only one round.
func TestGateMakesTheFaultsThatItCounts(t *testing.T) {
	const (
		fileCount = 100
		content   = "0123456789"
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
	for i := range fileCount {
		if err := os.WriteFile(filepath.Join(cfg.SourceDir, fmt.Sprint(i)), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	g := filestest.NewGate(cfg)
	runRoundsAndCount := func(rounds int) (arrived, complete int) {
		for range rounds {
			if err := g.Step(); err != nil {
				t.Fatal(err)
			}
		}

		for i := range fileCount {
			data, err := os.ReadFile(filepath.Join(cfg.DestDir, fmt.Sprint(i)))
			if err == nil {
				arrived++
			}

			if string(data) == content {
				complete++
			}
		}

		return arrived, complete
	}

	arrived, complete := runRoundsAndCount(1)
	if complete != 0 {
		t.Errorf("after one round: complete files = %v, want 0", complete)
	}

	if arrived != fileCount-g.Counts().Lost-g.Counts().Delayed {
		t.Errorf("after one round: %d files have arrived, want all that are neither lost nor delayed: %+v",
			arrived, g.Counts())
	}

	arrived, complete = runRoundsAndCount(15)
	c := g.Counts()
	if arrived != fileCount-c.Lost {
		t.Errorf("arrived files = %v, want %v", arrived, fileCount-c.Lost)
	}

	if complete != arrived-c.Truncated {
		t.Errorf("complete files = %v, want %v", complete, arrived-c.Truncated)
	}

	if min(c.Lost, c.Repeated, c.Delayed, c.Truncated) == 0 {
		t.Errorf("Counts() = %+v, want some faults of each kind", c)
	}

	if left, _ := os.ReadDir(cfg.SourceDir); len(left) != 0 {
		t.Errorf("%d files were not moved away", len(left))
	}
}
