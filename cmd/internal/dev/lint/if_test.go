package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// TestIfHidesNoEffect refuses a statement in the head of an if that the condition does not test.
// Such a statement always runs, but reads as if it were conditional.
func TestIfHidesNoEffect(t *testing.T) {
	t.Chdir(repository)
	eachGoFile(t, func(path string) {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for _, at := range hiddenEffects(file) {
			t.Errorf("%s: the condition does not test this statement; put it before the if", files.Position(at))
		}
	})
}

func TestIfHeads(t *testing.T) {
	for head, want := range map[string]int{
		"ok":                               0,
		"err := f(); err != nil":           0,
		"v.n, err = f(); err != nil":       0,
		"v.n += 2; v.n > limit":            0,
		"got, want := f(), 1; got != want": 0,
		"log := v.Log; ok":                 0,
		"f(); ok":                          1,
		"n++; n > limit":                   1,
		"done <- true; ok":                 1,
		"stated = true; v.stated":          1,
		"n := f(); ok":                     1,
		"v.n, err = 0, f(); err != nil":    1,
		"ok {} else if f(); other":         1,
	} {
		function, err := parser.ParseExpr("func() { if " + head + " {} }")
		if err != nil {
			t.Fatal(err)
		}

		if got := len(hiddenEffects(function)); got != want {
			t.Errorf("hiddenEffects(if %s) finds %d, want %d", head, got, want)
		}
	}
}

func hiddenEffects(root ast.Node) (found []token.Pos) {
	for n := range ast.Preorder(root) {
		if s, ok := n.(*ast.IfStmt); ok && s.Init != nil && hidesEffect(s) {
			found = append(found, s.Init.Pos())
		}
	}

	return found
}

func hidesEffect(s *ast.IfStmt) bool {
	assignment, ok := s.Init.(*ast.AssignStmt)
	if !ok {
		return true
	}

	isTested := func(target ast.Expr) bool { return reads(s.Cond, target) }
	for i, value := range assignment.Rhs {
		targets := assignment.Lhs
		if len(assignment.Rhs) > 1 {
			targets = targets[i : i+1]
		}

		hasEffect := assignment.Tok != token.DEFINE || hasCall(value)
		if hasEffect && !slices.ContainsFunc(targets, isTested) {
			return true
		}
	}

	return false
}

// reads reports whether target is a part of the condition. A field with its name does not count.
func reads(condition, target ast.Expr) bool {
	fields := map[ast.Node]bool{}
	for n := range ast.Preorder(condition) {
		if selector, ok := n.(*ast.SelectorExpr); ok {
			fields[selector.Sel] = true
		}

		if part, ok := n.(ast.Expr); ok && !fields[n] && types.ExprString(part) == types.ExprString(target) {
			return true
		}
	}

	return false
}

func hasCall(value ast.Expr) bool {
	for n := range ast.Preorder(value) {
		if _, ok := n.(*ast.CallExpr); ok {
			return true
		}
	}

	return false
}
