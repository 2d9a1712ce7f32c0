//go:build integration

package connector_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/verdict"
)

// newSealedPDF returns a file that the office has sealed.
func (o *office) newSealedPDF(serial int) pdfbuild.File {
	return o.sealAgain(
		pdfbuild.New(pdfbuild.Page{Lines: []string{pdftest.DocumentText, fmt.Sprint(o.table, " ", serial)}}),
	)
}

func (o *office) sealAgain(f pdfbuild.File) pdfbuild.File {
	signer := ofdtest.Identity{Certificate: o.Certificate, Key: o.Key}
	return pdftest.Seal(
		o.TB,
		f,
		pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer, Time: trust.TimeOf(time.Now())}},
	)
}

// assertVerdict waits for the first reason, or "valid". A heartbeat counts only from the next head on.
func (o *office) assertVerdict(want string, files ...pdfbuild.File) {
	o.Helper()
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	for i, f := range files {
		got := ""
		must(0, nodetest.WaitFor(ctx, "an issuer heartbeat", func() (bool, error) {
			v := must(client.RetryWhileBusy(o.Context(), func() (*verdict.Verdict, error) {
				return o.node.Verify(o.Context(), verdict.Request{Credential: string(f.Data)})
			}))

			got = string(v.Result)
			if v.Result != verdict.Valid {
				got = string(v.Reasons[0].Finding)
			}

			return got != string(verdict.AuthorityNotLoaded), nil
		}))

		if got != want {
			o.Errorf("file %d is %s, want %s", i, got, want)
		}
	}
}

// testFilesByPath has files that change, vanish and are replaced under their rows.
func testFilesByPath(o *office) {
	dir := o.TempDir()
	write := func(n int, data []byte) { must(0, os.WriteFile(filepath.Join(dir, fmt.Sprint(n)), data, 0o600)) }
	var files []pdfbuild.File
	for n := range 7 {
		files = append(files, o.newSealedPDF(n))
		write(n, files[n].Data)
	}

	twice := o.sealAgain(files[3])
	write(3, twice.Data)
	write(4, slices.Concat(files[4].Data, []byte("%later\n")))
	write(5, pdftest.AlterPageText(files[5].Data))
	o.database.Query = fmt.Sprintf("SELECT n AS licence, CONCAT('%s/', n) AS file, '长期' AS expires, zt AS status, changed FROM %s WHERE n < 7",
		dir, o.table)
	o.updateStatus("暂扣", "n = 6")
	o.assertPassSends(5)
	o.assertVerdict("valid", files[0], files[1], files[2], twice)
	o.assertVerdict("file-status-not-stated", files[3], files[4], files[5])
	o.assertVerdict("credential-suspended", files[6])
	o.assertReportedProblems("bad-file", "unreadable-file")

	must(0, os.Remove(filepath.Join(dir, "0")))
	write(1, pdftest.AlterPageText(files[1].Data))
	o.assertPassSends(0)
	o.assertVerdict("valid", files[0], files[1]) // the issued files are as good as before

	replacement := o.sealAgain(o.newSealedPDF(102))
	write(2, replacement.Data)
	o.updateStatus("吊销", "n < 5")
	o.updateStatus("正常", "n = 6")
	o.assertPassSends(10)
	o.assertVerdict("credential-revoked", files[0], files[1], files[2], replacement, files[3], twice, files[4])
	o.assertVerdict("valid", files[6])
	o.assertPassSends(0)

	o.updateStatus("吊销", "n = 5")
	o.assertPassSends(0) // the file was never read, so it was never affirmed either

	// Once the file is readable, its revocation is sent, and so must not be reported as dropped.
	write(5, files[5].Data)
	o.assertPassSends(1)
	if _, err := os.Stat(filepath.Join(o.cfg.StateDir, connector.DroppedStatusesFile)); err == nil {
		o.Errorf("%s exists, although the revocation was sent", connector.DroppedStatusesFile)
	}
}

// testFilesWithTaggedExpiry has a file whose signed custom tag ends the licence before the table does.
func testFilesWithTaggedExpiry(o *office) {
	signer := ofdtest.Identity{Certificate: o.Certificate, Key: o.Key}
	file := ofdtest.Document().WithTags("证号", o.table, "有效期至", "2098年04月01日").Sign(o.TB, ofdtest.SignOptions{
		Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: signer, Time: trust.TimeOf(time.Now())},
	})
	path := filepath.Join(o.TempDir(), "permit.ofd")
	must(0, os.WriteFile(path, file.Zip(o.TB), 0o600))

	o.execSQL("ALTER TABLE $T ADD ends varchar(20) DEFAULT 'never'")
	o.database.Query = fmt.Sprintf("SELECT n AS licence, '%s' AS file, ends AS expires, zt AS status, changed FROM %s WHERE n = 0",
		path, o.table)
	o.assertPassSends(1)
	o.assertReportedProblems("file-expiry")

	o.execSQL("UPDATE $T SET ends = '2098-04-01'")
	o.assertPassSends(1)
	o.assertReportedProblems()

	o.execSQL("UPDATE $T SET ends = '2098-04-02'")
	o.assertPassSends(1)
	o.assertReportedProblems("file-expiry")
}

// testFilesByDigest has a column of digests, and an expiry date that changes.
func testFilesByDigest(o *office) {
	o.execSQL("ALTER TABLE $T ADD sm3 varchar(200), ADD ends varchar(20) DEFAULT 'never'")
	files := []pdfbuild.File{o.newSealedPDF(0), o.newSealedPDF(1), o.newSealedPDF(2), o.newSealedPDF(3)}
	for n, f := range files {
		from, to := pdftest.ContentsRange(f.Data)
		o.execSQL("UPDATE $T SET sm3 = 'range:%s' WHERE n = %d", trust.Digest(sm3.Sum(f.Data[:from], f.Data[to:])), n)
	}

	o.execSQL("UPDATE $T SET ends = '2020-01-01' WHERE n = 2")
	o.database.Query = "SELECT id AS identifier, sm3 AS digest, ends AS expires, zt AS status, changed FROM " +
		o.table + " WHERE n < 4"
	o.assertPassSends(8) // each file is affirmed, and each licence is pinned or has ended
	o.assertVerdict("valid", files[0], files[1], files[3])
	o.assertVerdict("expired", files[2])

	o.execSQL("UPDATE $T SET ends = '2999-01-01' WHERE n = 2; DELETE FROM $T WHERE n = 1")
	o.updateStatus("吊销", "n = 3")
	o.assertPassSends(6)
	o.assertStatuses("- other valid revoked")
	o.assertVerdict("credential-status-other", files[1])
	o.assertVerdict("valid", files[2])
	o.assertVerdict("credential-revoked", files[3])
	o.assertPassSends(0)
}
