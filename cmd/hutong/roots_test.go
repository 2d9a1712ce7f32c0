//go:build integration

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/trust/trusttest/conformance"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// The scripts in testdata/conformance found a federation on China's real root certificates, which
// they find in $REAL, and check each command's exit code and output.
func TestConformanceRoots(t *testing.T) {
	t.Parallel()
	pki := filepath.Join(conformance.Dir(t), "..", "cases", "real", "pki")
	if _, err := os.Stat(pki); err != nil {
		tier.SkipOrFail(t, "the real roots: "+err.Error())
	}

	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/conformance",
		RequireExplicitExec: true,
		Cmds:                scriptCommands(),
		Setup: func(env *testscript.Env) error {
			env.Setenv("REAL", pki)
			return setUpScript(env)
		},
	})
}
