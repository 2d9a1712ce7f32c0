package model

import (
	"strings"
	"testing"
)

// fold picks the event that decides a licence's status; want is its index. The examples are from
// docs/spec.md.
func TestFold(t *testing.T) {
	event := func(status string, since int64) *Fact { return &Fact{Status: status, EffectiveAt: since} }
	wrong := event("revoked", 5)
	correction := &Fact{Status: "valid", EffectiveAt: 8, Corrects: wrong}
	for _, c := range []struct {
		events []*Fact
		want   int
	}{
		{[]*Fact{event("valid", 1), event("suspended", 5), event("valid", 8)}, 2},
		{[]*Fact{event("suspended", 5), event("valid", 1)}, 0},
		{[]*Fact{event("valid", 8), event("suspended", 5)}, 1},
		{[]*Fact{wrong, event("valid", 8)}, 0},
		{[]*Fact{wrong, correction}, 1},
		{[]*Fact{wrong, event("cancelled", 6), correction}, 1},
		{[]*Fact{wrong, event("cancelled", 3)}, 1},
	} {
		if got, want := fold(c.events), c.events[c.want]; got != want {
			t.Errorf("fold = %+v, want %+v", got, want)
		}
	}
}

// After a revocation, the model must reject exactly the answers that a node can no longer give. Each case
// changes what the model knows, and returns a node and its answer for the model to check. A heal (Agree)
// means that the named provinces have exchanged all their data.
func TestWhatANodeMustKnow(t *testing.T) {
	const (
		home         = "310000"
		acknowledged = 100
		now          = 200
	)
	c := Credential{Licence: "licence", Province: home}
	liveStatement := func(a Answer) Statement { return Statement{Endpoint: "endpoint", Answer: a, IsLive: true} }
	type scene struct {
		*World
		own, foreign *Node
		revocation   *Fact
	}
	loseRevocation := func(s scene) { // and heal without the foreign node
		s.Truncate(s.revocation)
		const notInLog = false
		s.Settle(s.revocation, notInLog, now)
		s.Agree([]string{home}, now)
	}

	for _, row := range []struct {
		name  string
		wrong string // a part of the error; empty if the statement is allowed
		last  func(scene) (*Node, Statement)
	}{
		{"a follower may lag", "", func(s scene) (*Node, Statement) { return s.own, liveStatement(Valid) }},
		{"a node that has started since", "says valid", func(s scene) (*Node, Statement) {
			s.CatchUp(s.own)
			return s.own, liveStatement(Valid)
		}},
		{"a node that has said so", "says valid", func(s scene) (*Node, Statement) {
			if err := s.Check(s.foreign, c, []Statement{liveStatement(Invalid)}, now); err != nil {
				t.Error(err)
			}

			return s.foreign, liveStatement(Valid)
		}},
		{"a head of the same second", "", func(s scene) (*Node, Statement) {
			return s.foreign, Statement{Answer: Valid, AsOf: acknowledged}
		}},
		{"a later head", "says valid", func(s scene) (*Node, Statement) {
			return s.foreign, Statement{Answer: Valid, AsOf: acknowledged + 1}
		}},
		{"a restore loses what is unpublished", "", func(s scene) (*Node, Statement) {
			s.Restore(home, Knowledge{})
			return s.own, liveStatement(Valid)
		}},
		{"a restore keeps what is published", "says valid", func(s scene) (*Node, Statement) {
			s.Publish(s.revocation)
			s.Restore(home, Knowledge{})
			return s.own, liveStatement(Valid)
		}},
		{"a new epoch keeps what is published", "says valid", func(s scene) (*Node, Statement) {
			s.Agree([]string{home, "440000"}, now)
			s.Truncate(s.revocation)
			return s.foreign, liveStatement(Valid)
		}},
		{"a refused event", "says invalid", func(s scene) (*Node, Statement) {
			s.Drop(s.revocation)
			return s.own, liveStatement(Invalid)
		}},
		{"a lost event, at a province that took part in the heal", "says invalid", func(s scene) (*Node, Statement) {
			loseRevocation(s)
			return s.own, liveStatement(Invalid)
		}},
		{"a lost event, at a province that missed the heal", "", func(s scene) (*Node, Statement) {
			loseRevocation(s)
			return s.foreign, liveStatement(Invalid)
		}},
		{"a lost event may never have reached that province", "", func(s scene) (*Node, Statement) {
			loseRevocation(s)
			return s.foreign, liveStatement(Valid)
		}},
		{"a lost event, after that province's next heal", "says invalid", func(s scene) (*Node, Statement) {
			loseRevocation(s)
			s.Agree([]string{home, "440000"}, now)
			return s.foreign, liveStatement(Invalid)
		}},
	} {
		w := new(World)
		s := scene{
			w,
			w.AddNode(home),
			w.AddNode("440000"),
			w.StateFact(Fact{Kind: Event, Province: home, Subject: c.Licence, Status: "revoked", EffectiveAt: 1}),
		}
		w.Acknowledge(s.revocation, home, acknowledged)
		n, statement := row.last(s)
		err := w.Check(n, c, []Statement{statement}, now)
		if (err == nil) != (row.wrong == "") || (err != nil && !strings.Contains(err.Error(), row.wrong)) {
			t.Errorf("%s: Check = %v, want %q", row.name, err, row.wrong)
		}
	}
}

