package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A release collects the facts of a source tree. It parses the source instead of linking it, so it
// also sees unexported encodings.
type release struct {
	t        *testing.T
	tree     fs.FS
	packages map[string]map[string]declaration // by directory and name; a method is Type.Name
	visited  map[string]bool
	facts    []string
}

// A declaration is a *ast.TypeSpec, *ast.ValueSpec or *ast.FuncDecl. The zero value means none.
type declaration struct {
	node ast.Node
	dir  string
	file *ast.File
}

// collectFacts returns the sorted facts about some parts of a tree.
func collectFacts(t *testing.T, tree fs.FS, parts ...func(*release)) []string {
	r := &release{t: t, tree: tree, packages: map[string]map[string]declaration{}, visited: map[string]bool{}}
	for _, part := range parts {
		part(r)
	}

	slices.Sort(r.facts)
	return slices.Compact(r.facts)
}

func (r *release) addFact(format string, args ...any) {
	r.facts = append(r.facts, fmt.Sprintf(format, args...))
}

// markVisited records a visit to key, and reports whether it is the first.
func (r *release) markVisited(key string) bool {
	seen := r.visited[key]
	r.visited[key] = true
	return !seen
}

func (r *release) read(name string) []byte {
	text, err := fs.ReadFile(r.tree, name)
	if err != nil {
		r.t.Fatal(err)
	}

	return text
}

// parsedFiles spares TestStableFindsBreaks from parsing one text many times.
var parsedFiles = map[string]*ast.File{}

func (r *release) declarations(dir string) map[string]declaration {
	if all := r.packages[dir]; all != nil {
		return all
	}

	all := map[string]declaration{}
	names, _ := fs.Glob(r.tree, dir+"/*.go") // the pattern is well-formed
	for _, name := range slices.DeleteFunc(names, func(name string) bool {
		return strings.HasSuffix(name, "_test.go")
	}) {
		text := string(r.read(name))
		file := parsedFiles[text]
		if file == nil {
			var err error
			if file, err = parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution); err != nil {
				r.t.Fatal(err)
			}

			parsedFiles[text] = file
		}

		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.TypeSpec:
				all[n.Name.Name] = declaration{n, dir, file}
			case *ast.ValueSpec:
				all[n.Names[0].Name] = declaration{n, dir, file}
			case *ast.FuncDecl:
				receiver := ""
				if n.Recv != nil {
					receiver = strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*") + "."
				}

				all[receiver+n.Name.Name] = declaration{n, dir, file}
			default:
				return true
			}

			return false
		})
	}

	r.packages[dir] = all
	return all
}

// find returns the declaration of a name such as trust/verdict.Result, which must exist.
func (r *release) find(name string) declaration {
	dir, name, _ := strings.Cut(name, ".")
	d := r.declarations(dir)[name]
	if d.node == nil {
		r.t.Fatalf("%s no longer declares %s", dir, name)
	}

	return d
}

// resolve returns the type of this module that x names inside the declaration in, or nil.
func (r *release) resolve(in declaration, x ast.Expr) (d declaration, spec *ast.TypeSpec) {
	switch x := x.(type) {
	case *ast.Ident:
		d = r.declarations(in.dir)[x.Name]
	case *ast.SelectorExpr:
		for _, i := range in.file.Imports {
			dir, own := strings.CutPrefix(strings.Trim(i.Path.Value, `"`), module+"/")
			name := types.ExprString(x.X)
			if own && ((i.Name == nil && path.Base(dir) == name) || (i.Name != nil && i.Name.Name == name)) {
				d = r.declarations(dir)[x.Sel.Name]
			}
		}
	}

	spec, _ = d.node.(*ast.TypeSpec)
	return d, spec
}

// constants returns the values of the exported constants of a type, by name. It leaves out those
// that are no literal.
func (r *release) constants(dir, typeName string) map[string]string {
	all := map[string]string{}
	for name, d := range r.declarations(dir) {
		v, ok := d.node.(*ast.ValueSpec)
		if ok && ast.IsExported(name) && v.Type != nil && types.ExprString(v.Type) == typeName && v.Values != nil {
			if literal, ok := v.Values[0].(*ast.BasicLit); ok {
				all[name] = literal.Value
			}
		}
	}

	return all
}

func (r *release) value(name string) ast.Expr { return r.find(name).node.(*ast.ValueSpec).Values[0] }

func tagOf(f *ast.Field) reflect.StructTag {
	if f.Tag == nil {
		return ""
	}

	return reflect.StructTag(strings.Trim(f.Tag.Value, "`"))
}

