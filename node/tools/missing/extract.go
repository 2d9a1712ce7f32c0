package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/base/i18n"
)

type text struct{ key, place string }

var (
	// forDevelopers matches directories and files that no operator reads.
	forDevelopers = regexp.MustCompile(
		`(^|/)(testdata|\w+test|testbed|missing|costly|freeports|i18n|boltdb|pdfdraw|zstd)$|_test\.go$|/(openapi|metrics|draw/svg|fonts/subset)\.go$`,
	)
	// forMachines matches functions whose arguments are not shown to people.
	forMachines = regexp.MustCompile(
		`^(panic|regexp\.\w+|prometheus\.\w+|(strings|bytes)\.(Has|Cut|Trim|Contains|Index)\w*|\[\]byte|.*\.Header(\(\))?\.\w+)$`,
	)
	bilingual = regexp.MustCompile(`^(define|warn|\w+\.finding)$`) // they take both languages
	logs      = regexp.MustCompile(`(?i)log(ger)?(\(\))?\.(Debug|Info|Warn|Error|Log)(Context)?$`)
	prints    = regexp.MustCompile(
		`^(fmt\.(Errorf|Fprint\w*)|(errors|phrase)\.New|i18n\.Sentence|(cli\.)?Emitf|.*\.(Printf|Header|Field))$`,
	)
	flags = regexp.MustCompile(`(Flags\(\)|^flags)\.\w+$|[a-z]Flag$`)

	verbs    = regexp.MustCompile(`%[-+#0-9.\[\]]*[a-zA-Z]`)
	word     = regexp.MustCompile(`(^|[ (])([A-Za-z][a-z']+|[A-Z]{5,}:)($|[ ,:;)]|\.$)`)
	notProse = regexp.MustCompile(
		`^[<{#]|^hutong [a-z -]+( CODE)? --|^hutong(:|( [a-z]+){0,2})$|^[a-z]+ --dir DIR|="|^(GET|POST|PUT|DELETE) /\S*$`,
	)
	chinese = regexp.MustCompile(`^[^A-Za-z]*\p{Han}`)
)

// extract returns the English texts in the Go files under dirs. A text is a string with a word and
// a space, or a single word that is printed or logged directly. Texts that stand next to their
// Chinese are left out.
func extract(root fs.FS, dirs []string) ([]text, error) {
	x := extractor{files: token.NewFileSet()}
	for _, dir := range dirs {
		err := fs.WalkDir(root, dir, func(path string, d fs.DirEntry, err error) error {
			skip := forDevelopers.MatchString(path)
			switch {
			case err == nil && skip && d.IsDir():
				return fs.SkipDir
			case err != nil || skip || !strings.HasSuffix(path, ".go"):
				return err
			}

			source, err := fs.ReadFile(root, path)
			if err != nil {
				return err
			}

			file, err := parser.ParseFile(x.files, path, source, parser.SkipObjectResolution)
			if err == nil {
				ast.Inspect(file, x.visit)
			}

			return err
		})
		if err != nil {
			return nil, err
		}
	}

	return x.texts, nil
}

type extractor struct {
	files *token.FileSet
	texts []text
}

func (x *extractor) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.ImportSpec, *ast.Field:
		return false
	case *ast.KeyValueExpr:
		key, ok := n.Key.(*ast.Ident)
		return !ok || (key.Name != "Use" && key.Name != "Help")
	case *ast.CompositeLit:
		return !slices.ContainsFunc(n.Elts, isChinese)
	case *ast.AssignStmt:
		if field, ok := n.Lhs[0].(*ast.SelectorExpr); ok && field.Sel.Name == "Long" {
			x.add(n, i18n.Paragraphs(x.format(n.Rhs[0])), false, "")
			return false
		}
	case *ast.CallExpr:
		x.call(n)
		return false
	case *ast.BinaryExpr:
		if n.Op != token.ADD {
			return true
		}

		x.add(n, strings.Split(x.format(n), "\n"), false, "")
		return false
	case *ast.BasicLit:
		x.add(n, strings.Split(x.format(n), "\n"), false, "")
	}

	return true
}

func (x *extractor) call(c *ast.CallExpr) {
	name := types.ExprString(c.Fun)
	args := c.Args
	ast.Inspect(c.Fun, x.visit)
	switch {
	case len(args) == 0 || forMachines.MatchString(name):
		return
	case name == "Command" || name == "cli.Command": // starts with the syntax
		args = args[1:]
	case logs.MatchString(name):
		x.add(c, []string{x.format(args[0])}, true, " (log)")
		args = args[1:]
	}

	if slices.ContainsFunc(args, isMetric) || bilingual.MatchString(name) {
		return
	}

	if flags.MatchString(name) { // help is looked up whole, so TestHelpInChinese checks a text that is put together
		args = slices.DeleteFunc(slices.Clone(args), func(arg ast.Expr) bool {
			_, sum := arg.(*ast.BinaryExpr)
			return sum
		})
	}

	direct := prints.MatchString(name)
	for _, arg := range args {
		x.add(arg, strings.Split(x.format(arg), "\n"), direct, "")
	}
}

// format returns a concatenation as a format string, and visits the operands that are not literals.
func (x *extractor) format(e ast.Expr) string {
	if sum, ok := e.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		return x.format(sum.X) + x.format(sum.Y)
	}

	if _, ok := e.(*ast.BasicLit); ok {
		return literal(e)
	}

	ast.Inspect(e, x.visit)
	return "%s"
}

func (x *extractor) add(n ast.Node, parts []string, direct bool, note string) {
	for _, part := range parts {
		key := i18n.Key(part)
		if !direct && !strings.Contains(key, " ") {
			continue
		}

		bare := verbs.ReplaceAllString(key, " ")
		if word.MatchString(bare) && !notProse.MatchString(key) && !chinese.MatchString(bare) {
			at := x.files.Position(n.Pos())
			x.texts = append(x.texts, text{key, fmt.Sprintf("%s:%d%s", at.Filename, at.Line, note)})
		}
	}
}

// literal returns the value of a string literal or of a field that is one, or else "".
func literal(e ast.Expr) (value string) {
	if field, ok := e.(*ast.KeyValueExpr); ok {
		e = field.Value
	}

	if l, ok := e.(*ast.BasicLit); ok {
		value, _ = strconv.Unquote(l.Value) // "" for a number
	}

	return value
}

func isChinese(e ast.Expr) bool { return chinese.MatchString(literal(e)) }

func isMetric(e ast.Expr) bool { return strings.HasPrefix(literal(e), "hutong_") }
