package main

import (
	"os"
	"regexp"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

const docs = "../../../../docs"

func readVectorFiles(t *testing.T) map[string]*vector.Vector {
	t.Helper()
	all, err := vector.ReadAll(os.DirFS(docs + "/vectors"))
	if err != nil {
		t.Fatal(err)
	}

	return all
}

var ruleStart = regexp.MustCompile(`(?m)^(?:- )?\*\*([A-Z]\d+)\.\*\*`)

func TestEveryRulePassesAndRefuses(t *testing.T) {
	spec, err := os.ReadFile(docs + "/spec.md")
	if err != nil {
		t.Fatal(err)
	}

	rules := map[string]map[bool]int{} // the numbers of vectors by Passes
	for _, m := range ruleStart.FindAllStringSubmatch(string(spec), -1) {
		rule := m[1]
		if rules[rule] != nil {
			t.Errorf("the specification has two rules %s", rule)
		}

		rules[rule] = map[bool]int{}
	}

	for path, v := range readVectorFiles(t) {
		if rules[v.Rule] == nil {
			t.Errorf("%s: the specification has no rule %s", path, v.Rule)
			continue
		}

		rules[v.Rule][v.Passes]++
	}

	for rule, n := range rules {
		if n[true] == 0 || n[false] == 0 {
			t.Errorf("%s has %d vectors that pass and %d that are refused, want at least one of each",
				rule, n[true], n[false])
		}
	}
}
