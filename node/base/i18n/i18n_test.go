package i18n

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func TestFromEnv(t *testing.T) {
	for env, want := range map[string]Language{
		"":                             ZH,
		"LANG=zh_CN.UTF-8":             ZH,
		"LANG=tr_TR.UTF-8":             ZH,
		"LANG=\xff":                    ZH,
		"LANG=ca_ES":                   ZH,
		"LANG=en_US.UTF-8":             EN,
		"LANG=C.UTF-8":                 EN,
		"LANG=zh_CN LC_MESSAGES=POSIX": EN,
		"LC_MESSAGES=en LC_ALL=zh_CN":  ZH,
		"LC_ALL=C HUTONG_LANG=zh":      ZH,
		"LC_ALL=zh_CN HUTONG_LANG=en":  EN,
	} {
		values := map[string]string{}
		for pair := range strings.FieldsSeq(env) {
			name, value, _ := strings.Cut(pair, "=")
			values[name] = value
		}

		if got := FromEnv(func(name string) string { return values[name] }); got != want {
			t.Errorf("FromEnv(%q) = %s, want %s", env, got, want)
		}
	}
}

// Messages are matched against the catalogue's formats part by part. Wrapped errors are translated
// too, while names, quoted text and unknown parts stay unchanged.
func TestTranslate(t *testing.T) {
	x := newIndex([]Entry{
		{EN: "reading %s: %w", ZH: "读取 %s：%w"}, {EN: "line %d of %s is empty", ZH: "%[2]s 的第 %[1]d 行为空"},
		{EN: "no leader", ZH: "无领导"}, {EN: "node", ZH: "节点"}, {EN: "%s of %s", ZH: "%[2]s 的 %[1]s"},
		{EN: "%.20q is 100%% wrong", ZH: "%q 100%% 有误"}, {EN: ", head %d", ZH: "，声明 %d"},
	})
	endless := strings.Repeat("a: b, ", 300)
	for text, want := range map[string]string{
		"  node\n\nno  leader\n":          "  节点\n\n无领导\n",
		"reading a: line 3 of b is empty": "读取 a：b 的第 3 行为空",
		"reading node: some other error":  "读取 node：some other error",
		"reading a  b: no leader":         "读取 a  b：无领导",
		"reading no leader: no leader":    "读取 no leader：无领导",
		"busy: no leader; no leader":      "busy：无领导；无领导",
		"no leader, head 4":               "无领导，声明 4",
		"code: a of b":                    "code：b 的 a",
		`"no leader" is 100% wrong`:       `"no leader" 100% 有误`,
		`x "a: no leader; b"`:             `x "a: no leader; b"`,
		"line x of b is empty":            "line x of b is empty",
		endless:                           endless,
	} {
		if got := x.translate(text, toBeijingTime); got != want {
			t.Errorf("translate(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestNestedErrorsAreTranslated(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"opening the keys: opening key file k.pem: permission denied", "打开密钥：打开密钥文件 k.pem 失败：权限不足"},
		{"contradiction: permission denied", "权限不足"},
		{"events[0]: identifier: wrong-check-character", "证照标识：校验位不符"},
		{"events[3]: reading a licence identifier: wrong-root", "下标为 3 的事件：读取证照标识失败：根代码不是 1.2.156.3005.2"},
		{"event 0: expires must be later than effective; omit expires if there is no such date",
			"截止时间须晚于生效时间；没有截止时间时请留空"},
		{"trust list 3 of 310000 (ab12)", "310000 的信任清单 3（ab12）"},
		{
			"2 of 3 voters (a b) disagree with c, at or before entry 9",
			"2/3 个投票节点（a b）与 c 不一致，分歧始于条目 9 或更早",
		},
	} {
		if got := ZH.TranslateMessage(c.text); got != c.want {
			t.Errorf("TranslateMessage(%q) = %q, want %q", c.text, got, c.want)
		}
	}
}

// A catalogue entry is rejected if one language is missing, or if the printf verbs of the two
// differ.
func TestMalformedEntries(t *testing.T) {
	for _, text := range []string{
		"en a", "zh 甲", "en a\nzh ", "en a %d\nzh 甲", "en a\nzh %s", "en %s a %d\nzh %d 甲 %s",
		"en a %s\nzh %[2]s", "en a %w\nzh 甲 %s",
	} {
		if entries, faults := parseFile("f", text); len(entries) > 0 || len(faults) == 0 {
			t.Errorf("parseFile(%q) = %v, %v, want only faults", text, entries, faults)
		}
	}
}

// Every entry is well formed, and a text in its format is translated without losing a value.
func TestCatalogue(t *testing.T) {
	entries, faults := Entries()
	if len(faults) > 0 || len(entries) == 0 {
		t.Errorf("%d entries, faults:\n%v", len(entries), errors.Join(faults...))
	}

	for _, e := range entries {
		f := parseFormat(e.EN)
		text := f.literals[0]
		values := []string{}
		for n, v := range f.verbs {
			value := fmt.Sprint(7100 + v.argNumber) // an arbitrary, recognizable value
			if v.letter == 'q' {
				value = `"` + value + `"`
			}

			text = text + value + f.literals[n+1]
			values = append(values, value)
		}

		got := ZH.TranslateMessage(text)
		if got == text && e.EN != e.ZH && countLetters(text) > 0 {
			t.Errorf("%s: %q stays English", e.Location, text)
		}

		for _, value := range values {
			if !strings.Contains(got, value) {
				t.Errorf("%s: TranslateMessage(%q) = %q, which is missing %s", e.Location, text, got, value)
			}
		}
	}
}

func TestLogHandlerAddsUTCAndTranslation(t *testing.T) {
	for language, zh := range map[Language]string{EN: "", ZH: " zh=节点停止：磁盘响应缓慢"} {
		var out strings.Builder
		r := slog.NewRecord(time.Date(2027, 2, 6, 3, 0, 0, 0, time.FixedZone("", 8*3600)), slog.LevelError,
			"stopping the node", 0)
		r.Add("error", errors.New("the disk is slow"))
		err := slog.New(language.LogHandler(slog.NewTextHandler(&out, nil))).
			With("node", "a").
			Handler().
			Handle(t.Context(), r)
		want := `time=2027-02-06T03:00:00.000+08:00 level=ERROR msg="stopping the node" node=a` + zh +
			` error="the disk is slow" utc=2027-02-05T19:00:00.000Z` + "\n"
		if err != nil || out.String() != want {
			t.Errorf("%s: logged %q, %v, want %q", language, &out, err, want)
		}
	}
}

func TestTextLogIsOnlyChinese(t *testing.T) {
	var out strings.Builder
	log := slog.New(ZH.NewPrinter(&out).TextLogHandler(slog.LevelInfo)).With("rows", 3)
	log.Debug("reading the source")
	log.Warn("waiting for the node", "error", errors.New("connection refused"), "interval", 15*time.Minute)

	_, got, _ := strings.Cut(out.String(), "+08:00 ")
	if want := "[警告] 正在等待节点：连接被拒绝（行数 3，心跳间隔 15 分钟）\n"; got != want {
		t.Errorf("logged %q, want %q after the time", &out, want)
	}
}

func FuzzChinese(f *testing.F) {
	f.Add("reading a: line 3: the line is empty\n")
	f.Add(strings.Repeat("reading a of b: line 3, ", 80))
	f.Fuzz(func(t *testing.T, text string) {
		got := ZH.TranslateMessage(text)
		if strings.Count(got, "\n") != strings.Count(text, "\n") || (utf8.ValidString(text) && !utf8.ValidString(got)) {
			t.Errorf("TranslateMessage(%q) = %q", text, got)
		}
	})
}
