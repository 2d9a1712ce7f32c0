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
	tests := []struct {
		name       string
		credential *credential.Credential
		want       verdict.Result
	}{
		{"forged", &forged, verdict.Invalid},
		{"good", good, verdict.Valid},
		{"unreadable", nil, verdict.NotRead},
		{"carried certificate", carried, verdict.Valid},
		{"short signature", &short, verdict.Invalid},
		{"no anchor ID", &hinted, verdict.Valid},
		{"good again", good, verdict.Valid},
	}
	var all []*credential.Credential
	for _, c := range tests {
		all = append(all, c.credential)
	}

	view := w.view()
	found := make([]verdict.SignatureResult, len(all))
	verdict.VerifySignatures(view, all, found)
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			q := w.q
			for j := range found { // also with the results of the others
				q.Signature = found[j]
				if got := verdict.Judge(view, &w.log, c.credential, q); got.Result != c.want {
					t.Errorf("verdict with the result of %q = %s %v, want %s",
						tests[j].name, got.Result, got.Reasons, c.want)
				}
			}
		})
	}

	verdict.VerifySignatures(nil, all, found)
	got := verdict.Judge(nil, nil, good, verdict.Input{Now: now, Signature: found[1]})
	if got.Result != verdict.Indeterminate {
		t.Errorf("without a registry a credential is %s, want indeterminate", got.Result)
	}
}
