//go:build integration && linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// TestStoreService runs the commands of the connector's unit for a store in a real database. The connector
// is never restarted.
func TestStoreService(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(context.Context) (*servers.Database, error){
		"PostgreSQL": servers.StartPostgreSQL,
		"MariaDB":    servers.StartMariaDB,
		"JDBC":       servers.StartPostgreSQLWithJDBC,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testStoreService(t, servers.StartForTest(t, start))
		})
	}
}

func testStoreService(t *testing.T, db *servers.Database) {
	const authorityCount = 8 // more than a poll visits as a matter of routine
	var rows []storeRow
	for authority := 1; authority <= authorityCount; authority++ {
		for serial := 1; serial <= 30; serial++ {
			rows = append(rows, storeRow{authority: authority, serial: serial, status: "正常"})
		}
	}

	createStoreTable(t, db, rows)
	s := startStoreSite(newStoreFixture(t, t.TempDir(), authorityCount), trusttest.Must(exec.LookPath("hutong")), 1)
	s.configureConnector(db, "")
	move := func(from, to string) { s.must(os.Rename(filepath.Join(s.dir, from), filepath.Join(s.dir, to))) }
	revoke := func(where string) {
		execSQL(t, db, "UPDATE licences SET zt = '吊销', gxsj = CURRENT_TIMESTAMP(6) WHERE "+where)
	}

	// The last authority has no profile at first.
	lateProfile := fmt.Sprintf("profiles/store-%s.profile", storeCode(authorityCount))
	move(lateProfile, "late.profile")
	options := "--profiles profiles --poll 100ms --compare 1s"
	if db.JDBCDriver != "" {
		options += " --jdbc " + db.JDBCDriver + ":" + tier.JavaClient(t)
	}

	s.startConnector(options)
	s.waitForServiceStatus("authorities up to date: 7; loading: 0; .* no connected authority: 30, valid: 30;")
	s.waitForVerdict(s.sealOFD(1, 1), "valid")
	s.waitForVerdict(s.sealOFD(authorityCount, 1), "indeterminate")

	move("late.profile", lateProfile)
	s.waitForServiceStatus("authorities up to date: 8; loading: 0; .* rows of no connected authority: 0,")
	s.waitForVerdict(s.sealOFD(authorityCount, 1), "valid")

	// Without the folder there is no comparison, so only a poll can bring these revocations. One has a wrong code.
	move("profiles", "away")
	s.waitForServiceStatus("NOT UP TO DATE: cannot read the folder of profiles")
	execSQL(t, db, "UPDATE licences SET bfjgdm = '"+storeCode(1)+"' WHERE id = '3-2'")
	revoke("id IN ('2-2', '3-2')")
	s.waitForVerdict(s.sealOFD(2, 2), "invalid credential-revoked")
	s.waitForVerdict(s.sealOFD(3, 2), "invalid credential-revoked")
	move("away", "profiles")
	s.waitForServiceStatus("authorities up to date: 8;")

	// The tokens are replaced while the old profiles stay in the folder.
	s.writeFile("second.csv", trusttest.Must(os.ReadFile(filepath.Join(s.dir, "store.csv"))))
	s.run("province access add second.csv --machine --dir sh --out second")
	s.run("province publish --dir sh --yes --wait 3m")
	for _, entry := range trusttest.Must(os.ReadDir(filepath.Join(s.dir, "second"))) {
		move("second/"+entry.Name(), "profiles/"+entry.Name())
	}

	s.run("province access remove store.csv --dir sh --wait 3m")
	revoke("id LIKE '%-3'")
	for authority := 1; authority <= authorityCount; authority++ {
		s.waitForVerdict(s.sealOFD(authority, 3), "invalid credential-revoked")
	}

	s.waitForServiceStatus("authorities up to date: 8;")

	// The running service notices a confirmation.
	revoke("id LIKE '4-%'")
	s.waitForServiceStatus("WAITING FOR CONFIRMATION: authorities up to date: 7; loading: 0; waiting: 1; failing: 0;")
	s.waitForVerdict(s.sealOFD(4, 1), "indeterminate")
	authorities := trusttest.Must(os.ReadFile(filepath.Join(s.dir, "state/authorities.csv")))
	s.writeFile("checked.csv", consentToAllHolds(authorities))
	s.run("issuer confirm checked.csv --state state")
	s.waitForVerdict(s.sealOFD(4, 1), "invalid credential-revoked")
	s.waitForServiceStatus("authorities up to date: 8;")
}

// Without a folder of profiles, the unit still selects the profile of a single authority, and fails without one.
func TestConnectorUnitSelectsProfile(t *testing.T) {
	command := readUnit(t, "../../deploy/hutong-sync.service")["Service.ExecStartPre"][0]
	for _, test := range []struct {
		name  string
		paths []string
		want  string
	}{
		{"a single authority", []string{"hutong.profile"}, "use hutong.profile\n"},
		{"a missing profile", nil, "use hutong.profile\n"},
		{"a store", []string{"profiles"}, ""},
		{"a single authority beside a folder", []string{"hutong.profile", "profiles"}, "use hutong.profile\n"},
	} {
		cmd := exec.Command("sh", "-c", strings.ReplaceAll(command, "/usr/bin/hutong", "echo"))
		cmd.Dir = t.TempDir()
		for _, path := range test.paths {
			if err := os.Mkdir(filepath.Join(cmd.Dir, path), 0o700); err != nil {
				t.Fatal(err)
			}
		}

		if got, err := cmd.Output(); err != nil || string(got) != test.want {
			t.Errorf("%s: ExecStartPre runs %q, %v, want %q", test.name, got, err, test.want)
		}
	}
}
