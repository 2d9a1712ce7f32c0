//go:build integration

package model_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/node/tools/connector"
	rows "github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var monthScale = flag.Int("month-scale", 1, "size of the table of TestMonth, in units of 2,000 businesses")

// A month is 30 days of a city's licensing bureau, with a real database and a fake clock. At scale 10,
// the bureau has 20,000 businesses, and issues 500 three-day permits a day.
type month struct {
	*simulation
	t  *testing.T
	db *servers.Database

	licences  []*monthLicence // the businesses, and then the permits
	suspended []*monthLicence
	unsaved   []string // SQL values of the changed rows
	nextCase  int      // index of the next business that is suspended or cancelled

	stateDir          string
	hold              *connector.Hold
	confirmationCount int
}

type monthLicence struct {
	identifier string
	subject    trust.Subject
	status     string
	expiresAt  trust.Time
}

// TestMonth checks that an ordinary month has no outage, no wrongly valid licence and no approval. It
// includes a mass revocation on a Friday evening, a week's holiday, and a move to another machine. A
// connector follows a PostgreSQL table in simulated time. Only those two changes may need a person's
// confirmation.
func TestMonth(t *testing.T) {
	db := servers.StartForTest(t, servers.StartPostgreSQL)
	for name, allowance := range map[string]int{"defaults": 0, "second officer": 10 * *monthScale} {
		t.Run(name, func(t *testing.T) {
			runAfterSteps(t, "require-heartbeats", func(t *testing.T, s *simulation) {
				s.registry.changeList(func(l *list.List) {
					l.Anchors[0].StatusCoverage.Interval = 900
					l.ApprovalAbove = uint32(allowance)
				})

				m := &month{simulation: s, t: t, db: db, stateDir: s.table.dir, nextCase: 500 * *monthScale}
				m.loadBusinesses()
				firstMidnight := now()/trusttest.Day*trusttest.Day + trusttest.Day - 8*3600
				for day := range 30 {
					m.playDay(day, firstMidnight+trust.Time(day)*trusttest.Day)
				}

				if m.confirmationCount != 2 {
					t.Errorf("people confirmed %d holds, want the mass revocation and the move", m.confirmationCount)
				}
			})
		})
	}
}

func (m *month) loadBusinesses() {
	check(m.db.Exec(m.t.Context(), `DROP TABLE IF EXISTS licences;
		CREATE TABLE licences (identifier text PRIMARY KEY, status text, expires timestamptz, changed timestamptz)`))
	for i := range 2000 * *monthScale {
		daysLeft := trust.Time(6 + i/(4**monthScale))
		m.addLicence(fmt.Sprint("B", i), now()+daysLeft*trusttest.Day-1)
	}

	m.addLicence("RULES2", now()+year-1) // the bystander
	m.runConnector()
}

// playDay plays one day. Day 0 is a Monday.
func (m *month) playDay(day int, midnight trust.Time) {
	advanceTo := func(hour trust.Time) { m.sleep(time.Duration(midnight+hour*3600-now()) * time.Second) }
	isHoliday := day >= 16 && day <= 22
	isWorkday := day%7 < 5 && !isHoliday

	if day == 24 {
		check(os.RemoveAll(m.stateDir))
	}

	for _, hour := range []trust.Time{10, 15} {
		advanceTo(hour)
		m.issuePermits()
		if isWorkday {
			m.handleCases()
		}

		m.runConnector()
		if isWorkday && m.hold != nil {
			check(connector.ConfirmHold(m.stateDir, m.hold.Code))
			m.confirmationCount++
			m.runConnector()
		}

		m.assertLogMatchesTable()
	}

	if day == 4 {
		advanceTo(19)
		for _, l := range m.licences[1000**monthScale:][:300**monthScale] {
			m.update(l, "吊销", l.expiresAt)
		}

		m.runConnector()
		m.assertLogMatchesTable()
	}
}

