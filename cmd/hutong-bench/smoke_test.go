//go:build release

package main

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// TestSmoke runs testdata/smoke: whole benchmarks at their smallest size. No figure fails it.
func TestSmoke(t *testing.T) {
	tier.RequireTool(t, "pg_config")
	testscript.Run(t, testscript.Params{Dir: "testdata/smoke", RequireExplicitExec: true, RequireUniqueNames: true})
}
