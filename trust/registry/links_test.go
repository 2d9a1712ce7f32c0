package registry_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// fakeStore is a store that, like a cluster, omits the void entries that cannot be void.
type fakeStore struct {
	registry.StatusReader
	entries []statuslog.Entry
}

func (s fakeStore) Events(
	_ trust.Province,
	_ string,
	kind statuslog.Kind,
	subject trust.Subject,
) (found []statuslog.Entry, _ error) {
	for i, e := range s.entries {
		e.Ref.Position = uint64(i)
		if e.Kind == kind && e.Subject == subject && (!e.Void || e.CanBeVoid()) {
			found = append(found, e)
		}
	}

	return found, nil
}

// An affirmation declares a file valid, and may link it to a licence. An event is void if a trust
// list or a new epoch has retracted it, as after the theft of a status key. A void link leaves an
// affirmed file in doubt, unless an affirmation in force has the same link or later replaces it.
// The licence itself is never in doubt.
func TestVoidLinksLeaveAFileInDoubt(t *testing.T) {
	type E = statuslog.Entry
	const (
		valid   = statuslog.StatusValid
		inDoubt = statuslog.StatusInDoubt
	)
	file := trust.Subject{1}
	licence := trust.Subject{2}
	other := trust.Subject{4}
	event := func(kind statuslog.Kind, subject trust.Subject, s statuslog.Status, link *trust.Subject) E {
		return E{Event: statuslog.Event{Kind: kind, Subject: subject, Status: s, Effective: now - 100, Licence: link}}
	}

	affirm := func(link *trust.Subject) E { return event(statuslog.KindAffirmation, file, valid, link) }
	revoke := func(s trust.Subject) E { return event(statuslog.KindCredential, s, statuslog.StatusRevoked, nil) }
	void := func(e E) E {
		e.Void = true
		return e
	}

	expired := func(e E) E {
		e.Expires = now - 1
		return e
	}

	for name, test := range map[string]struct {
		entries []E
		want    statuslog.Status
	}{
		"taken back":          {[]E{affirm(nil), void(affirm(&licence)), revoke(licence)}, inDoubt},
		"never affirmed":      {[]E{void(affirm(&licence))}, 0},
		"affirmed without it": {[]E{void(affirm(&licence)), affirm(nil)}, inDoubt},
		"repeated":            {[]E{void(affirm(&licence)), affirm(&licence)}, valid},
		"repeated, and revoked": {
			[]E{void(affirm(&licence)), affirm(&licence), revoke(licence)},
			statuslog.StatusRevoked,
		},
		"stated before":       {[]E{affirm(&licence), void(affirm(&licence))}, valid},
		"replaced":            {[]E{void(affirm(&licence)), affirm(&other), revoke(licence)}, valid},
		"it replaced another": {[]E{affirm(&other), void(affirm(&licence))}, inDoubt},
		"expired anyway":      {[]E{expired(affirm(nil)), void(affirm(&licence))}, statuslog.StatusExpired},
	} {
		log := must(newView(noChange).OpenLog(fakeStore{entries: test.entries}, localCode, now, nil))
		if got := must(log.State(must(log.Events("", statuslog.KindAffirmation, file)), now)).Status; got != test.want {
			t.Errorf("%s: the file is %s, want %s", name, got, test.want)
		}

		if got := must(log.State(must(log.Events("", statuslog.KindCredential, licence)), now)).Status; got == inDoubt {
			t.Errorf("%s: the licence itself is in doubt", name)
		}
	}
}

// A file and its linked licence each have a status. An inconclusive status of one must not hide a
// status of the other that makes the file invalid.
func TestWorstStatusOfFileAndLicenceDecides(t *testing.T) {
	const (
		valid   = statuslog.StatusValid
		expired = statuslog.StatusExpired
		revoked = statuslog.StatusRevoked
	)
	const (
		suspended   = statuslog.StatusSuspended
		transferred = statuslog.StatusTransferred
		other       = statuslog.StatusOther
	)
	file := trust.Subject{1}
	licence := trust.Subject{2}
	for _, test := range []struct{ file, licence, want statuslog.Status }{
		{valid, valid, valid},
		{valid, other, other},
		{valid, transferred, transferred},
		{valid, suspended, suspended},
		{valid, expired, expired},
		{expired, transferred, expired},
		{expired, suspended, expired},
		{expired, revoked, revoked},
	} {
		event := func(
			kind statuslog.Kind,
			subject trust.Subject,
			s statuslog.Status,
			link *trust.Subject,
		) statuslog.Entry {
			e := statuslog.Event{Kind: kind, Subject: subject, Status: s, Effective: now - 100, Licence: link}
			if s == expired {
				e.Status = valid
				e.Expires = now - 1
			}

			return statuslog.Entry{Event: e}
		}

		log := must(newView(noChange).OpenLog(fakeStore{entries: []statuslog.Entry{
			event(statuslog.KindAffirmation, file, test.file, &licence),
			event(statuslog.KindCredential, licence, test.licence, nil),
		}}, localCode, now, nil))
		if got := must(log.State(must(log.Events("", statuslog.KindAffirmation, file)), now)).Status; got != test.want {
			t.Errorf("%+v: the file is %s", test, got)
		}
	}
}
