package main

import (
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

const pilotPage = "../../docs/pilot.md"

func TestPilotIsShort(t *testing.T) {
	page := string(trusttest.Must(os.ReadFile(pilotPage)))
	page, _, _ = strings.Cut(page, "\n## What to measure")
	setUp, database, _ := strings.Cut(page, "\n## Connect an authority's database")
	if got := append(findCommands(setUp, "hutong "), findCommands(setUp, "cd ")...); len(got) == 0 || len(got) > 5 {
		t.Errorf("a verdict and a revocation take the commands %q, want 1 to 5", got)
	}

	if got := findCommands(database, "hutong "); len(got) == 0 || len(got) > 3 {
		t.Errorf("connecting a database takes the commands %q, want 1 to 3", got)
	}
}
