package statustable

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/width"
)

// Each case is a CSV table of statuses, and a part of the error for the table or its first row.
func TestRead(t *testing.T) {
	subject := strings.Repeat("ab", 32)
	for name, c := range map[string]struct{ sheet, wantErr string }{
		"Chinese":           {"证照标识,状态,生效时间\nA,吊销,2024/6/30", ""},
		"doubt":             {"kind,subject,status,expires\naffirmation," + subject + ",valid,never", ""},
		"no rows":           {"identifier,status\n,", "no rows"},
		"unknown column":    {"identifier,status,corrects\nA,revoked,1", "column 3"},
		"old column name":   {"identifier,status,sourceCode\nA,revoked,1", "column 3"},
		"valid":             {"identifier,status\nA,valid", "cannot reinstate"},
		"empty status":      {"identifier,status\nA,", "unknown status"},
		"two names":         {"identifier,handle,status\nA," + subject[:32] + ",revoked", "exactly one"},
		"missing kind":      {"subject,status\n" + subject + ",revoked", "exactly one"},
		"misspelt expiry":   {"identifier,status,有效期截至日\nA,revoked,", "column 3 has an unknown name"},
		"month first":       {"identifier,status,effective\nA,revoked,6/30/2036", "effective time"},
		"Excel's day":       {"identifier,status,effective\nA,revoked,49856", "effective time"},
		"only a remark":     {"identifier,status,备注\n,,3 rows selected", "exactly one"},
		"placeholder time":  {"identifier,status,effective\nA,revoked,1970-01-01", "effective time"},
		"expiry date":       {"identifier,status,expires\nA,suspended,2030-01-01", "cannot change"},
		"empty expiry date": {"kind,subject,status\naffirmation," + subject + ",valid", "empty"},
	} {
		t.Run(name, func(t *testing.T) {
			table, err := Read([]byte(c.sheet))
			if err == nil {
				err = table.Rows[0].Err
			}

			if (err != nil) != (c.wantErr != "") || (err != nil && !strings.Contains(err.Error(), c.wantErr)) {
				t.Errorf("Read(%q) = %v, want %q", c.sheet, err, c.wantErr)
			}
		})
	}
}

func TestUploadRejectsTheColumnsOfAnImport(t *testing.T) {
	for _, column := range []string{"kind", "subject", "expires", "successor"} {
		table := "identifier,status," + column + "\nA,revoked,"
		if _, err := ReadUpload([]byte(table)); err == nil {
			t.Errorf("ReadUpload(%q) succeeds, want an error", table)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte("identifier,status,successor\nA,superseded,B\nC,valid,\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		table, err := Read(data)
		if err != nil {
			return
		}

		for _, row := range table.Rows {
			if row.Err == nil && row.HasStatusValid() && row.Identifier != "" {
				t.Errorf("row %d of %q reinstates an identifier", row.Number, data)
			}
		}
	})
}

func TestFreeTextIsLeftOut(t *testing.T) {
	table, err := Read([]byte("identifier,status,reason,源状态码\nA,revoked,张三,李四\nB,revoked,停业,"))
	if err != nil {
		t.Fatal(err)
	}

	rows := table.Rows
	if r := rows[0]; r.Err != nil || !r.HadFreeText || r.Event.Reason+r.Event.SourceStatusCode != "" {
		t.Errorf("the row with names = %+v, want it without them", r)
	}

	if r := rows[1]; r.HadFreeText || r.Event.Reason != "停业" {
		t.Errorf("the row with a term = %+v, want its reason", r)
	}
}

func TestOfficeTableIsReadLikeACleanOne(t *testing.T) {
	const id = "1.2.156.3005.2.11100000000013338W011.11310000002420084Y.1.001.P"
	clean, err := Read([]byte("identifier,status,effective\n" + id + ",revoked,2026-06-30 16:00"))
	if err != nil {
		t.Fatal(err)
	}

	typed, err := Read([]byte("名单\n序号,证照标识,状态,生效时间,备注\n" +
		"1,\u202d" + width.Widen.String(id) + "\u202c,REVOKED,２０２６ 年 6 月 30 日 16：00,已告知"))
	if err != nil {
		t.Fatal(err)
	}

	want := *clean.Rows[0]
	want.Number = 3
	if got := *typed.Rows[0]; !reflect.DeepEqual(got, want) {
		t.Errorf("row = %+v, want %+v", got, want)
	}

	if want := []string{"序号", "备注"}; !slices.Equal(typed.IgnoredColumns, want) {
		t.Errorf("IgnoredColumns = %q, want %q", typed.IgnoredColumns, want)
	}
}
