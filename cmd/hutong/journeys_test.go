//go:build integration && linux

package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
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
	"time"

	"golang.org/x/text/encoding/simplifiedchinese"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/keyservertest"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// The manual's commands for setup, routine work, a restore and maintenance must give the exit codes
// and output that its pages show. The play methods run and compare them, with CAs from OpenSSL,
// CRLs in slapd, and statuses in PostgreSQL. The routine work ends with a backup,
// followed by the removal of a service hall's token. That token must stay refused after the
// restore. The "gm" run adds TLCP, key servers and certificate login. The "connector" run plays
// the parts of the runbook that need only one terminal.
func TestJourneys(t *testing.T) {
	t.Parallel()
	tier.RequireTool(t, "openssl")
	t.Run("default", func(t *testing.T) {
		t.Parallel()
		authorityCount := 200
		if testing.Short() {
			authorityCount = 4
		}

		j := newJourney(t, authorityCount)
		j.onInstall = func(p *person) {
			path := filepath.Join(p.dir, config.NodeFile)
			j.must(os.WriteFile(path, asOnWindows(string(trusttest.Must(os.ReadFile(path)))), 0o600))
		}

		j.playFirstDay()
		j.waitForOverdueMetric()
		j.playRoutineWork("workstation", "")

		// All disks are lost, so only the key directory knows of the removal.
		j.wipeAndRestore(dataDirAndCopies, func(string) {})
		j.playMaintenance()
	})

	t.Run("gm", func(t *testing.T) {
		t.Parallel()
		const authorityCount = 4
		j := newJourney(t, authorityCount)
		keyServer := keyservertest.Start(t)
		j.flags["hutong province init"] = "--tlcp --signed-configuration"
		j.flags["hutong use laptop.profile"] = "--login laptop.pem"
		workstation := j.person("workstation")
		workstation.env = append(workstation.env, keyfile.KeyServerEnvVar+"="+keyServer.Socket)
		j.onNewPerson = func(p *person) {
			if slices.Contains(j.clusterMachines(), p.name) {
				p.env = append(p.env, keyfile.KeyServerEnvVar+"="+keyServer.StartClone(t, keyclient.NodeRoles).Socket)
			}
		}

		j.playFirstDay()
		j.runLine("laptop", "hutong keys request --name laptop --out laptop.pem", anyOutput)
		j.playRoutineWork("laptop", "--certificate laptop.pem")

		// The key directory has not heard of the removal, so only the nodes' own copies know of it.
		j.wipeAndRestore(dataDirOnly, func(string) { j.assertHallToken(tokenRefused) })
		j.playMaintenance()
	})

	t.Run("connector", func(t *testing.T) {
		t.Parallel()
		opening, _, _ := strings.Cut(string(trusttest.Must(os.ReadFile(runbookPage))), "\n## ")
		repairs := readSection(t, runbookPage, "A connector's token was stolen") +
			readSection(t, runbookPage, "A faulty UPDATE")
		playPage(t, expandSetup(opening+repairs), setUpWithExistingRoot)
	})
}

// A journey has what the province of the first day has before it meets Hutong. Each authority has three
// licences, of which it has revoked the third. The store has them all in one table.
type journey struct {
	*stage
	pki       *pkitest.PKI
	directory *servers.LDAP
	store     *servers.Database
}

func newJourney(t *testing.T, authorities int) *journey {
	j := &journey{stage: newStage(t), directory: servers.StartForTest(t, servers.StartLDAP)}
	j.store = servers.StartForTest(t, servers.StartPostgreSQL)
	j.pki = pkitest.New(t, t.TempDir(), pkitest.Options{
		AuthorityCount:    authorities,
		CRLPartitionCount: 4,
		LDAPAddress:       "ldap://" + j.directory.Address,
	})
	j.writeFile("coordinator", "root.pem", trusttest.Must(os.ReadFile(j.pki.Root.CertificateFile)))
	j.writeFile("workstation", "cas/ca.pem", trusttest.Must(os.ReadFile(j.pki.CA.CertificateFile)))
	for partition := range j.pki.CRLPartitionCount {
		j.must(j.directory.PutCRL(j.pki.DN(partition), j.pki.CRL(partition)))
	}

	j.pki.WriteLicences(j.path("workstation", "licences"), 3)
	var sql strings.Builder
	sql.WriteString("CREATE TABLE licences (id serial PRIMARY KEY, bfjgdm text, zzbs text, zt text, gxsj timestamptz);")
	for _, a := range j.pki.Authorities {
		for n, status := range []string{"正常", "正常", "吊销"} {
			id := j.pki.Identifier(pkitest.Licence{Signer: a, Serial: n + 1})
			fmt.Fprintf(&sql, "INSERT INTO licences VALUES (DEFAULT, '%s', '%s', '%s', now() - INTERVAL '30' DAY);",
				a.Code, id, status)
			j.sharedFiles[licenceFile(a, n+1)] = j.path("workstation", licenceFile(a, n+1))
		}
	}

	j.must(j.store.Exec(t.Context(), sql.String()))
	return j
}

