package slots

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// fill takes slots until there is none.
func fill(ctx context.Context, p *Pool, who trust.Province) (held []func()) {
	for leave := p.Acquire(ctx, who); leave != nil; leave = p.Acquire(ctx, who) {
		held = append(held, leave)
	}

	return held
}

func TestHungProvincesStarveNoOther(t *testing.T) {
	p := New(Limits{ReservedSlots: 64, SharedSlots: 2048, MaxSlots: 512})
	var all []func()
	for i := range 31 {
		held := fill(t.Context(), p, trust.Province(fmt.Sprint(i)))
		all = append(all, held...)
		if len(held) < 64 || len(held) > 512 || (i < 4 && len(held) != 512) {
			t.Errorf("province %d holds %d slots, want 64 to 512, and 512 while the pool lasts", i, len(held))
		}
	}

	if len(all) != 31*64+2048 {
		t.Errorf("all hold %d slots, want %d", len(all), 31*64+2048)
	}

	for _, leave := range all {
		leave()
	}

	if p.freeSharedSlots != 2048 {
		t.Errorf("%d shared slots are free at the end, want 2048", p.freeSharedSlots)
	}
}

func TestTheProvinceWithFewestGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Limits{SharedSlots: 2, MaxSlots: 2, MaxWaiters: 8, MaxWait: time.Second})
		held := fill(t.Context(), p, "greedy")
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

		held[0]()
		got := [4]trust.Province{<-served, <-served, <-served, <-served}
		if got != [4]trust.Province{"modest"} || len(p.provinces["greedy"].waiters) != 0 {
			t.Errorf("one free slot went to %q, want only to the last to ask", got)
		}
	})
}
