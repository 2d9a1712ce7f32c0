package tasks

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var (
	bureauCode = trusttest.AuthorityCode("310000", 1)
	makerCode  = trusttest.AuthorityCode("310000", 2)
)

// newListWithOneCA returns a list of a bureau's and a platform's anchors, whose names equal their
// ids. The issuer "late" outlives its CA, and the others expire ten days before the CA.
func newListWithOneCA() (_ *list.Indexed, caExpiresAt trust.Time) {
	w := trusttest.NewWorld(trusttest.Config{Time: testNow})
	p := w.Admit("310000")
	ca := w.Root.NewSubordinate("CA")
	caExpiresAt = ca.Certificate.NotAfter
	p.NewAnchors = append(p.NewAnchors, trusttest.BareAnchor("ca", ca.Certificate.Raw))
	p.NewAnchors[len(p.NewAnchors)-1].Roles = []list.Role{list.RoleCA}
	add := func(id string, role list.Role, notAfter trust.Time) {
		template := certs.Template{CommonName: id, NotBefore: testNow - day, NotAfter: notAfter}
		anchor := trusttest.Anchor(id, bureauCode, ca.Certify(template, trusttest.NewKey().Public()))
		anchor.Name = id
		anchor.Roles = []list.Role{role}
		anchor.Formats = []string{"OFD"}
		p.NewAnchors = append(p.NewAnchors, anchor)
	}

	add("a-maker", list.RoleSealMaker, caExpiresAt-10*day)
	add("issuer", list.RoleIssuer, caExpiresAt-10*day)
	add("late", list.RoleIssuer, caExpiresAt+100*day)
	add("z-maker", list.RoleSealMaker, caExpiresAt-10*day)
	add("platform", list.RoleSealMaker, caExpiresAt-10*day)
	p.NewAnchors[len(p.NewAnchors)-1].Authority = makerCode

	roots := w.NextNational(nil).Roots
	return list.Evaluate(p.NextList(nil), &p.Entry, roots).ToIndexed(), caExpiresAt
}

// The kind decides whom the operator is told to ask. A CA is reported only through its signers.
func TestKindsOfExpiringCertificates(t *testing.T) {
	trustList, caExpiresAt := newListWithOneCA()
	var got []string
	for _, c := range expiringCertificates(trustList, "", caExpiresAt-20*day) {
		got = append(got, c.Anchor+" "+c.Kind)
	}

	slices.Sort(got)
	want := []string{
		"a-maker " + kindSealMaker,
		"issuer " + kindSeals,
		"late " + kindCA,
		"platform " + kindSealMaker,
		"z-maker " + kindSealMaker,
	}
	if !slices.Equal(got, want) {
		t.Errorf("expiringCertificates() = %q, want %q", got, want)
	}
}

func TestAuthorityIsNamedAfterItsIssuer(t *testing.T) {
	trustList, _ := newListWithOneCA()
	if name, _ := describeAnchors(trustList, bureauCode); name != "late" {
		t.Errorf("describeAnchors() names the authority %q, want its last issuer", name)
	}

	if name, _ := describeAnchors(trustList, makerCode); name != "platform" {
		t.Errorf("describeAnchors() names a body without an issuer %q, want its first anchor", name)
	}
}

func TestSuspendedCAIsNotReportedItself(t *testing.T) {
	var problems anchorProblems
	ca := &list.AcceptedAnchor{Anchor: list.Anchor{ID: "ca", Roles: []list.Role{list.RoleCA}, Status: list.Suspended}}
	problems.judgeAnchor(nil, nil, ca, testNow)
	if len(problems.suspendedIDs) > 0 {
		t.Errorf("suspended anchors = %q, want none", problems.suspendedIDs)
	}
}

func TestOnlyTheNationalListAsksForAnUpgrade(t *testing.T) {
	symptom := strings.ReplaceAll(operate.UnsupportedFormatFailure, "%d", "3")
	for check, want := range map[string]bool{"national-list": true, "leader": false} {
		var r report
		r.addReadinessFailures(fmt.Sprintf("[-] %s: %s\n", check, symptom))
		if got := strings.Contains(fmt.Sprint(r.tasks), "Install the version of hutong"); got != want {
			t.Errorf("%s: the task asks for an upgrade = %t, want %t", check, got, want)
		}
	}
}

// The local province's own problem does not explain why a different province is stale.
func TestLocalProblemHidesNoStaleProvince(t *testing.T) {
	r := report{tasks: []Task{{Check: "heads-missing"}}}
	zhejiang := freshProvince("330000")
	zhejiang.Freshness = "stale"
	r.checkProvince(&zhejiang)
	if len(r.tasks) != 2 {
		t.Errorf("tasks = %v, want one more for the stale province", r.tasks)
	}
}

func TestMirrorThatNeverReportedIsNotAskedForItsCertificate(t *testing.T) {
	var r report
	r.checkMirrorCertificates([]api.AdmittedMirror{{Name: "pudong", Health: api.MirrorNeverReported}}, testNow)
	if len(r.tasks) > 0 {
		t.Errorf("tasks = %v, want none", r.tasks)
	}
}

func TestRefusalsOfEqualStateAreOrderedByCount(t *testing.T) {
	for _, isUnresolved := range []bool{false, true} {
		few := api.RefusalCount{Unresolved: isUnresolved, Last7Days: 1}
		many := api.RefusalCount{Unresolved: isUnresolved, Last7Days: 9}
		if compareRefusals(many, few) >= 0 || compareRefusals(few, many) <= 0 {
			t.Errorf("unresolved = %t: the larger count does not come first", isUnresolved)
		}
	}
}
