//go:build integration

package lint

import (
	"go/types"
	"path/filepath"
	"slices"
	"testing"
)

// rawReaders maps the functions that read events without knowing whether the log is complete to the
// files that may call them.
var rawReaders = map[string][]string{
	"(trust/registry.StatusReader).Events": {"registry/log.go"},
	"(*consensus/state.ReadTx).Events":     nil,
	// doubts.go never finds a valid status
	"consensus/state.Events": {"state/readtx.go", "state/doubts.go"},
	// These scan a whole log. Their callers have checked it first.
	"(*consensus/state.ReadTx).EachSubject": {"crlimport/holds.go", "issuing/signer_reports.go"},
	"consensus/state.EachSubject":           {"state/readtx.go"},
}

// Only a registry.Log reads a status, so no interface can decide for itself whether the log is
// complete. rawReaders maps each function that reads statuses directly to the files that may call
// it.
func TestOneSourceOfStatus(t *testing.T) {
	t.Chdir(repository)
	r := loadCallGraph(t, "./cmd/hutong")
	used := map[string]bool{}
	for name, o := range r.info.Uses {
		f, ok := o.(*types.Func)
		if !ok || f.Pkg() == nil {
			continue
		}

		at := r.files.Position(name.Pos())
		file := filepath.Base(filepath.Dir(at.Filename)) + "/" + filepath.Base(at.Filename)
		if allowed, raw := rawReaders[shortName(f)]; raw && !slices.Contains(allowed, file) {
			t.Errorf("%s calls %s; open a registry.Log instead", at, shortName(f))
		}

		used[shortName(f)] = true
	}

	for name, allowed := range rawReaders {
		if !r.declares(name) {
			t.Errorf("rawReaders lists %s, which does not exist", name)
		}

		if allowed != nil && !used[name] {
			t.Errorf("nothing calls %s: the test looks in the wrong place", name)
		}
	}
}
