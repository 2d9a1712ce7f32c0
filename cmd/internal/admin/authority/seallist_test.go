package authority

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/status/statuslog"
)

var sealLists = []struct{ name, text, want string }{
	{
		"JSON",
		`[{"sealCode":"31010100000001","sealName":"章","revocationTime":"2026-11-22 16:00:00","invalidType":"1","more":{}}]`,
		"rescinded 2026-11-22T08:00:00Z",
	},
	{
		"numbers",
		`[{"sealCode":31010100000001,"revocationTime":"2026-11-22T08:00:00Z","invalidType":2}]`,
		"revoked 2026-11-22T08:00:00Z",
	},
	{
		"吊销",
		`[{"sealCode":"31010100000001","revocationTime":"2026-11-22","invalidType":0}]`,
		"revoked 2026-11-21T16:00:00Z",
	},
	{"no type", `[{"sealCode":"31010100000001","revocationTime":"2026-11-22","invalidType":null}]`, "untyped revoked"},
	{
		"CSV from Excel",
		"\ufeffsealName,sealCode,revocationTime\r\n章,31010100000001,2026/1/2 8:04\r\n",
		"untyped revoked 2026-01-02T00:04:00Z",
	},
	{"GBK", "sealCode,revocationTime,invalidType\n31010100000001,2026-11-22,\xb3\xb7\xcf\xfa\n", "rescinded"},
	{"a rounded code", "sealCode,sealName,revocationTime\n3.10101E+13,章,2026-11-22\n", "rounded"},
	{"free text without a name", "sealCode,revocationTime\nesID,2026-11-22\n", "name is required"},
	{"an unknown type", "sealCode,revocationTime,invalidType\n31010100000001,2026-11-22,3\n", `invalidType "3"`},
	{"a null date", "sealCode,revocationTime\n31010100000001,1970-01-01 08:00:00\n", "expected a time"},
	{
		"a bad row before a good one",
		"sealCode,revocationTime\n,2026-11-22\n31010100000001,2026-11-22\n",
		"missing; 2 untyped revoked",
	},
	{"other columns", "code,time\n", "expected a JSON array"},
	{"half a file", `[{"sealCode":"31010100000001"`, "unexpected end"},
	{"empty", "", "expected a JSON array"},
}

// ReadSealList parses JSON and CSV lists of revoked seals. sealLists, which also seeds the fuzzer,
// has valid lists for seal 31010100000001 and lists with a bad code, type, date or structure. The
// result is rendered as the error, followed by each row's status and time or its error, and must
// contain the case's text.
func TestReadSealList(t *testing.T) {
	for _, c := range sealLists {
		seals, err := ReadSealList([]byte(c.text))
		got := fmt.Sprint(err)
		for _, s := range seals {
			got += fmt.Sprint("; ", s.RowNumber, " ")
			switch {
			case s.Err != nil:
				got += s.Err.Error()
				continue
			case s.Event.Subject != statuslog.SealSubject("31010100000001", ""):
				t.Errorf("%s: the subject is not that of the seal code", c.name)
			case s.IsReasonMissing():
				got += "untyped "
			}

			got += fmt.Sprint(s.Event.Status, " ", s.Event.Effective)
		}

		if !strings.Contains(got, c.want) {
			t.Errorf("%s: ReadSealList = %s, want %s", c.name, got, c.want)
		}
	}
}

func FuzzReadSealList(f *testing.F) {
	for _, c := range sealLists {
		f.Add([]byte(c.text))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		seals, _ := ReadSealList(data)
		for _, s := range seals {
			if s.Err == nil && (!s.Event.Status.IsFinal() || s.Event.CheckNewDates() != nil) {
				t.Errorf("row %d = %+v, want a final event", s.RowNumber, s.Event)
			}
		}
	})
}

func TestSealCodeFormattedAsANumberIsRejected(t *testing.T) {
	for _, code := range []string{"31,010,100,000,001", "31 010 100 000 001", "31010100000001.00"} {
		seals, err := ReadSealList([]byte("sealCode;sealName;revocationTime\n" + code + ";章;2020-11-20"))
		if err != nil || seals[0].Err == nil {
			t.Errorf("ReadSealList(%s) = %v, %v, want a rejected row", code, seals, err)
		}
	}
}
