//go:build integration || e2e

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const storeLicenceType = "11100000000013338W011"

// storeCode returns the credit code of a store's authority. The authorities are numbered from 1.
func storeCode(authority int) string {
	return string(trusttest.Must(identifier.MakeUSCC("11", "310000", fmt.Sprint(70_000_000+authority))))
}

func storeIdentifier(authority, serial int) string {
	return trusttest.Must(identifier.NewLicence(storeLicenceType, storeCode(authority), fmt.Sprint(serial), 1)).Text()
}

// A storeFixture plays the sealing systems of a store's authorities.
type storeFixture struct {
	t        testing.TB
	dir      string
	sealedAt trust.Time
	ca       ofdtest.Identity
	signers  map[int]ofdtest.Identity // by authority
}

// newStoreFixture writes what an operator needs to enrol the authorities: state-root.pem, the CA's
// certificate in cas, and each authority's licence 1 as samples/AUTHORITY.ofd. store.csv lists their codes.
func newStoreFixture(t testing.TB, dir string, authorityCount int) *storeFixture {
	f := &storeFixture{
		t:        t,
		dir:      dir,
		sealedAt: trust.TimeOf(time.Now()) - 30*trusttest.Day,
		signers:  map[int]ofdtest.Identity{},
	}
	root := ofdtest.NewRootCA(t, "Test ROOTCA")
	f.ca = f.certify(root, certs.Template{CommonName: "Test Licensed CA", IsCA: true})
	f.must(keydir.WriteCertificate(f.newPath("state-root.pem"), root.Certificate.Raw))
	f.must(keydir.WriteCertificate(f.newPath("cas/ca.pem"), f.ca.Certificate.Raw))

	lines := []string{"authority"}
	register := "authority,name\n"
	for authority := 1; authority <= authorityCount; authority++ {
		f.signers[authority] = f.certify(f.ca, certs.Template{
			CommonName:       fmt.Sprintf("示例第%d局", authority),
			OrganizationCode: storeCode(authority),
		})
		f.writeFile(fmt.Sprintf("samples/%d.ofd", authority), f.sealOFD(authority, 1))
		lines = append(lines, storeCode(authority))
		register += fmt.Sprintf("%s,示例第%d局\n", storeCode(authority), authority)
	}

	f.writeFile("register.csv", []byte(register))
	f.writeFile("store.csv", []byte(strings.Join(lines, "\n")+"\n"))
	return f
}

func (f *storeFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// newPath returns the path of a file in the fixture's directory, and creates the file's folder.
func (f *storeFixture) newPath(name string) string {
	path := filepath.Join(f.dir, name)
	f.must(os.MkdirAll(filepath.Dir(path), 0o700))
	return path
}

// writeFile returns the file's path.
func (f *storeFixture) writeFile(name string, data []byte) string {
	path := f.newPath(name)
	f.must(os.WriteFile(path, data, 0o600))
	return path
}

func (f *storeFixture) certify(issuer ofdtest.Identity, template certs.Template) ofdtest.Identity {
	template.NotBefore = f.sealedAt - trusttest.Day
	template.NotAfter = f.sealedAt + 365*trusttest.Day
	return issuer.Issue(f.t, template)
}

// sealOFD returns a licence that contains its identifier.
func (f *storeFixture) sealOFD(authority, serial int) []byte {
	value := ofdtest.Value{Form: ofdtest.FormMessage, Signer: f.signers[authority], Time: f.sealedAt}
	document := ofdtest.Document("证照标识", storeIdentifier(authority, serial), "证照类型代码", storeLicenceType)
	return document.Sign(f.t, ofdtest.SignOptions{Value: value}).Zip(f.t)
}

// sealPDF returns a permit without an identifier.
func (f *storeFixture) sealPDF(authority, serial int) []byte {
	page := pdfbuild.Page{Lines: []string{fmt.Sprintf("permit %d of authority %d", serial, authority)}}
	signature := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: f.signers[authority], Time: f.sealedAt}}
	return pdftest.Seal(f.t, pdfbuild.New(page), signature).Data
}

// A storeRow is a row of the table licences. It has either an identifier or a file.
type storeRow struct {
	authority, serial int
	status            string
	file              string
}

// createStoreTable creates the table licences, in which no row has changed recently.
func createStoreTable(t testing.TB, db *servers.Database, rows []storeRow) {
	timeType := "timestamp(6)"
	if strings.HasPrefix(db.Address, "mysql") {
		timeType = "datetime(6)"
	}

	execSQL(t, db, `CREATE TABLE licences (id varchar(40) PRIMARY KEY, bfjgdm varchar(18), zzbs varchar(100),
			path varchar(500), zt varchar(10), jzrq date, gxsj `+timeType+`);
		CREATE INDEX licences_changed ON licences (gxsj);
		CREATE INDEX licences_identifier ON licences (zzbs);
		CREATE INDEX licences_path ON licences (path)`)

	var values []string
	for _, row := range rows {
		licence := ""
		if row.file == "" {
			licence = storeIdentifier(row.authority, row.serial)
		}

		values = append(values, fmt.Sprintf("('%d-%d', '%s', '%s', '%s', '%s', '2099-12-31', '2024-01-01 08:00:00')",
			row.authority, row.serial, storeCode(row.authority), licence, row.file, row.status))
	}

	for chunk := range slices.Chunk(values, 5000) {
		execSQL(t, db, "INSERT INTO licences VALUES "+strings.Join(chunk, ","))
	}
}

func execSQL(t testing.TB, db *servers.Database, statements string) {
	t.Helper()
	if err := db.Exec(t.Context(), statements); err != nil {
		t.Fatal(err)
	}
}
