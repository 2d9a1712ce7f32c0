//go:build release

package benchmarks

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

func now() trust.Time { return trust.TimeOf(time.Now()) }

// expectValid checks that v is valid and has no reason.
func expectValid(v *verdict.Verdict) error { return expectValidWith(v, "") }

// expectValidWith checks that v is valid and has no reason except the allowed one.
func expectValidWith(v *verdict.Verdict, allowed verdict.Finding) error {
	hasOtherReason := slices.ContainsFunc(v.Reasons, func(r verdict.Reason) bool { return r.Finding != allowed })
	if v.Result != verdict.Valid || hasOtherReason {
		return fmt.Errorf("%w: verdict = %s %v, want valid", errWrongResult, v.Result, v.Reasons)
	}

	return nil
}

// expectRevoked checks that v is invalid because the credential is revoked.
func expectRevoked(v *verdict.Verdict) error {
	if v.Result != verdict.Invalid || !v.HasFinding(verdict.CredentialRevoked) {
		return fmt.Errorf("%w: verdict = %s %v, want revoked", errWrongResult, v.Result, v.Reasons)
	}

	return nil
}

// waitForVerdict asks n about a code until the verdict passes check.
func waitForVerdict(tb testing.TB, n *localnet.Node, code string, check func(*verdict.Verdict) error) {
	tb.Helper()
	err := localnet.Retry(tb.Context(), "a verdict from "+n.Name, waitTimeout, func(ctx context.Context) error {
		v, err := n.Client.Verify(ctx, verdict.Request{Credential: code})
		if err != nil {
			return err
		}

		return check(v)
	}, n)
	if err != nil {
		tb.Fatal(err)
	}
}

func TestVerdictChecks(t *testing.T) {
	for _, c := range []struct {
		result             verdict.Result
		finding            verdict.Finding
		isValid, isRevoked bool
	}{
		{result: verdict.Valid, isValid: true},
		{result: verdict.Valid, finding: verdict.StatusNotPublished},
		{result: verdict.Indeterminate},
		{result: verdict.Indeterminate, finding: verdict.CredentialRevoked},
		{result: verdict.Invalid, finding: verdict.SignatureInvalid},
		{result: verdict.Invalid, finding: verdict.CredentialRevoked, isRevoked: true},
	} {
		v := &verdict.Verdict{Result: c.result}
		if c.finding != "" {
			v.Reasons = []verdict.Reason{{Finding: c.finding}}
		}

		if err := expectValid(v); (err == nil) != c.isValid {
			t.Errorf("expectValid(%s %s) = %v, want success: %t", c.result, c.finding, err, c.isValid)
		}

		if err := expectRevoked(v); (err == nil) != c.isRevoked {
			t.Errorf("expectRevoked(%s %s) = %v, want success: %t", c.result, c.finding, err, c.isRevoked)
		}
	}
}
