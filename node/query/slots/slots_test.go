package slots

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// acquireAllSlots takes slots until there is none.
func acquireAllSlots(ctx context.Context, p *Pool, who trust.Province) (releases []func()) {
	for release := p.Acquire(ctx, who); release != nil; release = p.Acquire(ctx, who) {
		releases = append(releases, release)
	}

	return releases
}

// Each of 31 provinces takes all the slots that it can get. The first four reach the maximum, and
// even the last gets its reserved slots.
func TestHungProvincesStarveNoOther(t *testing.T) {
	p := New(Limits{ReservedSlots: 64, SharedSlots: 2048, MaxSlots: 512})
	var all []func()
	for i := range 31 {
		releases := acquireAllSlots(t.Context(), p, trust.Province(fmt.Sprint(i)))
		all = append(all, releases...)
		if len(releases) < 64 || len(releases) > 512 {
			t.Errorf("province %d: holds %d slots, want 64 to 512", i, len(releases))
		}

		if i < 4 && len(releases) != 512 {
			t.Errorf("province %d: holds %d slots, want 512 while the pool lasts", i, len(releases))
		}
	}

	if len(all) != 31*64+2048 {
		t.Errorf("all hold %d slots, want %d", len(all), 31*64+2048)
	}

	for _, release := range all {
		release()
	}

	if p.freeSharedSlots != 2048 {
		t.Errorf("%d shared slots are free at the end, want 2048", p.freeSharedSlots)
	}
}

// One province has both slots and waits for three more. A freed slot goes to a province that has
// none, although it asked last. The other three requests time out.
func TestTheProvinceWithFewestGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Limits{SharedSlots: 2, MaxSlots: 2, MaxWaiters: 8, MaxWait: time.Second})
		releases := acquireAllSlots(t.Context(), p, "greedy")
		served := make(chan trust.Province, 4)
		for _, who := range []trust.Province{"greedy", "greedy", "greedy", "modest"} {
			go func() {
				if p.Acquire(t.Context(), who) == nil {
					who = ""
				}

				served <- who
			}()

			synctest.Wait()
		}

		releases[0]()
		got := [4]trust.Province{<-served, <-served, <-served, <-served}
		if got != [4]trust.Province{"modest"} {
			t.Errorf("one free slot went to %q, want only to the last to ask", got)
		}

		if n := len(p.provinces["greedy"].waiters); n != 0 {
			t.Errorf("%d waiters are left, want none", n)
		}
	})
}
