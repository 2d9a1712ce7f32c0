package enrol_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/node/security/access"
)

// Spreadsheets often pad a two-character name with a wide space. Such a row must be recognised as
// the officer who already has access.
func TestPaddedNameGetsNoSecondAccount(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	principals := []access.Principal{{Name: "张伟", Authority: bureauCode}}
	if err := w.province.CreateProfiles(t.TempDir(), principals, func(int) {}); err != nil {
		t.Fatal(err)
	}

	officers := must(enrol.ReadOfficers(w.province, []byte("姓名,机构代码\n张\u3000伟,"+bureauCode+"\n")))
	assertEqual(t, "HasAccess", officers[0].HasAccess, true)
}

// The draft has the bureau and the health commission, the officer 李娜 and the program "store" of the
// bureau, and the officer 王芳 of the commission. The last row of each spreadsheet is examined.
func TestReadOfficers(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	w.listIssuer("health", healthCode, w.issue(w.ca, "卫健委", healthCode))
	must(0, w.province.CreateProfiles(t.TempDir(), []access.Principal{
		{Name: "李娜", Authority: bureauCode},
		{Name: "store", Authority: bureauCode, Machine: true},
		{Name: "王芳", Authority: healthCode},
	}, func(int) {}))

	for _, test := range []struct {
		name, rows           string
		wantAccount, wantErr string
		wantAccess           bool
	}{
		{name: "a new officer, before an empty row", rows: "张伟,CODE,\n,,", wantAccount: "张伟-CODE"},
		{name: "an officer who was added by name", rows: "李娜,CODE,", wantAccount: "李娜", wantAccess: true},
		{name: "a namesake with an account of her own", rows: "李娜,CODE,lina2", wantAccount: "lina2"},
		{name: "a namesake in a different authority", rows: "王芳,CODE,", wantAccount: "王芳-CODE"},
		{name: "the same row twice", rows: "张伟,CODE,\n张伟,CODE,", wantErr: "row 2 has the same account"},
		{name: "a different authority's account", rows: "张伟,CODE,王芳", wantErr: "different authority or role"},
		{name: "a program's account", rows: "张伟,CODE,STORE", wantErr: "different authority or role"},
		{name: "an unlisted authority", rows: "张伟," + taxCode + ",", wantErr: "has no anchor"},
		{name: "two names", rows: "示例甲、示例乙,CODE,", wantErr: "several names"},
		{name: "two names with a space", rows: "示例甲 示例乙,CODE,", wantErr: "several names"},
		{name: "a code that ends in zeros", rows: "张伟,113100007000118000,", wantErr: "has no anchor"},
		{name: "a code in lower case", rows: "张伟," + strings.ToLower(bureauCode) + ",", wantAccount: "张伟-CODE"},
		{name: "no name", rows: ",CODE,", wantErr: "the cell is empty"},
		{name: "a mistyped code", rows: "张伟,123,", wantErr: "is not a 统一社会信用代码"},
		{name: "a path", rows: "张伟,CODE,../x", wantErr: "file name"},
		{name: "a control character", rows: "张伟,CODE,a\x01b", wantErr: "file name"},
		{name: "a long account", rows: "张伟,CODE," + strings.Repeat("a", 129), wantErr: "file name"},
	} {
		t.Run(test.name, func(t *testing.T) {
			withCode := strings.NewReplacer("CODE", bureauCode)
			officers := must(enrol.ReadOfficers(w.province, []byte(withCode.Replace("姓名,机构代码,账号\n"+test.rows+"\n"))))
			officer := officers[len(officers)-1]
			if test.wantErr != "" {
				assertContains(t, fmt.Sprint(officer.Err), test.wantErr)
				return
			}

			assertEqual(t, "error", officer.Err, nil)
			assertEqual(t, "account", officer.Account, withCode.Replace(test.wantAccount))
			assertEqual(t, "HasAccess", officer.HasAccess, test.wantAccess)
		})
	}
}
