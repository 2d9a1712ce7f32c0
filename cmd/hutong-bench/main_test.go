package main

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestMain(m *testing.M) { testscript.Main(m, map[string]func(){"hutong-bench": main}) }

// TestScripts runs testdata/script: one file a behaviour.
func TestScripts(t *testing.T) {
	tier.Integration.Require(t)
	testscript.Run(t, testscript.Params{Dir: "testdata/script", RequireExplicitExec: true, RequireUniqueNames: true})
}
