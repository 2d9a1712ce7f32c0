package federation

import (
	"errors"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A status list is fetched from its province, or from others while that province is down.
func TestStatusListIsFetched(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const address = "https://status.example/1"
		w := newWorld(t, sh, zj, gd)
		w.at[sh].reg.statusLists = map[string][]byte{address: []byte("new")}
		w.at[gd].reg.statusLists = map[string][]byte{address: []byte("old")}
		w.startAll()
		w.at[sh].reg.cut(leaf(0, 10))
		later(2 * time.Second)
		ask := func(address, held string) (string, error) {
			digest := trust.Digest{}
			if held != "" {
				digest = sm3.Sum([]byte(held))
			}
			got, err := w.at[zj].node.StatusList(t.Context(), sh, address, digest)
			return string(got), err
		}
		if got, err := ask(address, ""); err != nil || got != "new" {
			t.Errorf("StatusList without a copy = %q, %v, want the one of %s", got, err, sh)
		}
		if got, err := ask(address, "old"); err != nil || got != "new" {
			t.Errorf("StatusList with an old copy = %q, %v, want the one of %s", got, err, sh)
		}
		if got, err := ask(address, "new"); err != nil || got != "" {
			t.Errorf("StatusList with the newest copy = %q, %v, want nothing new", got, err)
		}
		if got, err := ask("https://status.example/2", ""); !errors.Is(err, ErrNotHeld) {
			t.Errorf("StatusList that nobody has = %q, %v, want %v", got, err, ErrNotHeld)
		}
		w.at[sh].close()
		later(2 * time.Second)
		if got, err := ask(address, ""); err != nil || got != "old" {
			t.Errorf("StatusList with %s away = %q, %v, want the one of %s", sh, got, err, gd)
		}
	})
}