func licenceFile(a *pkitest.Party, serial int) string {
	return fmt.Sprintf("licences/%s-%d.ofd", a.Code, serial)
}

func asOnWindows(text string) []byte {
	return []byte("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))
}

// waitForNodes stands for the time between two provinces' admissions.
func (s *stage) waitForNodes(string) {
	s.runLine("workstation", "hutong status", "  national list 1, …\n")
}

func (j *journey) playFirstDay() {
	n := len(j.pki.Authorities)
	page := strings.ReplaceAll(string(trusttest.Must(os.ReadFile(firstDayPage))), " 202", fmt.Sprint(" ", n+2))
	query := regexp.MustCompile("`(SELECT .* licences)`").FindStringSubmatch(page)[1]
	j.steps = map[string]func(string){
		"running": j.waitForNodes,
		"excel":   j.editInExcel,
		"store":   func(string) { j.equipStore(query) },
		"loaded":  func(string) { j.assertAllVerdicts() },
		"sql":     func(statement string) { j.must(j.store.Exec(j.Context(), statement)) },
		"crl": func(string) {
			third := j.pki.Authorities[2]
			j.must(j.directory.PutCRL(j.pki.DN(third.Partition), j.pki.CRL(third.Partition, third)))
		},
	}

	j.play("", page)
	j.assertValidAtMirror()
}

// equipStore gives the store's machine its profiles, its database's address and its query.
func (j *journey) equipStore(query string) {
	j.must(os.Rename(j.path("workstation", "profiles"), j.path("store", "profiles")))
	j.writeFile("store", "database.url", []byte(j.store.Address))
	j.writeFile("store", "licences.sql", asOnWindows(query+"\n"))
}

// editInExcel shortens the first authority's interval, and saves the issuers' rows as store.csv too.
func (j *journey) editInExcel(string) {
	rows := readRows(j.path("workstation", "anchors.csv"))
	for _, row := range rows {
		if slices.Contains(row, j.pki.Authorities[0].Code) {
			row[slices.Index(rows[0], "interval")] = "10s"
		}
	}

	j.saveAsExcel("anchors.csv", rows)

	rolesColumn := slices.Index(rows[0], "roles")
	hasOtherRole := func(row []string) bool { return row[rolesColumn] != "issuer" }
	issuers := slices.DeleteFunc(slices.Clone(rows[1:]), hasOtherRole)
	j.saveAsExcel("store.csv", append(rows[:1], issuers...))
}

// saveAsExcel saves a file as Chinese Excel does: in GB 18030 with CRLF.
func (j *journey) saveAsExcel(name string, rows [][]string) {
	var saved bytes.Buffer
	w := csv.NewWriter(simplifiedchinese.GB18030.NewEncoder().Writer(&saved))
	w.UseCRLF = true
	j.must(w.WriteAll(rows))
	j.writeFile("workstation", name, saved.Bytes())
}

func readRows(path string) [][]string {
	return trusttest.Must(
		csv.NewReader(bytes.NewReader(bytes.TrimPrefix(trusttest.Must(os.ReadFile(path)), []byte("\ufeff")))).ReadAll(),
	)
}

// assertAllVerdicts checks the verdict on every licence in the other province.
func (j *journey) assertAllVerdicts() {
	for n, want := range []string{"VALID", "VALID", "INVALID"} {
		command := "hutong verify"
		for _, a := range j.pki.Authorities {
			command += " " + licenceFile(a, n+1)
		}

		out := j.runAndExpect(j.person("Zhejiang"), command, n/2, anyOutput)
		if strings.Count("\n"+out, "\n"+want+" ") != len(j.pki.Authorities) {
			j.Fatalf("want licence %d of every authority to be %s:\n%s", n+1, want, out)
		}
	}
}

// nodeFlags returns the flags with which a clerk reaches a node or the mirror of Shanghai.
func (j *journey) nodeFlags(address string) string {
	j.writeFile("workstation", "trusted.pem",
		[]byte(trusttest.Must(profile.Read(j.path("workstation", profile.FileName))).CA))
	return " --cacert trusted.pem --node " + j.addresses.Replace(address)
}

const mirrorAddress = "https://10.31.5.1:8100"

func (j *journey) assertValidAtMirror() {
	command := "hutong verify " + licenceFile(j.pki.Authorities[1], 1) + j.nodeFlags(mirrorAddress)
	j.runAndExpect(j.person("clerk"), command, cli.ExitOK, "VALID\n")
}

// waitForOverdueMetric checks the metric on which the alert about a stopped connector rests.
func (j *journey) waitForOverdueMetric() {
	ca := x509.NewCertPool()
	ca.AppendCertsFromPEM(trusttest.Must(os.ReadFile(j.path("workstation", "https-ca.pem"))))
	client := http.Client{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca}, DisableKeepAlives: true},
	}
	overdue := regexp.MustCompile(`(?m)^hutong_authority_heartbeat_overdue.* 1$`)
	if !waitFor(3*time.Minute, func() bool {
		response := trusttest.Must(client.Get(j.addresses.Replace("https://10.31.0.1:8100/metrics")))
		defer response.Body.Close()
		return len(overdue.FindAll(trusttest.Must(io.ReadAll(response.Body)), -1)) == 1
	}) {
		j.Fatal("the metrics do not name one overdue authority")
	}
}

