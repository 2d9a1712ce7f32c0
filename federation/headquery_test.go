package federation

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust/registry"
)

// Peers report the heads that this cluster is missing. During recovery its own head is fetched like a
// foreign one.
func TestQueryHeads(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		w.startAll()
		later(time.Second)
		w.at[sh].reg.signHead(leaf(0, 10))
		later(time.Second)
		lost := w.at[sh].reg.View().Provinces[sh].Head
		var handed []registry.Update
		w.at[sh].reg.mu.Lock()
		w.at[sh].reg.hold = func(_ context.Context, u registry.Update) error {
			handed = append(handed, u)
			return errors.New("not yet") // else the first answer could be accepted before the second peer is asked
		}

		w.at[sh].reg.change(sh, func(p *registry.Province) {
			p.Head = nil
			p.Log = registry.LogInfo{}
		})

		view := *w.at[sh].reg.view
		view.Recovery = &registry.Recovery{Reason: "a test"}
		w.at[sh].reg.view = registry.NewView(view)
		w.at[sh].reg.mu.Unlock()

		w.at[gd].reg.setLeading(false)
		answered := map[string]bool{}
		for _, heard := range w.at[sh].node.QueryHeads(t.Context(), true) {
			if want := heard.Province == gd; heard.IsLagging != want {
				t.Errorf("Lagging of %s = %v, want %v", heard.Province, heard.IsLagging, want)
			}

			for _, raw := range heard.Heads {
				if string(raw) == string(lost.Raw) {
					answered[string(heard.Province)] = true
				}
			}
		}

		if !answered[string(zj)] || !answered[string(gd)] {
			t.Errorf("provinces that told of the lost head = %v, want %s and %s", answered, zj, gd)
		}

		later(2 * time.Second)
		w.at[sh].reg.mu.Lock()
		defer w.at[sh].reg.mu.Unlock()

		if len(handed) == 0 || handed[0].Province != sh || len(handed[0].Leaves) != 1 {
			t.Errorf("updates handed to the registry = %+v, want the lost head with its leaf", handed)
		}
	})
}

// QueryHeads returns at the caller's deadline and omits silent peers.
func TestQueryHeadsEndsInTime(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		w.startAll()
		later(time.Second)
		w.disconnect(sh, zj)
		w.mn.UnlinkPeers(w.at[sh].id, w.at[zj].id)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		start := time.Now()
		if heard := w.at[sh].node.QueryHeads(ctx, false); len(heard) != 0 {
			t.Errorf("QueryHeads() of nobody = %d answers, want none", len(heard))
		}

		if took := time.Since(start); took > time.Second {
			t.Errorf("QueryHeads() took %s, want at most the caller's second", took)
		}
	})
}
