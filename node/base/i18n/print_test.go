package i18n

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestFormatIsTranslatedLineByLine(t *testing.T) {
	chinese := map[string]string{
		"line %d of %.3q": "%[2]q 的第 %[1]d 行",
		"%d%% of %v":      "%[2]w 的 %[1]d%%",
		"done":            "完成",
		"malformed %d":    "格式错误",
	}
	got := fmt.Sprintf(chineseFormat(chinese, "%-3s|\n  line %d of %.3q\n\n%d%% of %v\ndone\nmalformed %d"), "a", 7,
		"bcdef", 50, []int{1}, 8)
	if want := "a  |\n  \"bcd\" 的第 7 行\n\n[1] 的 50%\n完成\nmalformed 8"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyTextsAndErrorsAreTranslated(t *testing.T) {
	for language, want := range map[Language]string{
		ZH: "no leader 2026-01-01T00:00:00Z | 已写入 no leader | 权限不足 | 权限不足\n",
		EN: "no leader 2026-01-01T00:00:00Z | wrote no leader | permission denied | permission denied\n",
	} {
		var out strings.Builder
		language.NewPrinter(&out).Printf("%s | %s | %v | %s\n", "no leader 2026-01-01T00:00:00Z",
			phrase.New("wrote %s", "no leader"), fs.ErrPermission, phrase.Message("permission denied"))
		if out.String() != want {
			t.Errorf("%s: printed %q, want %q", language, &out, want)
		}
	}
}

// A file name is never translated, even if it equals a text of the catalogue.
func TestNamesStayUnchanged(t *testing.T) {
	entries, _ := Entries()
	for _, e := range entries {
		name := e.EN
		if len(name) > 40 ||
			strings.ContainsAny(name, `%:;"`) ||
			name == "file does not exist" ||
			name == "is a directory" {
			continue
		}

		missing := &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
		for _, c := range []struct{ got, want string }{
			{ZH.Sprintf("wrote %s", name), "已写入 " + name},
			{ZH.TranslateError(missing), "打开 " + name + "：文件不存在"},
			{
				ZH.TranslateError(fmt.Errorf("reading %s: %w", name, missing)),
				"读取 " + name + " 失败：打开 " + name + "：文件不存在",
			},
			{ZH.TranslateError(fmt.Errorf("%s: %w", name, errors.New("is a directory")), name), name + "：是目录"},
		} {
			if c.got != c.want {
				t.Errorf("%s: got %q, want %q", e.Location, c.got, c.want)
			}
		}
	}
}

// The word "operator" has one translation as a role and a different one as a kind of key. An
// unknown term stays in English.
func TestTermsDependOnTheirSet(t *testing.T) {
	for language, want := range map[Language]string{
		ZH: "运维人员 代签 something-new 暂扣",
		EN: "operator operator something-new suspended",
	} {
		got := language.Sprintf("%s %s %s %s", phrase.TermOf("role", "operator"), phrase.TermOf("key", "operator"),
			phrase.TermOf("role", "something-new"), statuslog.StatusSuspended)
		if got != want {
			t.Errorf("%s: got %q, want %q", language, got, want)
		}
	}
}