func (r *release) collectCodes() {
	for value := range maps.Values(r.constants("trust/verdict", "Result")) {
		r.addFact("result %s", value)
	}

	outcomes := r.constants("trust/verdict", "Outcome")
	for _, d := range r.declarations("trust/verdict") {
		if _, ok := d.node.(*ast.ValueSpec); !ok {
			continue
		}

		for n := range ast.Preorder(d.node) {
			if call, ok := n.(*ast.CallExpr); ok && types.ExprString(call.Fun) == "defineCode" {
				r.addFact("reason %s has the outcome %s",
					types.ExprString(call.Args[0]), outcomes[types.ExprString(call.Args[1])])
			}
		}
	}

	for _, name := range []string{"ExitOK", "ExitRefused", "ExitIndeterminate", "ExitCouldNotRun", "ExitNotRead"} {
		r.addFact("exit code %s is %s", types.ExprString(r.value("cmd/internal/cli."+name)), name)
	}
}

func (r *release) collectFormats() {
	for format, name := range stableFormats {
		d := r.find(name)
		r.collectEncoding("format "+format, d, d.node.(*ast.TypeSpec).Name)
	}

	for _, name := range []string{
		"registry/national.",
		"registry/list.",
		"registry/head.",
		"status/statuslog.",
		"verdict/receipt.",
		"verdict/receipt.Batch",
	} {
		r.addFact("payload type %s", types.ExprString(r.value("trust/"+name+"PayloadType")))
	}
}

func (r *release) collectProtocols() {
	for name, messages := range stableProtocols {
		for _, field := range r.value("federation/wire." + name).(*ast.CompositeLit).Elts[:2] { // ID and CompressedID
			if id := strings.Trim(types.ExprString(field), `"`); id != "" {
				r.collectMessages(id, messages)
			}
		}
	}
}

func (r *release) collectMessages(protocolID, messages string) {
	for message := range strings.FieldsSeq(messages) {
		d := r.find("federation/wire." + message)
		r.collectEncoding("protocol "+protocolID+" "+message, d, d.node.(*ast.TypeSpec).Name)
	}
}

// collectEncoding adds how the value at a path is encoded, if its Go type is x.
func (r *release) collectEncoding(at string, in declaration, x ast.Expr) {
	switch x := x.(type) {
	case *ast.StarExpr:
		r.collectEncoding(at, in, x.X)
		return
	case *ast.ArrayType:
		if types.ExprString(x.Elt) != "byte" {
			r.collectEncoding(at+"[]", in, x.Elt)
			return
		}
	case *ast.StructType:
		r.addMemberCounts(at, r.collectMembers(at, in, x))
		return
	}

	switch d, spec := r.resolve(in, x); {
	case spec == nil:
		r.addFact("%s is %s", at, types.ExprString(x))
	case r.declarations(d.dir)[spec.Name.Name+".MarshalText"].node != nil:
		r.addFact("%s is %s", at, spec.Name.Name)
	default:
		r.collectEncoding(at, d, spec.Type)
	}
}

// addMemberCounts adds the number of members in format version 1, and in version 2 if that differs.
func (r *release) addMemberCounts(at string, members []string) {
	version1Count := 0
	for _, member := range members {
		if !slices.Contains(version2Members, member) {
			version1Count++
		}
	}

	r.addFact("%s has %d members", at, version1Count)
	if len(members) > version1Count {
		r.addFact("%s has %d members in format version 2", at, len(members))
	}
}

// collectMembers adds the members of a JSON object, CBOR map or CBOR array, and returns their paths.
func (r *release) collectMembers(at string, in declaration, form *ast.StructType) (members []string) {
	for _, f := range form.Fields.List {
		name, options, _ := strings.Cut(tagOf(f).Get("json")+tagOf(f).Get("cbor"), ",")
		if d, spec := r.resolve(in, f.Type); f.Names == nil && spec != nil {
			members = append(members, r.collectMembers(at, d, spec.Type.(*ast.StructType))...)
		}

		for _, field := range f.Names {
			if !field.IsExported() || name == "-" {
				continue
			}

			member := name
			if name == "" || types.ExprString(form.Fields.List[0].Type) == "struct{}" { // toarray
				member = strconv.Itoa(len(members)) + "-" + field.Name
			}

			if strings.Contains(options, "omit") {
				member += "?"
			}

			r.collectEncoding(at+"."+member, in, f.Type)
			members = append(members, at+"."+member)
		}
	}

	return members
}

func (r *release) collectVectors() {
	for _, prefix := range []string{"", "format-2/"} {
		names, _ := fs.Glob(r.tree, "docs/vectors/"+prefix+"core/*") // the pattern is well-formed
		for _, name := range names {
			r.addFact("vector %s has the SM3 %s", prefix+path.Base(name), sm3.Sum(r.read(name)))
		}
	}
}
