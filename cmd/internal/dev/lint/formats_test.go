//go:build integration

package lint

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
)

// TestMessagesRender renders every constant format that is passed to one of this module's
// printf-like functions, in both languages, and fails on "%!". go vet misses such errors in calls
// through closures, and does not know that a Printer turns a trust.Time into a string.
func TestMessagesRender(t *testing.T) {
	t.Chdir(repository)
	r := loadCallGraph(t, "./...")
	rendered := 0
	for expression := range r.info.Types {
		call, ok := expression.(*ast.CallExpr)
		if !ok {
			continue
		}

		format, args, ok := sampleMessage(r.info, call)
		if !ok {
			continue
		}

		rendered++
		for _, language := range []i18n.Language{i18n.EN, i18n.ZH} {
			if text := language.Sprintf(format, args...); strings.Contains(text, "%!") {
				t.Errorf("%s: the message renders in %s as %q", r.files.Position(call.Pos()), language, text)
			}
		}
	}

	if rendered < 1000 {
		t.Errorf("rendered %d messages, want at least 1000", rendered)
	}
}

// sampleMessage returns the format of a call and a sample for each of its arguments. ok is false
// unless the function belongs to this module and its parameters end in "format string, args ...any".
func sampleMessage(info *types.Info, call *ast.CallExpr) (format string, args []any, ok bool) {
	signature, ok := info.TypeOf(call.Fun).(*types.Signature)
	if !ok || !signature.Variadic() || signature.Params().Len() < 2 || call.Ellipsis.IsValid() {
		return "", nil, false
	}

	index := signature.Params().Len() - 2
	parameter := signature.Params().At(index)
	if parameter.Name() != "format" || !strings.HasPrefix(parameter.Pkg().Path(), module) {
		return "", nil, false
	}

	value := info.Types[call.Args[index]].Value
	if value == nil || signature.Params().At(index+1).Type().String() != "[]any" {
		return "", nil, false
	}

	for _, arg := range call.Args[index+1:] {
		args = append(args, sampleArgument(info.TypeOf(arg)))
	}

	return strings.ReplaceAll(constant.StringVal(value), "%w", "%v"), args, true
}

func sampleArgument(t types.Type) any {
	if t.String() == module+"/trust.Time" {
		return trust.Time(2)
	}

	basic, ok := t.(*types.Basic)
	switch {
	case ok && basic.Info()&types.IsInteger != 0:
		return 2
	case ok && basic.Info()&types.IsFloat != 0:
		return 2.5
	case ok && basic.Info()&types.IsString != 0:
		return "text"
	}

	return anyVerb{}
}

// anyVerb stands for an argument whose type is not checked here.
type anyVerb struct{}

func (anyVerb) Format(fmt.State, rune) {}
