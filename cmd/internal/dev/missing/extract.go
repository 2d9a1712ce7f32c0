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

type message struct{ key, location string }

var (
	// developerPathPattern matches directories and files that no operator reads.
	developerPathPattern = regexp.MustCompile(
		`(^|/)(testdata|\w+test|testbed|missing|costly|freeports|i18n|boltdb|pdfdraw|zstd)$|_test\.go$|/(openapi|metrics|draw/svg|fonts/subset)\.go$`)
	// machineFuncPattern matches functions whose arguments are not shown to people.
	machineFuncPattern = regexp.MustCompile(
		`^(panic|regexp\.\w+|prometheus\.\w+|(strings|bytes)\.(Has|Cut|Trim|Contains|Index)\w*|\[\]byte|.*\.Header(\(\))?\.\w+)$`)
	// bilingualFuncPattern matches functions that take both languages, in the packages that
	// bilingualPathPattern matches. Other packages have unrelated functions with the same names.
	bilingualFuncPattern = regexp.MustCompile(`^(defineCode|defineRefusal|\w+\.addFinding)$`)
	bilingualPathPattern = regexp.MustCompile(`^(trust/verdict|node/query/queries)/`)

	logFuncPattern   = regexp.MustCompile(`(?i)log(ger)?(\(\))?\.(Debug|Info|Warn|Error|Log)(Context)?$`)
	printFuncPattern = regexp.MustCompile(
		`^(fmt\.(Errorf|Fprint\w*)|(errors|phrase)\.New|i18n\.Sentence|(cli\.)?Emitf|.*\.(Printf|AddHeader|AddField))$`)
	flagFuncPattern = regexp.MustCompile(`(Flags\(\)|^flags)\.\w+$|[a-z]Flag$`)

	formatVerbPattern = regexp.MustCompile(`%[-+#0-9.\[\]]*[a-zA-Z]`)
	wordPattern       = regexp.MustCompile(`(^|[ (])([A-Za-z][a-z']+|[A-Z]{5,}:)($|[ ,:;)]|\.$)`)
	nonProsePattern   = regexp.MustCompile(
		`^[<{#]|^hutong .*\$\(|^hutong [a-z -]+( CODE| FOLDER)? --|^hutong( [a-z]+){2,3} ([A-Z]+(\.csv)?|certificates)$|^hutong(:|( [a-z]+){0,2})$|^[a-z]+ --dir DIR|="|^(GET|POST|PUT|DELETE) /\S*$`)
	chinesePattern = regexp.MustCompile(`^[^A-Za-z]*\p{Han}`)
)

// extractMessages returns the English messages in the Go files under dirs. A message is a string
// that contains a word and a space, or a single word that is printed or logged directly. Messages
// that appear next to their Chinese translation are omitted.
func extractMessages(root fs.FS, dirs []string) ([]message, error) {
	x := extractor{fileSet: token.NewFileSet()}
	for _, dir := range dirs {
		err := fs.WalkDir(root, dir, func(path string, d fs.DirEntry, err error) error {
			skip := developerPathPattern.MatchString(path)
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

			file, err := parser.ParseFile(x.fileSet, path, source, parser.SkipObjectResolution)
			if err == nil {
				ast.Inspect(file, x.visit)
			}

			return err
		})
		if err != nil {
			return nil, err
		}
	}

	return x.messages, nil
}

type extractor struct {
	fileSet  *token.FileSet
	messages []message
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
			x.addMessages(n, i18n.Paragraphs(x.toFormatString(n.Rhs[0])), false, "")
			return false
		}
	case *ast.CallExpr:
		x.visitCall(n)
		return false
	case *ast.BinaryExpr:
		if n.Op != token.ADD {
			return true
		}

		x.addMessages(n, strings.Split(x.toFormatString(n), "\n"), false, "")
		return false
	case *ast.BasicLit:
		x.addMessages(n, strings.Split(x.toFormatString(n), "\n"), false, "")
	}

	return true
}

func (x *extractor) visitCall(call *ast.CallExpr) {
	funcName := types.ExprString(call.Fun)
	args := call.Args
	ast.Inspect(call.Fun, x.visit)
	switch {
	case len(args) == 0 || machineFuncPattern.MatchString(funcName):
		return
	case funcName == "Command" || funcName == "cli.Command": // the first argument is the command's syntax
		args = args[1:]
	case logFuncPattern.MatchString(funcName):
		x.addMessages(call, []string{x.toFormatString(args[0])}, true, " (log)")
		args = args[1:]
	}

	path := x.fileSet.File(call.Pos()).Name()
	isBilingual := bilingualFuncPattern.MatchString(funcName) && bilingualPathPattern.MatchString(path)
	if isBilingual || slices.ContainsFunc(args, isMetricName) {
		return
	}

	// Help is looked up as a whole, so concatenated texts are left to TestHelpInChinese.
	if flagFuncPattern.MatchString(funcName) {
		args = slices.DeleteFunc(slices.Clone(args), func(arg ast.Expr) bool {
			_, isConcat := arg.(*ast.BinaryExpr)
			return isConcat
		})
	}

	isPrinted := printFuncPattern.MatchString(funcName)
	for _, arg := range args {
		x.addMessages(arg, strings.Split(x.toFormatString(arg), "\n"), isPrinted, "")
	}
}

// toFormatString returns a concatenation as a format string, and visits the operands that are not
// literals.
func (x *extractor) toFormatString(e ast.Expr) string {
	if concat, ok := e.(*ast.BinaryExpr); ok && concat.Op == token.ADD {
		return x.toFormatString(concat.X) + x.toFormatString(concat.Y)
	}

	if _, ok := e.(*ast.BasicLit); ok {
		return literalValue(e)
	}

	ast.Inspect(e, x.visit)
	return "%s"
}

func (x *extractor) addMessages(n ast.Node, parts []string, isPrinted bool, locationSuffix string) {
	for _, part := range parts {
		key := i18n.CatalogueKey(part)
		if !isPrinted && !strings.Contains(key, " ") {
			continue
		}

		plainText := formatVerbPattern.ReplaceAllString(key, " ")
		if wordPattern.MatchString(plainText) && !nonProsePattern.MatchString(key) &&
			!chinesePattern.MatchString(plainText) {
			pos := x.fileSet.Position(n.Pos())
			x.messages = append(
				x.messages,
				message{key, fmt.Sprintf("%s:%d%s", pos.Filename, pos.Line, locationSuffix)},
			)
		}
	}
}

// literalValue returns the value of a string literal, or of a field that is set to a string
// literal. Otherwise it returns "".
func literalValue(e ast.Expr) (value string) {
	if field, ok := e.(*ast.KeyValueExpr); ok {
		e = field.Value
	}

	if l, ok := e.(*ast.BasicLit); ok {
		value, _ = strconv.Unquote(l.Value) // "" for a number
	}

	return value
}

func isChinese(e ast.Expr) bool { return chinesePattern.MatchString(literalValue(e)) }

func isMetricName(e ast.Expr) bool { return strings.HasPrefix(literalValue(e), "hutong_") }
