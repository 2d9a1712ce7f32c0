package federation

import (
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A cluster holds a copy of a list that is missing the new key's signature. When the old key is revoked,
// it fetches a complete copy. If there is none, it still accepts heads and blames no peer.
func TestCompleteCopyIsFetched(t *testing.T) {
	for _, exists := range []bool{true, false} {
		bubble(t, func(t *testing.T) {
			w := newWorld(t, sh, zj, gd)
			listKeys := func(names ...string) func(*national.List) {
				return func(l *national.List) {
					p := &l.Provinces[slices.IndexFunc(l.Provinces, func(p national.Province) bool {
						return p.Code == sh
					})]

					p.ListKeys = nil
					for _, name := range names {
						p.ListKeys = append(p.ListKeys, proved(name, national.RoleList, sh))
					}
				}
			}

			old := string(sh) + " list"
			next := "next list key"
			publish := func(raw []byte) {
				for _, code := range []trust.Province{sh, zj, gd} {
					if err := w.at[code].reg.AcceptNationalLists(t.Context(), [][]byte{raw}); err != nil {
						t.Fatal(err)
					}
				}
			}

			publish(w.publishNational(listKeys(old, next)))
			w.startAll()
			later(time.Second)
			w.at[sh].reg.signHead(leaf(0, 10))
			later(time.Second)
			w.holds(zj, sh)

			home := w.at[sh].reg
			if exists {
				held := home.View().Provinces[sh].List
				home.mu.Lock()
				home.lists[held.Digest] = must(held.LoadAll().List.Sign(key(old), key(next)))
				home.mu.Unlock()
			}

			publish(w.publishNational(listKeys(next)))
			home.signHead(leaf(1, 10))
			later(time.Second)
			w.holds(zj, sh)
			if got := w.at[zj].reg.View().Provinces[sh].ListKeysRevoked; got == exists {
				t.Errorf("ListKeysRevoked = %v where a complete copy exists: %v", got, exists)
			}

			if got := w.at[zj].counted("refusals_total"); got != 0 {
				t.Errorf("%d refusals were counted, want none", got)
			}
		})
	}
}
