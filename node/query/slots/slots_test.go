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
	for leave := p.Enter(ctx, who); leave != nil; leave = p.Enter(ctx, who) {
		held = append(held, leave)
	}

	return held
}

func TestHungProvincesStarveNoOther(t *testing.T) {
	p := New(Limits{Own: 64, Shared: 2048, Most: 512})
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

	if p.free != 2048 {
		t.Errorf("%d shared slots are free at the end, want 2048", p.free)
	}
}

func TestTheProvinceWithFewestGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Limits{Shared: 2, Most: 2, Waiting: 8, Wait: time.Second})
		held := fill(t.Context(), p, "greedy")
		served := make(chan trust.Province, 4)
		for _, who := range []trust.Province{"greedy", "greedy", "greedy", "modest"} {
			go func() {
				if p.Enter(t.Context(), who) == nil {
					who = ""
				}

				served <- who
			}()

			synctest.Wait()
		}

		held[0]()
		got := [4]trust.Province{<-served, <-served, <-served, <-served}
		if got != [4]trust.Province{"modest"} || len(p.users["greedy"].waiting) != 0 {
			t.Errorf("one free slot went to %q, want only to the last to ask", got)
		}
	})
}
