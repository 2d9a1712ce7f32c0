package operate

import (
	"regexp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestExplainLicence(t *testing.T) {
	const now = 1_800_000_000
	type facts struct {
		detail api.AuthorityDetail
		status api.CredentialStatus
	}

	setStatus := func(status statuslog.Status, code string) func(*facts) {
		return func(f *facts) {
			f.status.Statuses[0].Status = status
			f.status.Statuses[0].SourceStatusCode = code
		}
	}

	for _, test := range []struct {
		change func(*facts)
		wantEN string
		wantZH string
	}{
		{func(*facts) {}, "No obstacle", "未发现障碍"},
		{func(f *facts) { f.detail.Certificates[0].Types = nil }, "is not granted", "未获类型"},
		{func(f *facts) { f.detail.Certificates[0].Status = list.Suspended }, "no granted seal", "没有已授权的印章"},
		{func(f *facts) { f.status.Overdue = []string{"A"} }, "heartbeat is overdue", "心跳超时"},
		{func(f *facts) { f.status.Unlisted = true }, "has not listed", "尚未登记"},
		{func(f *facts) { f.detail.PositiveSince = now + 1 }, "No obstacle", "未发现障碍"},
		{
			func(f *facts) {
				f.detail.PositiveSince = now + 1
				f.status.Statuses = nil
			},
			"will be indeterminate from", "起将无法判定",
		},
		{func(f *facts) { f.status.NotFresh = true }, "out of date", "已过时"},
		{func(f *facts) { f.status.Statuses[0].Expires = now - 1 }, "expired at", "到期"},
		{setStatus(statuslog.StatusOther, "sync:bad-time"), "a date in the row", "日期缺失"},
		{setStatus(statuslog.StatusOther, "sync@drugs:missing"), "has no row", "没有该证照的行"},
		{setStatus(statuslog.StatusOther, "own:missing"), "the status other", "其他"},
		{setStatus(statuslog.StatusSuspended, "sync"), "the status suspended", "暂扣"},
		{setStatus(statuslog.StatusInDoubt, ""), "was voided", "已作废"},
	} {
		var f facts
		f.detail.Certificates = []api.AuthorityCertificate{
			{Status: list.Granted, Roles: []list.Role{list.RoleIssuer}, Types: []string{"T"}, Until: now},
		}
		f.status.Standing = registry.StandingFresh
		f.status.Statuses = []api.AuthorityStatus{{Authority: "A", Status: statuslog.StatusValid, Recorded: now}}
		test.change(&f)

		out := licenceOutput{explainLicence(identifier.Licence{Type: "T", Issuer: "A"}, &f.detail, &f.status, now)}
		for language, want := range map[i18n.Language]string{i18n.EN: test.wantEN, i18n.ZH: test.wantZH} {
			var text strings.Builder
			out.print(language.NewPrinter(&text))
			got := strings.Join(strings.Fields(text.String()), language.Pick("", " "))
			if !strings.Contains(got, want) || regexp.MustCompile(`\bvalid\b`).MatchString(got) {
				t.Errorf("print() = %q, want %q and not the word valid", got, want)
			}
		}
	}
}
