//go:build integration

package main

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/text/encoding/simplifiedchinese"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The columns of authorities.csv that a person looks at to confirm a hold.
const (
	sheetAuthorityIndex = 0
	sheetCodeIndex      = 6
	sheetConsentIndex   = 7
)

// startStore writes the files and starts the database for docs/issue/database.md. Each of 200
// authorities has 30 licences, of which the second is revoked. A cancelled paper licence belongs to nobody.
// The first licence of each has its file in the folder store. A platform seals for the last ten authorities.
func (o *outsideWorld) startStore() {
	t := o.ts.Value(testKey{}).(testing.TB)
	const authorityCount = 200
	f := newStoreFixture(t, o.ts.MkAbs("."), authorityCount)
	f.must(os.RemoveAll(f.newPath("samples")))
	platform := f.certify(f.ca, certs.Template{CommonName: "示例市电子证照平台", OrganizationCode: storeCode(999)})
	o.ts.Setenv("PLATFORM", platform.Certificate.Digest().String())
	for authority := 1; authority <= authorityCount; authority++ {
		if authority > authorityCount-10 {
			f.signers[authority] = platform
		}

		f.writeFile(fmt.Sprintf("store/%d-1.ofd", authority), f.sealOFD(authority, 1))
	}

	f.writeFile("revoked.ofd", f.sealOFD(authorityCount, 2))

	var rows []storeRow
	for authority := 1; authority <= authorityCount; authority++ {
		for serial := 1; serial <= 30; serial++ {
			row := storeRow{authority: authority, serial: serial, status: "正常"}
			if serial == 2 {
				row.status = "吊销"
			}

			rows = append(rows, row)
		}
	}

	o.store = servers.StartForTest(t, servers.StartPostgreSQL)
	createStoreTable(t, o.store, rows)
	execSQL(t, o.store, "INSERT INTO licences (id, zt) VALUES ('paper', '注销')")
	execSQL(t, o.store, "UPDATE licences SET path = 'store/' || id || '.ofd' WHERE id LIKE '%-1'")
	f.writeFile("database.url", []byte(o.store.Address))
}

func parseSheet(file []byte) [][]string {
	return trusttest.Must(csv.NewReader(bytes.NewReader(bytes.TrimPrefix(file, []byte(sheet.ByteOrderMark)))).ReadAll())
}

// consentToAllHolds returns a copy of authorities.csv with yes in each line that has a code.
func consentToAllHolds(file []byte) []byte {
	records := parseSheet(file)
	for _, record := range records[1:] {
		if record[sheetCodeIndex] != "" {
			record[sheetConsentIndex] = "yes"
		}
	}

	return formatSheet(records)
}

// formatSheet saves cells unchanged, with the line ends of Excel.
func formatSheet(records [][]string) []byte {
	var file bytes.Buffer
	w := csv.NewWriter(&file)
	w.UseCRLF = true
	_ = w.WriteAll(records) // a buffer never fails
	return file.Bytes()
}

// writeStoreFilesCommand is the script command `store-files N`. It writes the files of newStoreFixture for N
// authorities, and export.csv, in which each has 30 valid licences. $CODE1 is the first authority's code, and
// so on.
func writeStoreFilesCommand(ts *testscript.TestScript, _ bool, args []string) {
	authorityCount := parseInt(ts, args[0])
	f := newStoreFixture(ts.Value(testKey{}).(testing.TB), ts.MkAbs("."), authorityCount)
	export := []byte("authority,identifier,status,expires\n")
	for authority := 1; authority <= authorityCount; authority++ {
		ts.Setenv(fmt.Sprint("CODE", authority), storeCode(authority))
		for serial := 1; serial <= 30; serial++ {
			export = fmt.Appendf(export, "%s,%s,正常,2099-12-31\n",
				storeCode(authority), storeIdentifier(authority, serial))
		}
	}

	f.writeFile("export.csv", export)
}

// saveSheetCommand is the script command `save-sheet FILE OUT AUTHORITY…`. It writes 是 into the lines of these
// authorities, and saves the copy of authorities.csv as Excel does in China: in GB 18030, with CRLF.
func saveSheetCommand(ts *testscript.TestScript, _ bool, args []string) {
	records := parseSheet([]byte(ts.ReadFile(args[0])))
	for _, record := range records {
		if slices.Contains(args[2:], sheet.TrimTextPrefix(record[sheetAuthorityIndex])) {
			record[sheetConsentIndex] = "是"
		}
	}

	saved := trusttest.Must(simplifiedchinese.GB18030.NewEncoder().Bytes(formatSheet(records)))
	ts.Check(os.WriteFile(ts.MkAbs(args[1]), saved, 0o600))
}