// issuePermits issues short permits online. The holder of an earlier permit cancels it.
func (m *month) issuePermits() {
	if last := m.licences[len(m.licences)-1]; last.identifier != m.document("bystander").identifier {
		m.update(last, "注销", last.expiresAt)
	}

	for range 25 * *monthScale {
		m.addLicence(fmt.Sprint("P", len(m.licences)), now()+3*trusttest.Day-1)
	}
}

// handleCases is half a day's work: reinstatements, suspensions, cancellations and renewals.
func (m *month) handleCases() {
	for _, l := range m.suspended {
		m.update(l, "正常", l.expiresAt)
	}

	cases := m.licences[m.nextCase:][:2+*monthScale]
	m.nextCase += len(cases)
	m.suspended = cases[:2]
	for _, l := range m.suspended {
		m.update(l, "暂扣", l.expiresAt)
	}

	for _, l := range cases[2:] {
		m.update(l, "注销", l.expiresAt)
	}

	for _, l := range m.licences[:500**monthScale] {
		if l.expiresAt < now()+5*trusttest.Day {
			m.update(l, "正常", l.expiresAt+5*year)
		}
	}
}

func (m *month) addLicence(serial string, expiresAt trust.Time) {
	id := must(identifier.NewLicence(licenceType, m.authority.Code, serial, 1)).Text()
	l := &monthLicence{identifier: id, subject: m.subjectKeys[0].Subject(id)}
	m.licences = append(m.licences, l)
	m.update(l, "正常", expiresAt)
}

func (m *month) update(l *monthLicence, status string, expiresAt trust.Time) {
	l.status = status
	l.expiresAt = expiresAt
	m.unsaved = append(m.unsaved, fmt.Sprintf("('%s', '%s', '%s', '%s')", l.identifier, status, expiresAt, now()))
}

// runConnector saves the changed rows, and runs one pass with the default settings.
func (m *month) runConnector() {
	if m.unsaved != nil {
		check(m.db.Exec(m.t.Context(), "INSERT INTO licences VALUES "+strings.Join(m.unsaved, ",")+`
			ON CONFLICT (identifier) DO UPDATE
			SET status = excluded.status, expires = excluded.expires, changed = excluded.changed`))
		m.unsaved = nil
	}

	table := must(rows.NewDatabase(rows.DatabaseConfig{Address: m.db.Address, Query: "SELECT * FROM licences"}))
	defer table.Close()

	c := must(connector.Open(connector.Config{
		Client:   m.registry.newClient(),
		Token:    connectorToken,
		Source:   table,
		StateDir: m.stateDir,
		Log:      discardLogs,
	}))
	defer c.Close()

	m.hold = must(c.RunPass(m.t.Context())).Hold
}

// assertLogMatchesTable fails after a missed heartbeat or a proposal, and unless exactly the licences
// that are in force pass. Nothing changes between two passes except that logged dates expire.
func (m *month) assertLogMatchesTable() {
	m.assertResult(m.t, "bystander", "valid")
	tx := m.registry.ReadTx()
	defer tx.Close()

	if proposals := must(state.Proposals(tx.StoreReader(), m.authority.Code)); len(proposals) > 0 {
		m.t.Fatalf("at %s, %d proposals need a second officer", now(), len(proposals))
	}

	for i, l := range m.licences {
		entries := must(tx.Events(rulesProvince, m.authority.Code, statuslog.KindCredential, l.subject))
		logged := statuslog.Fold(entries, now())
		isValid := logged.Status == statuslog.StatusValid
		if isValid != (l.status == "正常") {
			m.t.Fatalf("at %s, licence %d is %s in the log, but %s in the table", now(), i, logged.Status, l.status)
		}

		if isValid && logged.Expires != l.expiresAt {
			m.t.Fatalf("at %s, licence %d expires at %s, want %s", now(), i, logged.Expires, l.expiresAt)
		}
	}
}
