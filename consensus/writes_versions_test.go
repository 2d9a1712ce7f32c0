package consensus

import (
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A program links a file to licence 1 and marks that licence as superseded. Linking the file to
// licence 2 needs a second officer through AppendEventsNumbered, but not through
// AppendEventsAcrossVersions.
func TestFileLeavesSupersededLicenceOnlyAfterCheckOfVersions(t *testing.T) {
	runWithAllowanceOfThree(t, func(f approvalFixture) {
		ctx := WithAccessToken(f.Context(), "robot")
		newLink := func(licence byte) []statuslog.Event {
			return []statuslog.Event{{
				Kind:    statuslog.KindAffirmation,
				Subject: trust.Subject{0xff},
				Status:  statuslog.StatusValid,
				Licence: &trust.Subject{licence},
			}}
		}
		events := append(newLink(1), statuslog.Event{
			Kind:             statuslog.KindCredential,
			Subject:          trust.Subject{1},
			Status:           statuslog.StatusSuperseded,
			SourceStatusCode: statement.ConnectorCodePrefix,
		})
		if _, err := f.AppendEventsNumbered(ctx, consensustest.Labour, 1, events); err != nil {
			t.Fatal(err)
		}

		_, err := f.AppendEventsNumbered(ctx, consensustest.Labour, 2, newLink(2))
		if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != state.ApprovalRequired {
			t.Fatalf("AppendEventsNumbered() = %v, want %s", err, state.ApprovalRequired)
		}

		if _, err := f.AppendEventsAcrossVersions(ctx, consensustest.Labour, 2, newLink(2)); err != nil {
			t.Errorf("AppendEventsAcrossVersions() = %v, want no error", err)
		}
	})
}
