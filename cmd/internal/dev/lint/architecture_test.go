//go:build integration

package lint

import (
	"go/ast"
	"go/build"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The program's code must match docs/architecture.md. The store's fields and methods use no Pebble
// type, each group of packages has a package comment and a row on the page, and each function in
// the page's two call trees exists and is called by its parent.
func TestArchitecture(t *testing.T) {
	t.Chdir(repository)
	program := loadCallGraph(t, "./cmd/hutong")
	t.Run("the store hides Pebble's types", func(t *testing.T) { // see consensus/storage/store/opaque.go
		store := program.packages[module+"/consensus/storage/store"]
		if store == nil {
			t.Fatal("the program is missing the package: the test looks in the wrong place")
		}

		for _, o := range program.info.Defs {
			if o == nil || o.Pkg() != store {
				continue
			}

			v, ok := o.(*types.Var)
			if ok && v.Embedded() && store.Scope().Lookup("newCleaner").(*types.Func).Scope().Contains(o.Pos()) {
				continue // local to a function that is not inlined, so no importer reaches it
			}

			fieldOrMethod := o.Parent() == nil && o.Name() != "_"
			if fieldOrMethod && strings.Contains(o.Type().String(), "pebble/v2.") {
				t.Errorf("%s names a type of Pebble, which slows the build of every importer", o)
			}
		}
	})

	t.Run("every group of packages is documented", func(t *testing.T) { assertGroupsDocumented(t, program) })
	page, err := os.ReadFile("docs/architecture.md")
	if err != nil {
		t.Fatal(err)
	}

	findSection := func(title string) string {
		_, section, _ := strings.Cut(string(page), "\n## "+title+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		return section
	}

	for _, title := range []string{"What to read first", "Optional features"} {
		t.Run(title, func(t *testing.T) { assertLinkedPathsExist(t, findSection(title)) })
	}

	for _, title := range []string{"Life of a revocation", "Life of a verification"} {
		t.Run(title, func(t *testing.T) { assertCallTreeMatchesCode(t, program, findSection(title)) })
	}
}

// pathLink matches a link such as "[`node/mirror`](../node/mirror)".
var pathLink = regexp.MustCompile("\\[`([^`]+)`\\]\\(\\.\\./([^)]+)\\)")

// assertLinkedPathsExist checks that each link in section shows its target, and that the target exists.
func assertLinkedPathsExist(t *testing.T, section string) {
	links := pathLink.FindAllStringSubmatch(section, -1)
	if len(links) < 10 {
		t.Fatalf("recognized %d links to the source, want at least 10", len(links))
	}

	for _, link := range links {
		label := link[1]
		path := link[2]
		if label != path {
			t.Errorf("the link labelled %s leads to %s", label, path)
		}

		if _, err := os.Stat(path); err != nil {
			t.Error(err)
		}
	}
}

// assertGroupsDocumented checks the groups of the program: the directories of the two top levels
// that have packages below them.
func assertGroupsDocumented(t *testing.T, program *callGraph) {
	page, err := os.ReadFile("docs/architecture.md")
	if err != nil {
		t.Fatal(err)
	}

	groups := map[string]bool{}
	for path := range program.packages {
		parts := strings.Split(strings.TrimPrefix(path, module+"/"), "/")
		groups[parts[0]] = true
		if len(parts) > 2 {
			groups[parts[0]+"/"+parts[1]] = true
		}
	}

	for dir := range groups {
		if !strings.Contains(string(page), "["+dir+"](../"+dir+")") {
			t.Errorf("docs/architecture.md has no row for %s", dir)
		}

		if p, err := build.ImportDir(dir, 0); err != nil || p.Doc == "" {
			t.Errorf("%s has no package comment that says what belongs there: add a doc.go", dir)
		}
	}

	var rows []string
	for _, m := range regexp.MustCompile(`(?m)^\| \[node/?(\w*)\]`).FindAllStringSubmatch(string(page), -1) {
		rows = append(rows, m[1])
	}

	if !slices.Equal(rows, nodeOrder) {
		t.Errorf("docs/architecture.md lists the directories of node as %q, want %q", rows, nodeOrder)
	}
}

// journeyStep matches a list item such as "  - [`Type.method`](../package/file.go)".
var journeyStep = regexp.MustCompile("(?m)^( *)- \\[`([\\w.]+)`\\]\\(\\.\\.(/.+?\\.go)\\)")

// assertCallTreeMatchesCode checks that each function is declared in the linked file, and that its
// parent in the list calls it.
func assertCallTreeMatchesCode(t *testing.T, program *callGraph, section string) {
	steps := journeyStep.FindAllStringSubmatch(section, -1)
	if items := strings.Count(section, "- ["); len(steps) < 5 || len(steps) != items {
		t.Fatalf("recognized %d of %d steps, want all and at least 5", len(steps), items)
	}

	var parents []types.Object
	files := map[string]bool{}
	for _, step := range steps {
		depth := len(step[1]) / 2
		name := step[2]
		file := step[3]
		f := program.findDeclaration(file, name)
		if f == nil {
			t.Fatalf("%s does not declare %s", file, name)
		}

		if depth > 0 && !program.calls(parents[depth-1], f, 3) {
			t.Errorf("%s does not call %s, directly or through two other functions", shortName(parents[depth-1]), shortName(f))
		}

		parents = append(parents[:depth], f)
		files[file] = true
	}

	t.Logf("%d functions in %d files", len(steps), len(files))
}

// findDeclaration returns the function or method with this name in file, or nil.
func (r *callGraph) findDeclaration(file, name string) types.Object {
	for o := range r.bodies {
		if strings.HasSuffix(r.files.Position(o.Pos()).Filename, file) &&
			strings.HasSuffix(strings.ReplaceAll(shortName(o), ")", ""), "."+name) {
			return o
		}
	}

	return nil
}

// calls reports whether a chain of at most n references leads from one function to another.
func (r *callGraph) calls(from, to types.Object, n int) bool {
	r.reachedFrom = map[types.Object]types.Object{}
	r.queue = []types.Object{from}
	for range n {
		callers := r.queue
		r.queue = nil
		for _, caller := range callers {
			for node := range ast.Preorder(r.bodies[caller]) {
				if id, ok := node.(*ast.Ident); ok && r.info.Uses[id] != nil {
					r.addUse(r.info.Uses[id], caller)
				}
			}
		}

		if slices.Contains(r.queue, to) {
			return true
		}
	}

	return false
}
