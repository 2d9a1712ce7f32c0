package i18n

import (
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Chinese messages show times in Beijing time. Times stay in UTC in file names, quotations,
// examples, logs, and what the user typed, which is the second argument of TranslateMessage.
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
		"anchor":       {ZH.TranslateMessage(alreadySuspended), "valid 失败：其状态已是“已暂停”"},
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

func TestChineseHasNoGoDurations(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0:                       "0 秒",
		250 * time.Millisecond:  "250 毫秒",
		1500 * time.Millisecond: "1.5 秒",
		15 * time.Minute:        "15 分钟",
		-90 * time.Second:       "-1 分钟 30 秒",
		49 * time.Hour:          "2 天 1 小时",
	} {
		if got := ZH.Sprintf("%s", d); got != want {
			t.Errorf("ZH.Sprintf(%v) = %q, want %q", d, got, want)
		}

		if got := EN.Sprintf("%s", d); got != d.String() {
			t.Errorf("EN.Sprintf(%v) = %q, want it unchanged", d, got)
		}

		message := "the database has sent nothing for " + d.String() +
			"; add the indexes that the query needs, or raise --timeout"
		if got := ZH.TranslateMessage(message); !strings.HasPrefix(got, "数据库已有 "+want+"未返回任何数据") {
			t.Errorf("TranslateMessage(%q) = %q, want %q in it", message, got, want)
		}
	}

	for _, got := range []string{ZH.TranslateMessage("wrote 90s"), ZH.TranslateMessage("wrote 30s", "30s")} {
		if !strings.HasSuffix(got, "0s") {
			t.Errorf("got %q, want the file name unchanged", got)
		}
	}
}
