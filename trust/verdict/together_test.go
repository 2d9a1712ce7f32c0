package verdict_test

import (
	"bytes"
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestTogether checks that batch verification changes no verdict and that a result applies only to
// its own credential.
func TestTogether(t *testing.T) {
	w := newWorld(t)
	good := w.c
	forged := *good
	forged.Signature = bytes.Clone(good.Signature)
	forged.Signature[40] ^= 1
	short := *good
	short.Signature = good.Signature[:63]
	w.carry(keys().leaf)
	carried := w.c
	hinted := *good
	hinted.Anchor = ""
	all := []*credential.Credential{&forged, good, nil, carried, &short, &hinted, good}
	want := []verdict.Result{
		verdict.Invalid, verdict.Valid, verdict.NotRead, verdict.Valid, verdict.Invalid, verdict.Valid,
		verdict.Valid,
	}
	view := w.view()
	found := make([]verdict.Signature, len(all))
	verdict.VerifyTogether(view, all, found)
	for i, c := range all {
		q := w.q
		for j := range found { // also with the results of the others
			q.Signature = found[j]
			if got := verdict.Judge(view, &w.log, c, q); got.Result != want[i] {
				t.Errorf("credential %d with the result of %d is %s %v, want %s",
					i, j, got.Result, got.Reasons, want[i])
			}
		}
	}

	verdict.VerifyTogether(nil, all, found)
	got := verdict.Judge(nil, nil, good, verdict.Input{Now: now, Signature: found[1]})
	if got.Result != verdict.Indeterminate {
		t.Errorf("without a registry a credential is %s, want indeterminate", got.Result)
	}
}
