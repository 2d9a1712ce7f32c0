package list_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An expiring anchor is reported while it is granted, but not after its withdrawal.
func TestExpiring(t *testing.T) {
	l := newFirstList()
	e := list.Evaluate(signWithQuorum(t, l), newNationalEntry(), []*certs.Certificate{rootCert()})
	if len(e.Anchors) == 0 {
		t.Fatal("no anchor of the fixture counts: the test would show nothing")
	}

	firstExpiry := e.Anchors[0].Certificate.NotAfter
	for _, a := range e.Anchors {
		for _, c := range a.Path {
			firstExpiry = min(firstExpiry, c.NotAfter)
		}
	}

	if got := e.ToIndexed().ExpiringBefore(firstExpiry); len(got) != 0 {
		t.Errorf("ExpiringBefore(the last second) = %d anchors, want none: it is still in force", len(got))
	}

	got := e.ToIndexed().ExpiringBefore(firstExpiry + 1)
	if len(got) == 0 {
		t.Fatal("ExpiringBefore(a second later) = no anchor, want the first that ends")
	}

	indexed := e.ToIndexed()
	// A cached result must not go stale.
	for _, deadline := range []trust.Time{firstExpiry, firstExpiry + 1, firstExpiry + 1, firstExpiry} {
		if got, want := indexed.ExpiryWarnings(deadline), indexed.ExpiringBefore(deadline); len(got) != len(want) {
			t.Errorf("ExpiryWarnings(%s) = %v, want %d anchors", deadline, got, len(want))
		}
	}

	for i := range l.Anchors {
		a := &l.Anchors[i]
		a.History = append(a.History, list.Period{Status: a.Status, Since: a.Since})
		a.Status = list.Withdrawn
		a.Since++
	}

	e = list.Evaluate(signWithQuorum(t, l), newNationalEntry(), []*certs.Certificate{rootCert()})
	if got := e.ToIndexed().ExpiringBefore(firstExpiry + 1); len(got) != 0 {
		t.Errorf("ExpiringBefore(of withdrawn anchors) = %d, want none", len(got))
	}
}
