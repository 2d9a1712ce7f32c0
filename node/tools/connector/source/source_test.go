package source_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/source"
)

func readFile(text string) (rows []string, _ error) {
	_, err := source.File{Content: strings.NewReader(text)}.Read(
		context.Background(),
		time.Time{},
		func(r *source.Row) error {
			fields := slices.DeleteFunc(slices.Clone(r.Fields[:]), func(f string) bool { return f == "" })
			rows = append(rows, fmt.Sprint(r.Line, fields, r.Malformed))
			return nil
		},
	)

	return rows, err
}

const knownColumns = "identifier/证照标识 handle/状态句柄 subject/主体 file/文件 digest/文件摘要 licence/证照主键 " +
	"status/状态 effective/生效时间 expires/证照有效期截止日期 reason/原因 " +
	"sourceStatusCode/源状态码 changed/更新时间 authority/颁发机构代码 sample/样本文件"

var fileCases = []struct{ name, text, want string }{
	{"nothing", "", ""},
	{"a spreadsheet", "\ufeff状态,证照标识\r\n吊销, A \r\n,\r\n\"a,b\",B\r\n", "2 [A 吊销] false|4 [B a,b] false"},
	{"other spaces before the header", "\r \n\u3000\nhandle,status\nA,valid\n", "4 [A valid] false"},
	{"GB 18030", "handle,\xd7\xb4\xcc\xac\nA,\xb5\xf5\xcf\xfa\n", "2 [A 吊销] false"},
	{"GBK that is valid UTF-8", "handle,status\nA,\xca\xa7\xd0\xa7\n", "2 [A 失效] false"},
	{"bytes of no encoding", "handle,status\nA,\xfe\x59\nB,\xff\n", "2 [A \u9fb4] false|3 [B \xff] true"},
	{"the names of fields", "ZZBS,status,有效期止\nA,valid,长期\n", "2 [A valid 长期] false"},
	{"a title and dashes", "许可证状态表,\nhandle,status\n------,------\nA,valid\n", "4 [A valid] false"},
	{"an office's columns", "序号,handle,status,备注\n1,A,valid,张三\n2,,,\n", "2 [A valid] false"},
	{"a footer", "序号,handle,status\n1,A,valid\n1 row selected\n", "2 [A valid] false|3 [] true"},
	{"joined files of JSON", "\ufeff{\"handle\":\"A\"}\n\ufeff{\"handle\":\"B\"}\n", "1 [A] false|2 [B] false"},
	{"a line that is cut", "HANDLE,status,reason\nA,valid\n", "2 [A valid] true"},
	{
		"JSON",
		`{"handle":"A","状态":7,"reason":null}` + "\n" +
			`{"handle":"B","statu":"x"}` + "\n{",
		"1 [A 7] false|2 [B] true|3 [] true",
	},
	{
		"no header",
		"SECRET,valid\n",
		"line 1: column 1 has an unknown name; the first line must name the columns; valid names: " + knownColumns,
	},
	{
		"a wrong name",
		"handle,zt\n",
		`line 1: column 2 has the unknown name "zt"; drop it, or rename it (in a query with AS) to one of: ` + knownColumns,
	},
	{
		"no status",
		"handle,reason\n",
		"line 1: a required column is missing: expected status, and one of handle, identifier, subject, file or digest",
	},
	{"a column twice", "handle,status,状态\n", "line 1: column status appears twice"},
	{"a long line", "handle,status\n" + strings.Repeat("x", 300_000), "line 2 exceeds 262144 bytes"},
}

// Exports in CSV and JSON lines, in UTF-8 or a Chinese encoding, must yield each row's line number and
// fields, and whether it is malformed. A bad header or an overlong line must yield an exact error. The
// cases also seed the fuzz test.
func TestFile(t *testing.T) {
	for _, c := range fileCases {
		t.Run(c.name, func(t *testing.T) {
			rows, err := readFile(c.text)
			if err != nil {
				rows = []string{err.Error()}
			}

			if got := strings.Join(rows, "|"); got != c.want {
				t.Errorf("Read(%s) = %s, want %s", c.name, got, c.want)
			}
		})
	}
}

func TestColumnsOfFiles(t *testing.T) {
	for header, want := range map[string]string{
		"licence,file,status":      `the column "expires" is missing`,
		"identifier,digest,status": `the column "expires" is missing`,
		"file,status,expires":      `the column "licence" is missing`,
		"licence,status,expires":   "a required column is missing",
		"licence,content,status":   "mount the bucket",
		`{"content":"JVBERi0"}`:    "mount the bucket",
	} {
		t.Run(header, func(t *testing.T) {
			if _, err := readFile(header); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("Read() = %v, want an error with %q", err, want)
			}
		})
	}
}

func TestRowsHaveTheTotal(t *testing.T) {
	for name, text := range map[string]string{
		"CSV":        "handle,status\nA,valid\n,\nB,valid\n",
		"JSON lines": "{}\n\n{}",
	} {
		t.Run(name, func(t *testing.T) {
			var totals []int
			_, err := source.File{Content: strings.NewReader(text)}.Read(
				t.Context(),
				time.Time{},
				func(r *source.Row) error {
					totals = append(totals, r.TotalRows)
					return nil
				},
			)
			if err != nil || !slices.Equal(totals, []int{2, 2}) {
				t.Errorf("Read(%q) gives the totals %v, %v, want 2 twice", text, totals, err)
			}
		})
	}
}

func FuzzFile(f *testing.F) {
	for _, c := range fileCases {
		f.Add(c.text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		if rows, _ := readFile(text); len(rows) > strings.Count(text, "\n")+1 {
			t.Errorf("%d rows from fewer lines", len(rows))
		}
	})
}

func TestWrongAddressesHideThePassword(t *testing.T) {
	for name, address := range map[string]string{
		"not a URL":                        "host=db password=SECRET",
		"unknown scheme":                   "oracle://u:SECRET@db/x",
		"invalid escape":                   "postgres://u:SECRET%zz@db/x",
		"slash in the password":            "postgres://u:12/SECRET@db/x",
		"unknown TLS mode":                 "postgres://u:SECRET@db/x?sslmode=maybe",
		"question mark in the password":    "postgres://u:12?SECRET@db/x",
		"hash in the password":             "postgres://u:12#SECRET@db/x",
		"CA file without TLS":              "postgres://u:SECRET@db/x?sslmode=disable&sslrootcert=/missing",
		"local PostgreSQL without CA file": "postgres://u:SECRET@localhost/x?sslrootcert=/missing",
		"local MySQL without CA file":      "mysql://u:SECRET@localhost/x?sslrootcert=/missing",
		"optional TLS":                     "mysql://u:SECRET@db/x?sslmode=prefer",
		"a second question mark":           "postgres://u@db/x?sslrootcert=ca.pem?password=SECRET",
		"unknown parameter":                "mysql://u:SECRET@db/x?allowAllFiles=true",
		"remote MySQL without CA file":     "mysql://u:SECRET@db/x?sslrootcert=/missing",
	} {
		t.Run(name, func(t *testing.T) {
			_, err := source.NewDatabase(source.DatabaseConfig{Address: address})
			if err == nil || strings.Contains(err.Error(), "SECRET") {
				t.Errorf("NewDatabase(%s) = %v, want an error without the password", address, err)
			}
		})
	}
}
