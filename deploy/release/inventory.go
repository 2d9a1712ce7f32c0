package main

import (
	"bytes"
	"cmp"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// standardLibrary is the name that Go's vulnerability database gives to the standard library.
const standardLibrary = "stdlib"

// A part is a module of which a shipped program contains code, or the standard library.
type part struct {
	path, version string
	sum           string          // as in go.sum; empty for Hutong and the standard library
	dir           string          // of its source on this machine; no output contains it
	packages      map[string]bool // the directories of its linked packages, relative to dir
	imports       map[string]bool // the paths of the other parts that those packages import
	terms
}

// A goPackage is what `go list -json` says about a package. Module is nil in the standard library.
type goPackage struct {
	ImportPath, Dir string
	Imports         []string
	Module          *struct {
		Path, Version, Sum, Dir string
		Main                    bool
		Replace                 *struct{ Path string }
	}
}

// inventory returns the parts of hutong, of the WebAssembly verifier inside it, and of hutong-sdf:
// Hutong first, the others by path. It fails if a binary was built from other modules than the
// source tree has, or if the licence of a part is not allowed.
func (b build) inventory() ([]*part, error) {
	env, err := goCommand(nil, "env", "GOROOT", "GOVERSION")
	if err != nil {
		return nil, err
	}

	goroot, goVersion, _ := strings.Cut(strings.TrimSpace(string(env)), "\n")

	// debug/buildinfo does not read WebAssembly, so only the source tree describes the verifier.
	packages, err := listPackages([]string{"GOOS=js", "GOARCH=wasm"}, "./cmd/hutong-wasm")
	if err != nil {
		return nil, err
	}

	for _, binary := range []string{b.binary, b.binary + "-sdf"} {
		linked, err := linkedPackages(binary, goVersion)
		if err != nil {
			return nil, fmt.Errorf("listing the packages of %s: %w", binary, err)
		}

		packages = append(packages, linked...)
	}

	program := packages[len(packages)-1].Module // a program is listed after its imports
	parts, err := group(
		packages,
		newPart(program.Path, "v"+b.version, "", program.Dir),
		newPart(standardLibrary, strings.TrimPrefix(goVersion, "go"), "", goroot),
	)
	if err != nil {
		return nil, err
	}

	return parts, readAllTerms(parts)
}

func newPart(path, version, sum, dir string) *part {
	return &part{
		path:     path,
		version:  version,
		sum:      sum,
		dir:      dir,
		packages: map[string]bool{},
		imports:  map[string]bool{},
	}
}

// group assigns each package to its part. A package must come after those that it imports.
func group(packages []goPackage, own, standard *part) ([]*part, error) {
	others := map[string]*part{standard.path: standard}
	owners := map[string]*part{} // by import path
	for _, p := range packages {
		owner := own
		switch m := p.Module; {
		case m == nil:
			// Only the licence at Go's root applies. The vendored packages repeat it, and that of
			// crypto/internal/boring is for a GOEXPERIMENT that build.sh refuses.
			owners[p.ImportPath] = standard
			continue
		case m.Replace != nil && !strings.HasPrefix(m.Replace.Path, "./"):
			return nil, fmt.Errorf("%s is replaced by %s, which is outside the source tree", m.Path, m.Replace.Path)
		case !m.Main && m.Replace == nil:
			owner = cmp.Or(others[m.Path], newPart(m.Path, m.Version, m.Sum, m.Dir))
			others[m.Path] = owner
		}

		owners[p.ImportPath] = owner
		owner.packages["."+strings.TrimPrefix(p.Dir, owner.dir)] = true
		for _, name := range p.Imports {
			if imported := owners[name]; imported != nil && imported != owner {
				owner.imports[imported.path] = true
			}
		}
	}

	return append([]*part{own}, slices.SortedFunc(maps.Values(others), func(a, b *part) int {
		return cmp.Compare(a.path, b.path)
	})...), nil
}

// linkedPackages returns the packages of a binary. The linker records only modules, so it asks the
// go command with the recorded settings, and requires that both name the same modules.
func linkedPackages(binary, goVersion string) ([]goPackage, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return nil, err
	}

	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}

	var env []string
	for _, name := range []string{"GOOS", "GOARCH", "CGO_ENABLED"} {
		env = append(env, name+"="+settings[name])
	}

	packages, err := listPackages(env, "-tags="+settings["-tags"], info.Path)
	if err != nil {
		return nil, err
	}

	recorded := map[string]string{standardLibrary: info.GoVersion}
	listed := map[string]string{standardLibrary: goVersion}
	for _, m := range info.Deps {
		recorded[m.Path] = m.Version
	}

	for _, p := range packages {
		if m := p.Module; m != nil && !m.Main {
			listed[m.Path] = m.Version
		}
	}

	for _, path := range slices.AppendSeq(slices.Collect(maps.Keys(recorded)), maps.Keys(listed)) {
		if recorded[path] != listed[path] {
			return nil, fmt.Errorf("the binary has version %q of %s, and the source tree %q",
				recorded[path], path, listed[path])
		}
	}

	return packages, nil
}

// listPackages returns a package after all that it imports, directly or not.
func listPackages(env []string, args ...string) (packages []goPackage, err error) {
	out, err := goCommand(env, append([]string{"list", "-deps", "-json=ImportPath,Dir,Imports,Module"}, args...)...)
	if err != nil {
		return nil, err
	}

	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}

		packages = append(packages, p)
	}

	return packages, nil
}

func goCommand(env []string, args ...string) ([]byte, error) {
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("running go %s: %w", args[0], err)
	}

	return out, nil
}
