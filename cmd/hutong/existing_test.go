//go:build integration

package main

import (
	"os"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/node/testbed/pkitest"
)

// writeExistingPKI is the script command existing N. It writes what a province with N authorities has:
// root.pem, cas/ca.pem, and licences/ with one licence of each. The first authority has the code
// $OFFICE, and its licence old.ofd has the identifier $ID. renewed.pem certifies its key again and
// has sealed new.ofd. A company has sealed licences/forged.ofd in its name.
func writeExistingPKI(ts *testscript.TestScript, _ bool, args []string) {
	t := scriptT{ts}
	p := pkitest.New(t, ts.MkAbs("pki"), pkitest.Options{AuthorityCount: parseInt(ts, args[0])})
	p.WriteLicences(ts.MkAbs("licences"), 1)
	office := p.Authorities[0]
	renewed := p.Issue(pkitest.Profile{
		Name:      office.Name,
		Code:      office.Code,
		KeyOf:     office,
		NotBefore: time.Now().Add(-time.Hour),
		NotAfter:  office.NotAfter.AddDate(1, 0, 0),
	})
	company := p.Issue(pkitest.Profile{Name: "示例公司", Code: p.CreditCode("91", 0)})
	old := pkitest.Licence{Signer: office, Serial: 1}
	ts.Check(os.Mkdir(ts.MkAbs("cas"), 0o700))
	for name, x := range map[string]*pkitest.Party{"root.pem": p.Root, "cas/ca.pem": p.CA, "renewed.pem": renewed} {
		ts.Check(os.WriteFile(ts.MkAbs(name), []byte(ts.ReadFile(x.CertificateFile)), 0o600))
	}

	for name, l := range map[string]pkitest.Licence{
		"old.ofd":             old,
		"new.ofd":             {Signer: renewed, Serial: 2, SealedAt: time.Now()},
		"licences/forged.ofd": {Signer: company, Authority: office.Code},
	} {
		ts.Check(os.WriteFile(ts.MkAbs(name), p.Seal(l).Zip(t), 0o600))
	}

	ts.Setenv("OFFICE", office.Code)
	ts.Setenv("ID", p.Identifier(old))
}
