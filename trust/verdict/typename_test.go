package verdict

import (
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
)

func TestTypeName(t *testing.T) {
	for _, row := range []struct {
		claim, value  string
		chain, format Outcome
		want          string
	}{
		{"证照名称", "营业执照", Passed, Skipped, "营业执照"},
		{"ZZLXMC", "营业执照", Passed, Passed, "营业执照"},
		{"证照名称", "张某某的营业执照", Passed, Passed, ""},
		{"证照名称", "营业执照 310101", Passed, Passed, ""},
		{"住址", "某某路", Passed, Passed, ""},
		{"证照名称", "营业执照", Failed, Passed, ""},
		{"证照名称", "营业执照", Passed, Unknown, ""},
	} {
		v := newVerdict(Input{})
		v.Credential = new(Credential)
		v.Checks[StepChain-1].Outcome = row.chain
		v.Checks[StepFormat-1].Outcome = row.format
		v.nameByFields(nil, []credential.Claim{{Name: "持证主体", Value: "张某某"}, {Name: row.claim, Value: row.value}})
		if got := v.Credential.TypeName; got != row.want {
			t.Errorf("%v: TypeName = %q, want %q", row, got, row.want)
		}
	}
}

func TestEveryCodeHasAdvice(t *testing.T) {
	for _, r := range Table() {
		if r.Advice.ZH == "" || r.Advice.EN == "" || (r.Outcome != Passed && r.Advice == nothing) {
			t.Errorf("%s has the advice %q, want an action in both languages", r.Finding, r.Advice)
		}
	}
}
