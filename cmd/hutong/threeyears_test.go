//go:build integration

package main

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestThreeYears checks the promise of the task list: operators and a coordinator who read it once a
// week, and do what it says, have no outage from anything foreseeable.
//
// Shanghai and Zhejiang each run a real node with HTTPS, and check each other's licences. Lists last
// 180 days, seals a year, the seal maker 70 weeks, the first CA 100 weeks, and TLS certificates two
// years. The second CA supersedes each certificate that it has renewed, and revokes one without a
// reason. The nodes are stopped between the weeks, so that the clock can jump.
//
// The test replaces the default HTTP transport and changes directory, so it cannot be parallel.
func TestThreeYears(t *testing.T) {
	nodetest.RunInBubble(t, func(t *testing.T, _ context.Context) {
		c := startCountry(t)
		for c.week = 1; c.week <= 3*52; c.week++ {
			c.jumpToWeek()
			switch c.week {
			case 30:
				c.rename(c.bureaus[0], "示例数据管理局")
			case 70:
				c.rollOverCA()
			case 85:
				c.merge(c.bureaus[1])
			case 120:
				c.stealSeal(c.bureaus[6])
			case 145:
				c.revokeCertificate(c.bureaus[17])
			}

			if c.week%13 == 0 {
				c.revokeLicence(c.bureaus[c.week/13])
			}

			c.renewCertificates()
			c.publishCRL()

			// Genuine licences must pass, and revoked or forged ones must not. Only an authority that does
			// not announce its new seals may be turned away, until the operator's next visit.
			turnedAway := c.assertVerdictsOnLicences()
			if isHoliday := c.week%52 == 14 || c.week%52 == 15; isHoliday {
				continue
			}

			c.doCoordinatorTasks()
			for _, p := range c.provinces {
				c.doOperatorTasks(p)
			}

			c.waitForExchange()
			for _, l := range turnedAway {
				c.assertResult("an unannounced renewal after the visit", l, verdict.Valid)
			}
		}

		t.Logf("tasks done: %v; licences turned away: %d", c.doneByKind, c.turnedAwayCount)
		for _, kind := range slices.Concat(oneVisitKinds, []string{"seals", "seal-maker", "ca"}) {
			if c.doneByKind[kind] == 0 {
				t.Errorf("the scenario never had a task of the kind %s", kind)
			}
		}
	})
}

// oneVisitKinds are the tasks that wait for nobody, and must therefore be gone after a visit.
var oneVisitKinds = []string{
	"national-list", "trust-list", "cluster-certificate", "api-certificate", "refusals", "revoked",
}

// assertVerdictsOnLicences has the other province check a new licence of each authority,
// some older ones, and everything that must not pass. It returns the genuine licences that were
// turned away.
func (c *simCountry) assertVerdictsOnLicences() (turnedAway []simLicence) {
	newLicences := map[*simBureau]simLicence{}
	for _, b := range c.bureaus {
		if b.isIssuing {
			newLicences[b] = c.sealLicence(b, b.current, time.Now())
			c.listLicence(newLicences[b])
		}
	}

	time.Sleep(5 * time.Second) // the listings reach the other province
	for i, b := range c.bureaus {
		if len(b.archive) > 0 && (c.week+i)%8 == 0 {
			c.assertResult("an older licence", b.archive[len(b.archive)/2], verdict.Valid)
		}

		if !b.isIssuing {
			continue
		}

		licence := newLicences[b]
		if b.habit == staysSilent && c.verify(licence).Result == verdict.Indeterminate {
			turnedAway = append(turnedAway, licence)
			continue
		}

		c.assertResult("a new licence", licence, verdict.Valid)
		b.archive = append(b.archive, licence)
	}

	for _, l := range c.revoked {
		c.assertResult("a revoked licence", l, verdict.Invalid)
	}

	for _, l := range c.forgeries {
		c.assertResult("a forgery", l, verdict.Invalid, verdict.Indeterminate)
	}

	for _, l := range c.sealedBeforeTheft {
		c.assertResult("a licence from before the theft", l, verdict.Valid, verdict.Indeterminate)
	}

	time.Sleep(15 * time.Second) // the usage records travel home
	c.turnedAwayCount += len(turnedAway)
	return turnedAway
}

