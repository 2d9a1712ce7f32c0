//go:build integration

package main

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/text/encoding/simplifiedchinese"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A dayOne is what the province of the first day has before it meets Hutong. Each authority has three licences, of which it has revoked the
// third. Even authorities use PostgreSQL and odd ones MariaDB.
type dayOne struct {
	*testing.T
	pki       *pkitest.PKI
	directory *servers.LDAP
	databases [2]*servers.Database
}

var addressFiles = [...]string{"postgres.url", "mariadb.url"}

// TestFirstDay plays docs/start/first-day.md with OpenSSL, slapd, PostgreSQL and MariaDB.
func TestFirstDay(t *testing.T) {
	t.Parallel()
	tier.Need(t, "openssl")
	page, err := os.ReadFile(firstDay)
	if err != nil {
		t.Fatal(err)
	}
	d := &dayOne{T: t, directory: servers.ForTest(t, servers.StartLDAP)}
	d.databases = [...]*servers.Database{servers.ForTest(t, servers.StartPostgreSQL), servers.ForTest(t, servers.StartMariaDB)}
	d.pki = pkitest.New(t, t.TempDir(), pkitest.Options{Authorities: 200, Partitions: 4, LDAP: "ldap://" + d.directory.Address})
	playPage(t, string(page), d.setUp, map[string]func(*testscript.TestScript, string){
		"excel": d.editInExcel, "others": d.connectOthers,
		"alert": seeSilence,
		"sql": func(ts *testscript.TestScript, statement string) {
			for _, db := range d.databases {
				ts.Check(db.Exec(t.Context(), statement))
			}
		},
		"crl": func(ts *testscript.TestScript, _ string) {
			third := d.pki.Authorities[2]
			ts.Check(d.directory.PutCRL(d.pki.DN(third.Partition), d.pki.CRL(third.Partition, third)))
		},
	})
}

func (d *dayOne) setUp(env *testscript.Env) error {
	write := func(name string, content []byte) {
		path := filepath.Join(env.WorkDir, name)
		d.must(os.MkdirAll(filepath.Dir(path), 0o700))
		d.must(os.WriteFile(path, content, 0o600))
	}
	for name, source := range map[string]string{"root.pem": d.pki.Root.File, "cas/ca.pem": d.pki.CA.File} {
		content, err := os.ReadFile(source)
		d.must(err)
		write(name, content)
	}
	d.pki.WriteLicences(filepath.Join(env.WorkDir, "licences"), 3)
	for partition := range d.pki.Partitions {
		d.must(d.directory.PutCRL(d.pki.DN(partition), d.pki.CRL(partition)))
	}
	var statements [2]strings.Builder
	for i, a := range d.pki.Authorities {
		sql := &statements[i%2]
		fmt.Fprintf(sql, "CREATE TABLE %s (id int PRIMARY KEY, zzbs varchar(128), zt varchar(8), gxsj %s);", tableOf(i), [...]string{"timestamptz", "datetime"}[i%2])
		for serial, status := range []string{"正常", "正常", "吊销"} {
			id := d.pki.Identifier(pkitest.Licence{Signer: a, Serial: serial + 1})
			fmt.Fprintf(sql, "INSERT INTO %s VALUES (%d, '%s', '%s', now() - INTERVAL '30' DAY);", tableOf(i), serial+1, id, status)
		}
	}
	for i, db := range d.databases {
		d.must(db.Exec(d.Context(), statements[i].String()))
		write(addressFiles[i], []byte(db.Address))
	}
	return english(env)
}

func (d *dayOne) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

func tableOf(authority int) string {
	if authority < 2 {
		return "licences"
	}
	return fmt.Sprint("licences", authority)
}

// editInExcel shortens the first authority's interval, and saves the file as Chinese Excel does: in GB 18030 with CRLF.
func (d *dayOne) editInExcel(ts *testscript.TestScript, _ string) {
	rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(ts.ReadFile("anchors.csv"), "\ufeff"))).ReadAll()
	ts.Check(err)
	for _, row := range rows {
		if slices.Contains(row, d.pki.Authorities[0].Code) {
			row[slices.Index(rows[0], "interval")] = "10s"
		}
	}
	var saved bytes.Buffer
	w := csv.NewWriter(simplifiedchinese.GB18030.NewEncoder().Writer(&saved))
	w.UseCRLF = true
	ts.Check(w.WriteAll(rows))
	ts.Check(os.WriteFile(ts.MkAbs("anchors.csv"), saved.Bytes(), 0o600))
}

// connectOthers loads the other authorities' tables, and then checks the verdict on every licence in the other province.
func (d *dayOne) connectOthers(ts *testscript.TestScript, _ string) {
	shanghai, zhejiang := apiOf(ts, "shanghai"), apiOf(ts, "zhejiang")
	for i, a := range d.pki.Authorities {
		if i >= 2 {
			ts.Check(ts.Exec("hutong", "issuer", "sync", "--once", "--node", shanghai, "--token-file", "tokens/"+a.Code+".token", "--state", "sync-"+a.Code,
				addressFiles[i%2], "--query", "SELECT zzbs AS identifier, zt AS status, gxsj AS changed FROM "+tableOf(i)))
		}
	}
	for serial, want := range []struct{ code, result string }{{"0", "VALID"}, {"0", "VALID"}, {"1", "INVALID"}} {
		args := []string{want.code, "hutong", "verify", "--node", zhejiang}
		for _, a := range d.pki.Authorities {
			args = append(args, fmt.Sprintf("licences/%s-%d.ofd", a.Code, serial+1))
		}
		scriptCommands()["eventually"](ts, false, args)
		if out := ts.ReadFile("stdout"); strings.Count(out, "\n"+want.result+"\n") != len(d.pki.Authorities) {
			ts.Fatalf("want licence %d of every authority to be %s:\n%s", serial+1, want.result, out)
		}
	}
}

// seeSilence checks the metric on which the alert rests.
func seeSilence(ts *testscript.TestScript, _ string) {
	response, err := http.Get(apiOf(ts, "shanghai") + "/metrics")
	ts.Check(err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	ts.Check(err)
	if silent := regexp.MustCompile(`(?m)^hutong_authority_silent.* 1$`).FindAll(metrics, -1); len(silent) != 1 {
		ts.Fatalf("the metrics name %d silent authorities, want 1", len(silent))
	}
}

// apiOf returns the address of the first node of the province in a directory.
func apiOf(ts *testscript.TestScript, dir string) string {
	cfg, err := config.Load(ts.MkAbs(dir + "/node-1.yaml"))
	ts.Check(err)
	return "http://" + cfg.API.Listen
}
