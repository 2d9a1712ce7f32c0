//go:build integration

package enrol_test

import (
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
