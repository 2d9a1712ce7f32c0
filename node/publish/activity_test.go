package publish_test

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/publish/feed"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An authority reads its own status changes in pages of 20.
func TestActivity(t *testing.T) {
	const batches = 22

	w := apitest.SharedWorld(t)
	for range batches {
		_, handle := apitest.Issue(t, w.OperatedIssuer)
		if _, err := w.SetStatus(t.Context(), w.OperatedIssuer, statuslog.StatusRevoked, handle); err != nil {
			t.Fatal(err)
		}
	}

	server := w.NewServerWith(t, apitest.WithFeature(t, feed.Feature(), w.NewFeatureHost()))
	readActivity := func(t *testing.T, token, query string) (page api.Activity) {
		apitest.ReadJSON(t, server.Send(apitest.Request{Path: "/v1/authority/activity" + query, Token: token}), &page)
		return page
	}

	t.Run("pages, newest first", func(t *testing.T) {
		first := readActivity(t, w.OperatedIssuerToken, "")
		second := readActivity(t, w.OperatedIssuerToken, fmt.Sprint("?before=", first.Next))
		if len(first.Changes) != 20 {
			t.Fatalf("len(first.Changes) = %d, want 20", len(first.Changes))
		}

		if len(second.Changes) != 2 {
			t.Fatalf("len(second.Changes) = %d, want 2", len(second.Changes))
		}

		if second.Next != 0 {
			t.Fatalf("second.Next = %v, want 0", second.Next)
		}

		for i, change := range append(first.Changes, second.Changes...) {
			want := api.ActivityEntry{
				Recorded: change.Recorded,
				Position: uint64(batches - 1 - i),
				Kind:     "credential",
				Status:   "revoked",
				Events:   1,
			}
			if change != want {
				t.Errorf("change %d = %+v, want %+v", i, change, want)
			}
		}
	})

	t.Run("hidden from other authorities", func(t *testing.T) {
		if page := readActivity(t, w.SigningIssuerToken, ""); len(page.Changes) > 0 {
			t.Errorf("activity = %+v, want none", page)
		}
	})
}
