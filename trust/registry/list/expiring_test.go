package list_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An expiring anchor is reported while it is granted, but not after its withdrawal.
func TestExpiring(t *testing.T) {
	l := list1()
	e := list.Evaluate(signed(t, l, 0, 1), entry(), []*certs.Certificate{root()})
	if len(e.Anchors) == 0 {
		t.Fatal("no anchor of the fixture counts: the test would show nothing")
	}

	first := e.Anchors[0].Certificate.NotAfter
	for _, a := range e.Anchors {
		for _, c := range a.Path {
			first = min(first, c.NotAfter)
		}
	}

	if got := e.ToIndexed().ExpiringBefore(first); len(got) != 0 {
		t.Errorf("ExpiringBefore(the last second) = %d anchors, want none: it is still in force", len(got))
	}

	got := e.ToIndexed().ExpiringBefore(first + 1)
	if len(got) == 0 {
		t.Fatal("ExpiringBefore(a second later) = no anchor, want the first that ends")
	}

	indexed := e.ToIndexed()
	for _, deadline := range []trust.Time{first, first + 1, first + 1, first} { // a cached result must not go stale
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

	e = list.Evaluate(signed(t, l, 0, 1), entry(), []*certs.Certificate{root()})
	if got := e.ToIndexed().ExpiringBefore(first + 1); len(got) != 0 {
		t.Errorf("ExpiringBefore(of withdrawn anchors) = %d, want none", len(got))
	}
}