func TestEndpointsOfOneNodeAgree(t *testing.T) {
	both := []Statement{{Endpoint: "a", Answer: Valid, IsLive: true}, {Endpoint: "b", Answer: Invalid, IsLive: true}}
	if err := CheckContradiction(both); err == nil {
		t.Error("CheckContradiction = nil for valid and invalid from one state")
	}
}

// The model applies events across the versions and the linked files of a licence.
func TestNames(t *testing.T) {
	const now = 10
	old := Credential{Licence: "version 1"}
	file := Credential{Licence: "file", ShownLicence: "version 1"}
	event := func(about, status string) *Fact { return &Fact{Subject: about, Status: status} }
	next := &Fact{Subject: "version 2", Status: "valid", Supersedes: []string{old.Licence}}
	link := &Fact{Kind: Affirmation, Subject: file.Licence, Status: "valid", LinksLicence: true}
	newExpiry := func(since, end int64) *Fact {
		return &Fact{Subject: old.Licence, Status: "valid", EffectiveAt: since, Expires: end}
	}

	for _, row := range []struct {
		name  string
		c     Credential
		facts []*Fact
		want  Answer
	}{
		{"a new version", old, []*Fact{next}, Invalid},
		{
			"an old version is revoked",
			Credential{Licence: next.Subject},
			[]*Fact{next, event(old.Licence, "revoked")},
			Valid,
		},
		{"a linked file", file, []*Fact{link, next}, Invalid},
		{"a file without its link", file, []*Fact{next}, Valid},
		{
			"a file's revocation",
			old,
			[]*Fact{{Subject: file.Licence, Status: "revoked", PassesTo: old.Licence}},
			Invalid,
		},
		{"an end", old, []*Fact{newExpiry(1, 5), event(old.Licence, "valid")}, Invalid},
		{"a renewal", old, []*Fact{newExpiry(1, 5), newExpiry(6, 20)}, Valid},
		{"a renewal that is older than the end", old, []*Fact{newExpiry(2, 5), newExpiry(1, 20)}, Invalid},
	} {
		if got := judge(row.c, ScopeStatus, row.facts, now); got != row.want {
			t.Errorf("%s: judge = %s, want %s", row.name, got, row.want)
		}
	}
}

// The root's CRL names the CA of an issuer whose certificate is in no trust list. As for a listed issuer
// (rule V13), a stolen or suspended CA makes the credential invalid, and a revocation without a reason
// does not. An unenrolled issuer is also invalid if the trust list is declared complete.
func TestOutsiderUnderRevokedCA(t *testing.T) {
	const now = 10
	noReason := &Fact{Kind: RootCRL, Status: "revoked", EffectiveAt: 1, NoReason: true}
	stolen := &Fact{Kind: RootCRL, Status: "revoked", EffectiveAt: 1}
	onHold := &Fact{Kind: RootCRL, Status: "suspended", EffectiveAt: 1}
	complete := &Fact{Kind: Completeness, Status: "stated"}

	for _, row := range []struct {
		name     string
		outsider Outsider
		facts    []*Fact
		want     Answer
	}{
		{"renewed, no reason", Renewed, []*Fact{noReason}, Unknown},
		{"renewed, no reason, complete list", Renewed, []*Fact{noReason, complete}, Unknown},
		{"renewed, no reason and then stolen", Renewed, []*Fact{noReason, stolen}, Invalid},
		{"renewed, on hold", Renewed, []*Fact{onHold}, Invalid},
		{"unenrolled, no reason", Unenrolled, []*Fact{noReason}, Unknown},
		{"unenrolled, no reason, complete list", Unenrolled, []*Fact{noReason, complete}, Invalid},
		{"unenrolled, stolen", Unenrolled, []*Fact{stolen}, Invalid},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := Credential{Licence: "licence", Outsider: row.outsider, IssuedAt: 5}
			if got := judge(c, ScopeSealed, row.facts, now); got != row.want {
				t.Errorf("judge = %s, want %s", got, row.want)
			}
		})
	}
}

// A file's first revision has expired. Its second is indeterminate until it is affirmed itself. If
// authorities share the certificate, the model also allows invalid.
func TestLaterRevisionOfExpiredFile(t *testing.T) {
	const now = 10
	granted := &Fact{Kind: Standing, Status: "granted"}
	expired := &Fact{Kind: Affirmation, Subject: "first", Status: "valid", Expires: 5}
	renewed := &Fact{Kind: Affirmation, Subject: "second", Status: "valid"}

	for _, row := range []struct {
		name     string
		isShared bool
		facts    []*Fact
		want     Answer
	}{
		{"unshared key", false, []*Fact{granted, expired}, Unknown},
		{"shared key", true, []*Fact{granted, expired}, Unknown | Invalid},
		{"shared key, never affirmed", true, []*Fact{granted}, Unknown},
		{"shared key, renewed", true, []*Fact{granted, expired, renewed}, Valid},
	} {
		c := Credential{Licence: "second", EarlierRevision: "first", IsFile: true, SharesCertificate: row.isShared}
		if got := judge(c, ScopeSealed, row.facts, now); got != row.want {
			t.Errorf("%s: judge = %s, want %s", row.name, got, row.want)
		}
	}
}
