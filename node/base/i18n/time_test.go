package i18n

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestChineseHasBeijingTime(t *testing.T) {
	const utc, beijing = "2026-12-31T16:30:00Z", "2027-01-01T00:30:00+08:00"
	at, err := trust.ParseTime(utc)
	if err != nil {
		t.Fatal(err)
	}

	revoked := statuslog.State{Status: statuslog.StatusRevoked, Since: at, Entry: &statuslog.Entry{}}
	final := statement.RefuseFinal(revoked)
	ranges := []statement.Range{{FileState: statuslog.State{Status: statuslog.StatusSuspended, Since: at}}}
	suspended := statement.CheckAffirmable(ranges)
	_, malformed := trust.ParseTime("x")
	alreadySuspended := "changing anchor valid: the anchor has already been suspended since " + utc

	for name, c := range map[string]struct{ got, want string }{
		"argument":     {ZH.Sprintf("%s", at), beijing},
		"no end":       {ZH.FormatTime(statuslog.NoExpiry), "9999-12-31T23:59:59Z"},
		"final":        {ZH.TranslateError(final), "“吊销”（自 " + beijing + " 起）"},
		"file":         {ZH.TranslateError(suspended), "“暂扣”，始于 " + beijing},
		"anchor":       {ZH.TranslateMessage(alreadySuspended), "valid：其状态已是“已暂停”"},
		"missing node": {ZH.TranslateMessage(api.MissingNode{ID: "a", Since: at}.String()), "自 " + beijing + " 起已停机"},
		"bare detail":  {ZH.TranslateMessage(utc), beijing},
		"file name":    {ZH.TranslateMessage("wrote " + utc + ".txt"), "已写入 " + utc + ".txt"},
		"typed":        {ZH.TranslateMessage("wrote "+utc, utc), "已写入 " + utc},
		"quoted":       {ZH.TranslateMessage(`wrote "` + utc + `"`), `已写入 "` + utc},
		"example":      {ZH.TranslateError(malformed), "如 2026-11-22T08:00:00Z"},
		"log":          {translateForLog("revoked since " + utc), "始于 " + utc},
		"English":      {EN.TranslateError(final), "revoked since " + utc},
	} {
		if !strings.Contains(c.got, c.want) {
			t.Errorf("%s: got %q, want %q in it", name, c.got, c.want)
		}
	}

	if end, err := statement.ParseExpiry(beijing, trust.ChinaZone); end != at {
		t.Errorf("ParseExpiry(%s) = %s, %v, want %s", beijing, end, err, at)
	}
}
