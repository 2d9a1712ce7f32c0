package publish_test

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/publish/feed"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestActivity(t *testing.T) {
	const batches = 22

	w := apitest.Open(t)
	for range batches {
		_, handle := apitest.Issue(t, w.OperatedIssuer)
		if _, err := w.SetStatus(t.Context(), w.OperatedIssuer, statuslog.StatusRevoked, handle); err != nil {
			t.Fatal(err)
		}
	}

	front := w.NewServerWith(t, apitest.WithFeature(t, new(feed.Service).Feature(), w.NewFeatureHost()))
	read := func(t *testing.T, token, query string) (page api.Activity) {
		apitest.ReadJSON(t, front.Send(apitest.Request{Path: "/v1/authority/activity" + query, Token: token}), &page)
		return page
	}

	t.Run("pages, newest first", func(t *testing.T) {
		first := read(t, w.OperatedIssuerToken, "")
		second := read(t, w.OperatedIssuerToken, fmt.Sprint("?before=", first.Next))
		if len(first.Changes) != 20 || len(second.Changes) != 2 || second.Next != 0 {
			t.Fatalf("pages = %+v and %+v, want 20 changes and the last 2", first, second)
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
		if page := read(t, w.SigningIssuerToken, ""); len(page.Changes) > 0 {
			t.Errorf("activity = %+v, want none", page)
		}
	})
}
