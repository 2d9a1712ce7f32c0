package issuer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/tools/connector"
)

func TestOnlyDryRunFailsForGaps(t *testing.T) {
	outcome := connector.PassOutcome{
		Store: new(connector.StoreOutcome),
		Gaps:  connector.Gaps{InForce: 100, TurnedAway: 30, Problems: map[string]int{"bad-time": 6}},
	}
	for i := range maxPrintedTypes + 2 {
		ungranted := connector.UngrantedType{Authority: "A", Type: fmt.Sprint("T", i), Count: 2}
		outcome.Gaps.Ungranted = append(outcome.Gaps.Ungranted, ungranted)
	}

	for isDryRun, wantCode := range map[bool]int{true: cli.ExitIndeterminate, false: 0} {
		f := &syncFlags{Config: connector.Config{StateDir: t.TempDir(), DryRun: isDryRun}}
		code, output := finishPass(f, &outcome, nil)
		if code != wantCode {
			t.Errorf("exit code with DryRun = %t is %d, want %d", isDryRun, code, wantCode)
		}

		rest := output
		for _, want := range []string{
			"Licences in force: 100. At least 30", "24: the type is not granted", "A T0: 2", "and 2 more", "6: a date",
		} {
			var isFound bool
			if _, rest, isFound = strings.Cut(rest, want); !isFound {
				t.Fatalf("output = %q, want %q after the earlier lines", output, want)
			}
		}
	}
}
