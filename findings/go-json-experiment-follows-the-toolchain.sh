#!/usr/bin/env bash
# Software: github.com/go-json-experiment/json v0.0.0-20260820222146-c27c302e5fc3 under Go 1.26.8 and Go 1.27.0.
# Behaviour: pinning the module does not pin the parser. Built with Go 1.27, or with GOEXPERIMENT=jsonv2, the module is a list of aliases for the
#   toolchain's encoding/json/v2 and jsontext; only an older toolchain compiles the module's own code.
# Affects: programs that must decide alike on several machines, such as replicas of a state machine or verifiers of signed JSON lists. Two
#   builds of one commit with one go.sum read documents with two different parsers, and a fix in the module reaches only one of them.
# Needs: Go (it fetches both toolchains as modules). Works in a temporary directory.
set -euo pipefail
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
cat >main.go <<'GO'
package main

import (
	"fmt"
	"reflect"
	"runtime"

	"github.com/go-json-experiment/json/jsontext"
)

func main() {
	fmt.Println(runtime.Version(), "decodes with", reflect.TypeFor[jsontext.Decoder]().PkgPath())
}
GO
export GOFLAGS=-mod=mod GOWORK=off
go mod init probe 2>/dev/null
go get github.com/go-json-experiment/json@v0.0.0-20260820222146-c27c302e5fc3 2>/dev/null
{
  GOTOOLCHAIN=go1.26.8 go run .
  GOTOOLCHAIN=go1.26.8 GOEXPERIMENT=jsonv2 go run .
  GOTOOLCHAIN=go1.27.0 go run .
} | tee seen
diff seen - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
go1.26.8 decodes with github.com/go-json-experiment/json/jsontext
go1.26.8-X:jsonv2 decodes with encoding/json/jsontext
go1.27.0 decodes with encoding/json/jsontext
WANT
