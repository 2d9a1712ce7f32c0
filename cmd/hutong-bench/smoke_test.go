//go:build release

package main

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// Each script in testdata/smoke runs a whole benchmark at its smallest size, and checks that it
// finishes and prints the expected output. Speed is not checked.
func TestSmoke(t *testing.T) {
	tier.RequireTool(t, "pg_config")
	testscript.Run(t, testscript.Params{Dir: "testdata/smoke", RequireExplicitExec: true, RequireUniqueNames: true})
}
