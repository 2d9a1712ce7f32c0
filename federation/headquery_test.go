package federation

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust/registry"
)

// Values for the connectedOnly parameter of QueryHeads.
const (
	connectedPeersOnly = true
	allPeers           = false
)

// Peers report the heads that this cluster is missing. During recovery its own head is fetched like a
// foreign one.
func TestQueryHeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.startAll()
		advanceClock(time.Second)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Second)
		lostHead := w.at[shanghai].stateOf(shanghai).Head
		var updates []registry.Update
		w.at[shanghai].reg.mu.Lock()
		w.at[shanghai].reg.beforeAccept = func(_ context.Context, u registry.Update) error {
			updates = append(updates, u)
			return errors.New("not yet") // else the first answer could be accepted before the second peer is asked
		}

		w.at[shanghai].reg.editProvince(shanghai, func(p *registry.Province) {
			p.Head = nil
			p.Log = registry.LogInfo{}
		})

		view := *w.at[shanghai].reg.view
		view.Recovery = &registry.Recovery{Reason: "a test"}
		w.at[shanghai].reg.view = registry.NewView(view)
		w.at[shanghai].reg.mu.Unlock()

		w.at[guangdong].reg.setLeading(false)
		answered := map[string]bool{}
		for _, reported := range w.at[shanghai].node.QueryHeads(t.Context(), connectedPeersOnly) {
			if want := reported.Province == guangdong; reported.IsLagging != want {
				t.Errorf("IsLagging of %s = %v, want %v", reported.Province, reported.IsLagging, want)
			}

			for _, raw := range reported.Heads {
				if string(raw) == string(lostHead.Raw) {
					answered[string(reported.Province)] = true
				}
			}
		}

		if !answered[string(zhejiang)] || !answered[string(guangdong)] {
			t.Errorf("provinces that told of the lost head = %v, want %s and %s", answered, zhejiang, guangdong)
		}

		advanceClock(2 * time.Second)
		w.at[shanghai].reg.mu.Lock()
		defer w.at[shanghai].reg.mu.Unlock()

		if len(updates) == 0 {
			t.Fatal("the registry received no update, want the lost head")
		}

		if updates[0].Province != shanghai {
			t.Errorf("province of the update = %v, want %v", updates[0].Province, shanghai)
		}

		if len(updates[0].Leaves) != 1 {
			t.Errorf("leaves in the update = %d, want 1", len(updates[0].Leaves))
		}
	})
}

// QueryHeads returns at the caller's deadline and omits silent peers.
func TestQueryHeadsEndsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		w.disconnect(shanghai, zhejiang)
		w.network.UnlinkPeers(w.at[shanghai].id, w.at[zhejiang].id)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		start := time.Now()
		if reported := w.at[shanghai].node.QueryHeads(ctx, allPeers); len(reported) != 0 {
			t.Errorf("QueryHeads() of nobody = %d answers, want none", len(reported))
		}

		if took := time.Since(start); took > time.Second {
			t.Errorf("QueryHeads() took %s, want at most the caller's second", took)
		}
	})
}
