package records

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/older"
)

// A probe is one measurement, for this build and the older one. R must survive encoding/json.
type probe[R any] struct {
	name   string
	run    func(ctx context.Context, dir string) (R, error) // dir is empty
	source string                                           // a Go file for the older build, whose function Run is like run
}

// oldPaths gives the packages that probes import their paths in commit ef91f5c3.
var oldPaths = strings.NewReplacer(
	"/node/ops/auditlog", "/node/auditlog",
	"/trust/crypto/", "/trust/",
	"/trust/credential/identifier", "/trust/identifier",
	"/node/services/", "/node/",
	"/node/keys/", "/node/",
	"/node/localnet/", "/node/",
)

var packageClause = regexp.MustCompile(`(?m)^package \w+$`)

const probeMain = `package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
)

func main() {
	result, err := Run(context.Background(), os.Args[1])
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(result)
	}
	if err != nil {
		log.Fatal(err)
	}
}
`

// measure returns the results of both builds. old is zero without a baseline.
func (p probe[R]) measure(ctx context.Context, o Options) (this, old R, err error) {
	if o.Baseline != "" {
		o.Progress(p.name + " of " + o.Baseline)
		if old, err = inScratch(func(dir string) (R, error) { return p.runOld(ctx, o.Baseline, dir) }); err != nil {
			return this, old, fmt.Errorf("measuring %s of %s, which --baseline '' leaves out: %w", p.name, o.Baseline, err)
		}
	}
	o.Progress(p.name)
	if this, err = inScratch(func(dir string) (R, error) { return p.run(ctx, dir) }); err != nil {
		err = fmt.Errorf("measuring %s: %w", p.name, err)
	}
	return this, old, err
}

func (p probe[R]) runOld(ctx context.Context, commit, dir string) (result R, err error) {
	source := packageClause.ReplaceAllString(oldPaths.Replace(p.source), "package main")
	files := map[string][]byte{"probe.go": []byte(source), "probe_main.go": []byte(probeMain)}
	program, err := older.Build(ctx, commit, dir, files, "probe.go", "probe_main.go")
	if err != nil {
		return result, err
	}
	out, err := inScratch(func(data string) (string, error) { return older.Output(ctx, exec.CommandContext(ctx, program, data)) })
	if err == nil {
		err = json.Unmarshal([]byte(out), &result)
	}
	return result, err
}

// inScratch calls f with a new directory, and removes it afterwards.
func inScratch[R any](f func(dir string) (R, error)) (none R, err error) {
	dir, err := os.MkdirTemp("", "hutong-bench-records-")
	if err != nil {
		return none, err
	}
	defer os.RemoveAll(dir)
	return f(dir)
}
