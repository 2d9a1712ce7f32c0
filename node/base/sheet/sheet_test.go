package sheet

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

var testColumns = []Column{{NameEN: "sealCode", NameZH: "印章编码", Optional: true}, {NameEN: "status", NameZH: "状态"}}

// describeTable returns the number, the codes and the status of each row that is not empty, or the error.
func describeTable(text string) string {
	rows, err := Read([]byte(text), testColumns, 3)
	if err != nil {
		return err.Error()
	}

	var descriptions []string
	for _, row := range rows {
		if codes, err := row.Codes("sealCode"); err != nil {
			return err.Error()
		} else if !row.IsEmpty() {
			descriptions = append(descriptions, fmt.Sprint(row.Number, codes, row.Word("status")))
		}
	}

	return strings.Join(descriptions, " ")
}

func TestRead(t *testing.T) {
	const aboveHeadings = "row 1 is above the headings"
	for name, c := range map[string]struct{ text, want string }{
		"a title":                 {"吊销名单,\n\n填报单位：某局,日期：2026-06-30\n印章编码,状态\n1,吊销", "5 [1]吊销"},
		"a title with a heading":  {"状态,\n印章编码;状态\n1;吊销", "3 [1]吊销"},
		"a title of two lines":    {"\"吊销\n名单\",\n印章编码,状态\n1,吊销", "3 [1]吊销"},
		"the most title rows":     {strings.Repeat("名单\n", maxTitleRows) + "状态\n吊销", "12 []吊销"},
		"too many title rows":     {strings.Repeat("名单\n", maxTitleRows+1) + "状态\n吊销", "the headings must name"},
		"a code above the header": {"31010100000001,\n印章编码,状态\n1,吊销", aboveHeadings},
		"a row above the header":  {"1,吊销,2026-06-30 16:00\n印章编码,状态,时间\n2,吊销,", aboveHeadings},
		"a pasted identifier":     {"1.2.156.3005.2.1.1131000000 2420084Y.1.001.P 吊销\n状态\n吊销", aboveHeadings},
		"a row with a label":      {"a.ofd,吊销,原因：造假\nfile,状态,备注\nb.ofd,吊销,", aboveHeadings},
		"a title with a code":     {"某局（11310000002420084Y）\n状态\n吊销", "3 []吊销"},
		"an authority's code":     {"11310000002420084Y\n状态\n吊销", aboveHeadings},
		"typed headings":          {"\u200bＳＥＡＬ_CODE ,*状 态：\n1,吊销", "2 [1]吊销"},
		"a mark in GB 18030":      {"\x84\x31\x95\x33\"status\"\n\xb5\xf5\xcf\xfa", "2 []吊销"},
		"only blank rows":         {",,\n\n", "the spreadsheet is empty"},
		"JSON":                    {`{"a":"b"}`, "the headings must name"},
		"a stray quotation mark":  {"status,a\"b\n1,2", "reading the column names: the row has a stray"},
		"a heading twice":         {"status,状态\n1,2", "the headings must name"},
		"full-width commas":       {"印章编码，状态\n1，吊销", "2 [1]吊销"},
		"dashes":                  {"sealCode|status\n--------+------\n1|吊销", "3 [1]吊销"},
		"old Macintosh lines":     {"sealCode,status\r1,吊销\r2,注销\r", "2 [1]吊销 3 [2]注销"},
		"a return within a row":   {"sealCode,status,x\n1,吊销,a\rb\r\n", "2 [1]吊销"},
		"typed cells":             {"sealCode,status\n\u202d１、２\u202c,\u3000Ｒevoked\u200b", "2 [1 2]revoked"},
		"prepared rows and notes": {"序号,status,备注\n1,吊销,\n2,,\n,,a note", "2 []吊销"},
		"a footer":                {"序号,status\n1,吊销\n1 row selected", "2 []吊销 3 []"},
		"a genuine code":          {"sealCode,status\n113100007000118000,", "2 [113100007000118000]"},
		"a rounded code":          {"sealCode,status\n113100007000119000,", "column sealCode (印章编码): the spreadsheet"},
		"too many rows":           {"status\n1\n2\n3\n4", "the spreadsheet has too many rows; split it into files of at most 3"},
	} {
		t.Run(name, func(t *testing.T) {
			got := describeTable(c.text)
			isError := c.want[0] > '9'
			if got != c.want && (!isError || !strings.HasPrefix(got, c.want)) {
				t.Errorf("Read(%q) = %s, want %s", c.text, got, c.want)
			}
		})
	}
}

// However the lines of a table are sorted, a row is either read or the file is refused.
func TestNoRowIsTakenForATitle(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	lines := []string{"名单,", "印章编码,状态", "1,吊销", "31010100000001,", "2,注销"}
	for range 200 {
		random.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
		text := strings.Join(lines, "\n")
		if rows, err := Read([]byte(text), testColumns, len(lines)); err == nil && len(rows) < 3 {
			t.Fatalf("Read(%q) = %d rows, want at least 3 or an error", text, len(rows))
		}
	}
}
