package verdict

import (
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
)

// A credential's title names its type only if the content is trusted and the title cannot identify
// the holder.
func TestTypeNameFromFields(t *testing.T) {
	for _, row := range []struct {
		name          string
		claim, value  string
		chain, format Outcome
		want          string
	}{
		{"Chinese field name", "证照名称", "营业执照", Passed, Skipped, "营业执照"},
		{"abbreviated field name", "ZZLXMC", "营业执照", Passed, Passed, "营业执照"},
		{"contains the holder's name", "证照名称", "张某某的营业执照", Passed, Passed, ""},
		{"contains a number", "证照名称", "营业执照 310101", Passed, Passed, ""},
		{"another field", "住址", "某某路", Passed, Passed, ""},
		{"failed chain check", "证照名称", "营业执照", Failed, Passed, ""},
		{"unknown format outcome", "证照名称", "营业执照", Passed, Unknown, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			v := newVerdict(Input{})
			v.Credential = new(Credential)
			v.Checks[StepChain-1].Outcome = row.chain
			v.Checks[StepFormat-1].Outcome = row.format
			v.setTypeNameFromFields(
				nil,
				[]credential.Claim{{Name: "持证主体", Value: "张某某"}, {Name: row.claim, Value: row.value}},
			)
			if got := v.Credential.TypeName; got != row.want {
				t.Errorf("%v: TypeName = %q, want %q", row, got, row.want)
			}
		})
	}
}

func TestEveryCodeHasAdvice(t *testing.T) {
	for _, r := range AllReasons() {
		if r.Advice.ZH == "" || r.Advice.EN == "" {
			t.Errorf("%s has the advice %q, want both languages", r.Finding, r.Advice)
		}

		if r.Outcome != Passed && r.Advice == adviceNoAction {
			t.Errorf("%s has the advice %q, want an action", r.Finding, r.Advice)
		}
	}
}
