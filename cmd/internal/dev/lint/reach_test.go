//go:build integration

package lint

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A callGraph is the code reachable from some functions of this module. It overestimates: an
// interface call reaches all methods of that name, and a type reaches the methods that libraries
// call implicitly.
type callGraph struct {
	files       *token.FileSet
	packages    map[string]*types.Package // of this module, by path
	info        *types.Info
	bodies      map[types.Object]ast.Node
	methods     map[string][]*types.Func // of this module, by name
	reachedFrom map[types.Object]types.Object
	queue       []types.Object
}

// implicitMethods lists the methods that fmt and the JSON and CBOR codecs call implicitly.
var implicitMethods = []string{
	"UnmarshalText", "MarshalText", "UnmarshalJSON", "MarshalJSON", "UnmarshalCBOR", "MarshalCBOR", "IsZero",
	"String", "Error",
}

// loadCallGraph loads a package and its imports. It does not follow calls into other modules or into
// the packages in beyond.
func loadCallGraph(t *testing.T, root string, beyond ...string) *callGraph {
	t.Helper()
	const form = "{{.ImportPath}}\t{{.Export}}\t{{.Dir}}\t{{join .GoFiles \",\"}}"
	list := exec.Command("go", "list", "-export", "-deps", "-f", form, root)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("listing what %s imports: %v", root, err)
	}

	exports := map[string]string{}
	r := &callGraph{
		files:       token.NewFileSet(),
		packages:    map[string]*types.Package{},
		bodies:      map[types.Object]ast.Node{},
		methods:     map[string][]*types.Func{},
		reachedFrom: map[types.Object]types.Object{},
		info: &types.Info{
			Uses:  map[*ast.Ident]types.Object{},
			Defs:  map[*ast.Ident]types.Object{},
			Types: map[ast.Expr]types.TypeAndValue{},
		},
	}
	compiled := importer.ForCompiler(r.files, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})

	config := types.Config{Importer: importerFunc(func(path string) (*types.Package, error) {
		if p := r.packages[path]; p != nil {
			return p, nil
		}

		return compiled.Import(path)
	})}

	for line := range strings.Lines(string(out)) { // what is imported comes before who imports it
		part := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		path := part[0]
		exports[path] = part[1]
		dir, own := strings.CutPrefix(path, module+"/")
		if !own || part[3] == "" { // a package may consist of tests
			continue
		}

		var files []*ast.File
		for name := range strings.SplitSeq(part[3], ",") {
			file, err := parser.ParseFile(r.files, filepath.Join(part[2], name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}

			files = append(files, file)
		}

		if r.packages[path], err = config.Check(path, r.files, files, r.info); err != nil {
			t.Fatal(err)
		}

		if slices.Contains(beyond, dir) {
			continue
		}

		for _, file := range files {
			r.addFile(file)
		}
	}

	return r
}

type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

func (r *callGraph) addFile(file *ast.File) {
	for _, d := range file.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			f := r.info.Defs[d.Name].(*types.Func)
			r.bodies[f] = d
			if d.Recv != nil {
				r.methods[f.Name()] = append(r.methods[f.Name()], f)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if v, ok := spec.(*ast.ValueSpec); ok {
					for _, name := range v.Names {
						r.bodies[r.info.Defs[name]] = v
					}
				}
			}
		}
	}
}

// add records that by uses o, a function or variable of this module.
func (r *callGraph) add(o, by types.Object) {
	if f, ok := o.(*types.Func); ok {
		o = f.Origin()
	}

	if r.bodies[o] == nil {
		return
	}

	if _, known := r.reachedFrom[o]; !known {
		r.reachedFrom[o] = by
		r.queue = append(r.queue, o)
	}
}

// addRoot adds the function or method with this name, such as (*consensus/state.Machine).Apply.
func (r *callGraph) addRoot(t *testing.T, name string) {
	t.Helper()
	for o := range r.bodies {
		if f, ok := o.(*types.Func); ok && shortName(f) == name {
			r.add(f, nil)
			return
		}
	}

	t.Fatalf("there is no %s: the test looks in the wrong place", name)
}

// walk calls visit for each syntax node of the reachable code.
func (r *callGraph) walk(visit func(in types.Object, n ast.Node)) {
	for len(r.queue) > 0 {
		o := r.queue[0]
		r.queue = r.queue[1:]
		ast.Inspect(r.bodies[o], func(n ast.Node) bool {
			if n == nil {
				return false
			}

			visit(o, n)
			if id, ok := n.(*ast.Ident); ok && r.info.Uses[id] != nil {
				r.addUse(r.info.Uses[id], o)
			}

			return true
		})
	}
}

func (r *callGraph) addUse(used, by types.Object) {
	r.add(used, by)
	switch used := used.(type) {
	case *types.Func:
		if receiver := used.Signature().Recv(); receiver != nil && types.IsInterface(receiver.Type()) {
			for _, m := range r.methods[used.Name()] {
				r.add(m, by)
			}
		}
	case *types.TypeName:
		for _, name := range implicitMethods {
			for _, m := range r.methods[name] {
				receiver := m.Signature().Recv().Type()
				if pointer, ok := receiver.(*types.Pointer); ok {
					receiver = pointer.Elem()
				}

				if types.Identical(receiver, used.Type()) {
					r.add(m, by)
				}
			}
		}
	}
}

// pathTo returns the chain of references that leads to o.
func (r *callGraph) pathTo(o types.Object) string {
	steps := []string{shortName(o)}
	for o = r.reachedFrom[o]; o != nil; o = r.reachedFrom[o] {
		steps = append(steps, shortName(o))
	}

	slices.Reverse(steps)
	return strings.Join(steps, " → ")
}

// shortName names an object without this module's path.
func shortName(o types.Object) string {
	name := o.Name()
	if f, ok := o.(*types.Func); ok {
		name = f.Origin().FullName()
	} else if o.Pkg() != nil {
		name = o.Pkg().Path() + "." + name
	}

	return strings.ReplaceAll(name, module+"/", "")
}

// declares reports whether the loaded packages declare name, in the form that shortName returns. A rule
// that refers to a function by name uses it to notice when the function is renamed.
func (r *callGraph) declares(name string) bool {
	for _, o := range r.info.Defs {
		if o != nil && strings.HasSuffix(name, o.Name()) && shortName(o) == name {
			return true
		}
	}

	return false
}
