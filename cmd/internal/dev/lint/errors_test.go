//go:build integration

package lint

import (
	"go/ast"
	"go/types"
	"testing"
)

// TestNoOrOverErrors refuses cmp.Or over errors outside tests. It reads as if it stopped at the
// first error, but every argument is evaluated.
func TestNoOrOverErrors(t *testing.T) {
	t.Chdir(repository)
	r := loadCallGraph(t, "./...")
	errorType := types.Universe.Lookup("error").Type().Underlying().(*types.Interface)
	for expression, result := range r.info.Types {
		call, ok := expression.(*ast.CallExpr)
		if ok && callsOr(call) && types.Implements(result.Type, errorType) {
			t.Errorf("%s: cmp.Or over errors; check each error where it arises", r.files.Position(call.Pos()))
		}
	}
}

func callsOr(call *ast.CallExpr) bool {
	function := call.Fun
	if instance, ok := function.(*ast.IndexExpr); ok { // cmp.Or[error]
		function = instance.X
	}

	return types.ExprString(function) == "cmp.Or"
}