// playRoutineWork plays the routine work up to the loss of all data. operator saves the backup and then
// takes the hall's token away.
func (j *journey) playRoutineWork(operator, laptopFlags string) {
	j.steps["yaml"] = func(text string) { j.writeFile("workstation", "settings.yaml", asOnWindows(text)) }
	j.play("workstation", readSection(j.T, routinePage, "Changing a setting"))
	j.play("workstation", readSection(j.T, routinePage, "Renewing the trust list"))
	j.play("workstation", readSection(j.T, recordsPage, "Usage records"))

	lost := j.person("machine 3")
	j.must(lost.job.Process.Kill())
	<-lost.job.ended
	delete(j.people, lost.name)
	j.runLine("workstation", "hutong status members --node "+j.addresses.Replace("https://10.31.0.1:8100"),
		"310000-3  voter  …unhealthy…\n")
	j.play("workstation", readSection(j.T, runbookPage, "Finding the problem"))
	j.play("workstation", readSection(j.T, runbookPage, "Replacing a node after data loss"))
	if !waitFor(3*time.Minute, func() bool {
		out, _ := j.run(j.person("workstation"), "hutong status members")
		return regexp.MustCompile(`310000-4  (voter|leader) `).MatchString(out)
	}) {
		j.Fatal("the new node gets no vote")
	}

	j.play("workstation", readSection(j.T, routinePage, "Tokens"))
	j.assertHallToken(tokenAccepted)
	j.runLine("workstation", "hutong province access add laptop --operator "+laptopFlags, anyOutput)
	j.play("workstation", readSection(j.T, accessPage, "Using an offline workstation"))
	j.steps["yaml"] = func(string) {} // these machines have no second disk
	j.play(operator, readSection(j.T, routinePage, "Daily backups"))
	j.play(operator, readSection(j.T, routinePage, "Revoking a token"))
	j.assertHallToken(tokenRefused)
}

// The answers to the hall's query. It has no right to an answer, which a node says only to a token
// that it accepts.
const (
	tokenAccepted = "right-needed: "
	tokenRefused  = "(401 unauthorized)"
)

// assertHallToken asks with the hall's token at every node and at the mirror.
func (j *journey) assertHallToken(want string) {
	j.Helper()
	hall := trusttest.Must(profile.Read(j.path("workstation", "hall.profile")))
	j.writeFile("hall", "hall.token", []byte(hall.Token))
	for _, address := range append(hall.Nodes, mirrorAddress) {
		query := "hutong query status --token-file hall.token " +
			j.pki.Identifier(pkitest.Licence{Signer: j.pki.Authorities[1], Serial: 1})
		if out, _ := j.run(j.person("hall"), query+j.nodeFlags(address)); !strings.Contains(out, want) {
			j.Fatalf("%s answers the hall's token with\n%swant %q", address, out, want)
		}
	}
}

// The glob suffixes that select what wipeAndRestore deletes.
const (
	dataDirOnly      = ""
	dataDirAndCopies = "*"
)

// wipeAndRestore deletes the paths that match each node's data directory followed by suffix, and
// then plays the restore.
func (j *journey) wipeAndRestore(suffix string, restored func(string)) {
	for _, name := range j.clusterMachines() {
		p := j.person(name)
		j.stopJob(p)
		for _, path := range trusttest.Must(filepath.Glob(p.data + suffix)) {
			j.must(os.RemoveAll(path))
		}
	}

	j.steps["restored"] = restored
	j.play("workstation", readSection(j.T, runbookPage, "All data is lost"))
	j.assertHallToken(tokenRefused)
	j.runLine("workstation", "hutong use ./hutong.profile", anyOutput)
	j.runAndExpect(j.person("workstation"), "hutong verify "+licenceFile(j.pki.Authorities[0], 1), cli.ExitRefused,
		"  credential-revoked: …\n")
}

// playMaintenance plays the work that is due with a new release, and every two years.
func (j *journey) playMaintenance() {
	j.play("workstation", readSection(j.T, routinePage, "Upgrades"))
	j.play("workstation", readSection(j.T, routinePage, "Certificates"))
}
