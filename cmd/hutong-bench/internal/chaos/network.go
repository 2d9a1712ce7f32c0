package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/netlab"
)

// disrupt degrades or cuts links for a while. The fault counts only if it affected a packet.
func (t *injector) disrupt(ctx context.Context) error {
	kind := []fault{cut, cut, split, oneWay, oneWay, slow, lossy, narrow}[t.rng.IntN(8)]
	n, leads := t.victim(ctx)
	type direction struct{ from, to *node }
	var in, out []direction
	for _, other := range t.nodes {
		if other != n {
			in = append(in, direction{other, n})
			out = append(out, direction{n, other})
		}
	}

	link := netlab.Link{Cut: true}
	affected := slices.Concat(in, out)
	switch kind {
	case split:
		i := t.rng.IntN(len(in))
		affected = []direction{in[i], out[i]}
	case oneWay:
		affected = [][]direction{in, out, in[:1], out[1:]}[t.rng.IntN(4)]
	case slow:
		link = netlab.Link{Delay: 200 * time.Millisecond}
	case narrow:
		link = netlab.Link{Rate: 10_000_000}
	case lossy:
		// it does not target a node
		affected = nil
		leads = false
		t.lab.SetAll(netlab.Link{Loss: 0.05})
	}

	for _, d := range affected {
		t.lab.Set(d.from.host.Number, d.to.host.Number, link)
	}

	sleep(ctx, t.rng, t.last/6, t.last)
	if t.lab.SetAll(netlab.Link{}) > 0 {
		t.count(kind, leads)
	}

	return nil
}