// doCoordinatorTasks does the coordinator's own tasks. Those about a member are its operator's.
func (c *simCountry) doCoordinatorTasks() {
	shanghai := c.provinces[0]
	for _, task := range trusttest.Must(shanghai.client.Country(c.t.Context())).Due {
		if len(task.Members) == 0 {
			c.run("national", task.Command+" --yes --node "+shanghai.url+" --cacert "+shanghai.caFile)
			c.doneByKind[task.Kind]++
			c.waitForExchange()
		}
	}
}

// doOperatorTasks reads the letters, and then does what each task says.
func (c *simCountry) doOperatorTasks(p *simProvince) {
	for _, command := range p.requests {
		c.runAsOperator(p, command+"\nhutong province publish")
	}

	p.requests = nil
	c.enrolInbox(p, enrolCommand)

	for _, task := range c.tasksOf(p) {
		switch task.Kind {
		case "backup", "records-room", "disk-space":
			continue // these concern the machine, which the scenario leaves out
		case "inquiry":
			continue // the forgeries cause it
		case "seals", "seal-maker", "ca":
			for _, expiring := range trusttest.Must(p.client.ExpiringCertificates(c.t.Context(), p.token)) {
				if expiring.Kind == task.Kind {
					c.askForRenewal(p, expiring)
				}
			}

			c.enrolInbox(p, task.Command)
		case "revoked":
			c.replaceRevokedAnchors(p, task)
		case "refusals":
			for _, count := range trusttest.Must(p.client.Refusals(c.t.Context(), p.token)).Counts {
				if count.Unresolved {
					c.askForRecentFile(count.Authority)
				}
			}

			c.enrolInbox(p, task.Command)
		default:
			if task.Level != api.LevelNotice || !strings.HasPrefix(task.Command, "hutong province") {
				c.t.Fatalf("week %d: %s has a task that is not routine: %+v", c.week, p.code, task)
			}

			c.runAsOperator(p, task.Command)
		}

		c.doneByKind[task.Kind]++
	}

	for _, task := range c.tasksOf(p) {
		if slices.Contains(oneVisitKinds, task.Kind) {
			c.t.Fatalf("week %d: %s still has a task that was done: %+v", c.week, p.code, task)
		}
	}
}

// replaceRevokedAnchors enrols each authority's new certificate, and then withdraws the anchors whose
// end was not orderly.
func (c *simCountry) replaceRevokedAnchors(p *simProvince, task api.DueAction) {
	var revokedIDs []string
	for _, stopped := range trusttest.Must(p.client.ExpiringCertificates(c.t.Context(), p.token)) {
		if stopped.Kind == "ended" || stopped.Kind == "revoked" {
			b := c.bureauByCode(stopped.Authority)
			c.sendSample(b, cmp.Or(b.next, b.current))
		}

		if stopped.Kind == "revoked" {
			revokedIDs = append(revokedIDs, stopped.Anchor)
		}
	}

	c.enrolInbox(p, task.Command)
	for _, id := range revokedIDs {
		c.runAsOperator(p, "hutong province anchor change "+id+" --withdraw --reason 证书被吊销\nhutong province publish")
	}
}

func (c *simCountry) assertResult(description string, l simLicence, allowed ...verdict.Result) {
	c.t.Helper()
	if v := c.verify(l); !slices.Contains(allowed, v.Result) {
		c.t.Fatalf("week %d: %s of %s is %s, want one of %v: %+v",
			c.week, description, l.bureau.name, v.Result, allowed, v.Reasons)
	}
}
