package federation

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A cluster holds a copy of a list that is missing the new key's signature. When the old key is revoked,
// it fetches a complete copy. If there is none, it still accepts heads and blames no peer.
func TestCompleteCopyIsFetched(t *testing.T) {
	for _, hasCompleteCopy := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, shanghai, zhejiang, guangdong)
			withListKeys := func(names ...string) func(*national.List) {
				return func(l *national.List) {
					i := slices.IndexFunc(l.Provinces, func(p national.Province) bool { return p.Code == shanghai })
					p := &l.Provinces[i]

					p.ListKeys = nil
					for _, name := range names {
						p.ListKeys = append(p.ListKeys, newListedKey(name, national.RoleList, shanghai))
					}
				}
			}

			oldKey := string(shanghai) + " list"
			newKey := "next list key"
			acceptEverywhere := func(raw []byte) {
				for _, code := range []trust.Province{shanghai, zhejiang, guangdong} {
					if err := w.at[code].reg.AcceptNationalLists(t.Context(), [][]byte{raw}); err != nil {
						t.Fatal(err)
					}
				}
			}

			acceptEverywhere(w.signNextNational(withListKeys(oldKey, newKey)))
			w.startAll()
			advanceClock(time.Second)
			w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
			advanceClock(time.Second)
			w.at[zhejiang].assertHasLatestHeadOf(shanghai)

			home := w.at[shanghai].reg
			if hasCompleteCopy {
				stored := home.View().Provinces[shanghai].List
				home.mu.Lock()
				home.lists[stored.Digest] = must(stored.LoadAll().List.Sign(keyNamed(oldKey), keyNamed(newKey)))
				home.mu.Unlock()
			}

			acceptEverywhere(w.signNextNational(withListKeys(newKey)))
			home.appendAndSignHead(smallLeafAt(1))
			advanceClock(time.Second)
			w.at[zhejiang].assertHasLatestHeadOf(shanghai)
			if got := w.at[zhejiang].stateOf(shanghai).ListKeysRevoked; got == hasCompleteCopy {
				t.Errorf("ListKeysRevoked = %v where a complete copy exists: %v", got, hasCompleteCopy)
			}

			if got := w.at[zhejiang].counterValue("refusals_total"); got != 0 {
				t.Errorf("%d refusals were counted, want none", got)
			}
		})
	}
}
