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

// A component is a module whose code is linked into a shipped program, or the standard library.
type component struct {
	path, version string
	sum           string          // as in go.sum; empty for Hutong and the standard library
	dir           string          // of its source on this machine; no output contains it
	packages      map[string]bool // the directories of its linked packages, relative to dir
	imports       map[string]bool // the paths of the other components that those packages import
	licenceTerms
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

// listComponents returns the components of the build's programs. Hutong comes first, and the
// others are sorted by path. It fails if a binary was built from modules that differ from those of
// the source tree, or if the licence of a component is not allowed.
func (b build) listComponents() ([]*component, error) {
	env, err := runGo(nil, "env", "GOROOT", "GOVERSION")
	if err != nil {
		return nil, err
	}

	goroot, goVersion, _ := strings.Cut(strings.TrimSpace(string(env)), "\n")

	var packages []goPackage
	for _, binary := range b.programs() {
		binaryPackages, err := linkedPackages(binary, goVersion)
		if err != nil {
			return nil, fmt.Errorf("listing the packages of %s: %w", binary, err)
		}

		packages = append(packages, binaryPackages...)
	}

	mainModule := packages[len(packages)-1].Module // a program is listed after its imports
	components, err := groupPackages(
		packages,
		newComponent(mainModule.Path, "v"+b.version, "", mainModule.Dir),
		newComponent(standardLibrary, strings.TrimPrefix(goVersion, "go"), "", goroot),
	)
	if err != nil {
		return nil, err
	}

	return components, readAllTerms(components)
}

func newComponent(path, version, sum, dir string) *component {
	return &component{
		path:     path,
		version:  version,
		sum:      sum,
		dir:      dir,
		packages: map[string]bool{},
		imports:  map[string]bool{},
	}
}

// groupPackages assigns each package to its component. A package must come after those that it
// imports.
func groupPackages(packages []goPackage, mainComponent, stdlib *component) ([]*component, error) {
	dependencies := map[string]*component{stdlib.path: stdlib}
	owners := map[string]*component{} // by import path
	for _, pkg := range packages {
		owner := mainComponent
		switch m := pkg.Module; {
		case m == nil:
			// Only the licence at Go's root applies. The vendored packages repeat it, and that of
			// crypto/internal/boring is for a GOEXPERIMENT that build.sh refuses.
			owners[pkg.ImportPath] = stdlib
			continue
		case m.Replace != nil && !strings.HasPrefix(m.Replace.Path, "./"):
			return nil, fmt.Errorf("%s is replaced by %s, which is outside the source tree", m.Path, m.Replace.Path)
		case !m.Main && m.Replace == nil:
			owner = cmp.Or(dependencies[m.Path], newComponent(m.Path, m.Version, m.Sum, m.Dir))
			dependencies[m.Path] = owner
		}

		owners[pkg.ImportPath] = owner
		owner.packages["."+strings.TrimPrefix(pkg.Dir, owner.dir)] = true
		for _, name := range pkg.Imports {
			if imported := owners[name]; imported != nil && imported != owner {
				owner.imports[imported.path] = true
			}
		}
	}

	return append([]*component{mainComponent}, slices.SortedFunc(maps.Values(dependencies), func(a, b *component) int {
		return cmp.Compare(a.path, b.path)
	})...), nil
}

// linkedPackages returns the packages of a binary. The linker records only modules, so
// linkedPackages asks the go command with the recorded settings, and requires that both name the
// same modules.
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

	binaryVersions := map[string]string{standardLibrary: info.GoVersion}
	sourceVersions := map[string]string{standardLibrary: goVersion}
	for _, m := range info.Deps {
		binaryVersions[m.Path] = m.Version
	}

	for _, p := range packages {
		if m := p.Module; m != nil && !m.Main {
			sourceVersions[m.Path] = m.Version
		}
	}

	for _, path := range slices.AppendSeq(slices.Collect(maps.Keys(binaryVersions)), maps.Keys(sourceVersions)) {
		if binaryVersions[path] != sourceVersions[path] {
			return nil, fmt.Errorf("the binary has version %q of %s, but the source tree has %q",
				binaryVersions[path], path, sourceVersions[path])
		}
	}

	return packages, nil
}

// listPackages returns a package and its direct and indirect imports. Each package comes after
// those that it imports.
func listPackages(env []string, args ...string) (packages []goPackage, err error) {
	out, err := runGo(env, append([]string{"list", "-deps", "-json=ImportPath,Dir,Imports,Module"}, args...)...)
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

func runGo(env []string, args ...string) ([]byte, error) {
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("running go %s: %w", args[0], err)
	}

	return out, nil
}
