package httpapi_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

const (
	module     = "github.com/hutong-project/hutong/"
	repository = "../../../"
)

// undescribedPaths lists the packages and files whose comments are not written for clients.
var undescribedPaths = []string{
	"node/base/expiry",
	"node/security/auditlog",
	"node/api/objections.go",
	"node/api/versions.go",
}

// A packageSource has what the files of one package say about its types.
type packageSource struct {
	comments  map[string]string // by Type or Type.Field
	constants map[string]string // the values of those that are literals
}

// readSource parses the package with the given import path. The result is empty if its comments are
// not written for clients.
func readSource(t *testing.T, importPath string) *packageSource {
	s := &packageSource{comments: map[string]string{}, constants: map[string]string{}}
	dir := strings.TrimPrefix(importPath, module)
	forClients := strings.HasPrefix(dir, "node/") || dir == "trust/verdict" || dir == "trust/verdict/receipt"
	if !forClients || slices.Contains(undescribedPaths, dir) {
		return s
	}

	names, err := filepath.Glob(repository + dir + "/*.go")
	if err != nil {
		t.Fatal(err)
	}

	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") || slices.Contains(undescribedPaths, dir+"/"+filepath.Base(name)) {
			continue
		}

		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}

		for _, declaration := range file.Decls {
			if d, ok := declaration.(*ast.GenDecl); ok {
				s.add(d)
			}
		}
	}

	return s
}

func (s *packageSource) add(d *ast.GenDecl) {
	for _, spec := range d.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			s.comments[spec.Name.Name] = oneLine(d.Doc.Text())
			s.addFields(spec)
		case *ast.ValueSpec:
			for i, value := range spec.Values {
				if literal, ok := value.(*ast.BasicLit); ok && d.Tok == token.CONST {
					s.constants[spec.Names[i].Name] = strings.Trim(literal.Value, `"`)
				}
			}
		}
	}
}

func (s *packageSource) addFields(spec *ast.TypeSpec) {
	form, ok := spec.Type.(*ast.StructType)
	if !ok {
		return
	}

	for _, field := range form.Fields.List {
		for _, name := range field.Names {
			s.comments[spec.Name.Name+"."+name.Name] = oneLine(field.Doc.Text() + field.Comment.Text())
		}
	}
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// A describer turns Go comments into descriptions, which use the names that a client sees.
type describer struct {
	schemas map[string]reflect.Type
	sources map[string]*packageSource // by import path, because two packages may use one name
}

func newDescriber(t *testing.T, named []reflect.Type) *describer {
	d := &describer{schemas: map[string]reflect.Type{}, sources: map[string]*packageSource{}}
	for _, x := range named {
		d.schemas[x.Name()] = x
		if d.sources[x.PkgPath()] == nil {
			d.sources[x.PkgPath()] = readSource(t, x.PkgPath())
		}
	}

	return d
}

// ofType returns the description of x. It omits the opening "An X is" of a Go comment.
func (d *describer) ofType(x reflect.Type) string {
	opening := regexp.MustCompile(`^(An? )?` + x.Name() + ` (is |are )?`)
	text := opening.ReplaceAllString(d.sources[x.PkgPath()].comments[x.Name()], "")
	if text == "" {
		return ""
	}

	text = d.withJSONNames(x, text)
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + text[size:]
}

// ofField returns the description of a field of x, or "".
func (d *describer) ofField(x reflect.Type, field string) string {
	return d.withJSONNames(x, d.sources[x.PkgPath()].comments[x.Name()+"."+field])
}

// exportedName matches Name and Type.Field. It takes the name of a header as one word.
var exportedName = regexp.MustCompile(`\b[A-Z]\w*([.-][A-Z]\w*)*`)

// withJSONNames replaces fields by their JSON names and constants by their values, in a comment on
// x. The name of a schema stays, because the document defines it.
func (d *describer) withJSONNames(x reflect.Type, text string) string {
	return exportedName.ReplaceAllStringFunc(text, func(word string) string {
		if name := jsonName(x, word); name != "" {
			return "`" + name + "`"
		}

		owner, field, _ := strings.Cut(word, ".")
		if other := d.schemas[owner]; other != nil {
			if name := jsonName(other, field); name != "" {
				return "`" + name + "` of " + owner
			}

			return word
		}

		if value, found := d.sources[x.PkgPath()].constants[word]; found {
			return "`" + value + "`"
		}

		return word
	})
}

// jsonName returns the member that encodes a field of the struct x, or "" if there is none.
func jsonName(x reflect.Type, field string) string {
	f, _ := x.FieldByName(field)
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	if name == "-" {
		return ""
	}

	return name
}

// properNames are the capitalized words that a description may have besides the names of schemas.
var properNames = strings.Fields(`Beijing China Chinese English Hutong Raft PostgreSQL OpenID Connect
	SubjectPublicKeyInfo CAs CRLs KiB MiB`)

// goNames returns the words of a description that look like Go identifiers: those in mixed case,
// those capitalized inside a sentence, and the capitalized names of members.
func goNames(text string, schemas, members map[string]specElement) (found []string) {
	mixedCase := regexp.MustCompile(`^[A-Z].*[A-Z]`)
	midSentence := regexp.MustCompile("[a-z0-9`),;:] \\(?$")
	qualified := regexp.MustCompile(`\w\.$`) // by the name of a package
	for _, at := range exportedName.FindAllStringIndex(text, -1) {
		word := text[at[0]:at[1]]
		isAcronymOrHeader := word == strings.ToUpper(word) || strings.Contains(word, "-")
		if isAcronymOrHeader || slices.Contains(properNames, word) {
			continue
		}

		_, isSchema := schemas[word]
		_, isMember := members[strings.ToLower(word[:1])+word[1:]]
		looksLikeGo := mixedCase.MatchString(word) || midSentence.MatchString(text[:at[0]])
		if isMember || qualified.MatchString(text[:at[0]]) || (looksLikeGo && !isSchema) {
			found = append(found, word)
		}
	}

	return found
}

func (d document) testDescriptionsHaveNoGoNames(t *testing.T) {
	schemas := d.Components.Schemas
	assertNoGoNames := func(where, text string, members map[string]specElement) {
		if found := goNames(text, schemas, members); found != nil {
			t.Errorf("%s has the Go names %v; reword its comment, or extend properNames: %s", where, found, text)
		}
	}

	for name, s := range schemas {
		// The first word may be a verb that is spelt like a member.
		_, rest, _ := strings.Cut(s.Description, " ")
		assertNoGoNames(name, rest, s.Properties)
		for member, p := range s.Properties {
			assertNoGoNames(name+"."+member, p.Description, s.Properties)
		}
	}

	for pattern, operation := range d.operations() {
		for _, p := range operation.Parameters {
			assertNoGoNames(pattern+" "+p.Name, p.Description, nil)
		}
	}

	// Package verdict has a Finding too, which is no schema.
	if got := schemas["Finding"].Description; !strings.HasPrefix(got, "The result of checking a receipt") {
		t.Errorf("description of Finding = %q, want that of receipt.Finding", got)
	}
}
