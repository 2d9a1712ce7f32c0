package chaos

import (
	"context"
	"time"
)

const (
	slowDelay = 200 * time.Millisecond
	lossPart  = 0.05
	lineRate  = 10_000_000 // bits a second
)

// An arrow is one direction between two nodes, by their numbers.
type arrow struct{ from, to int }

// sever harms the network and heals it, again and again until ctx ends. A fault counts once it has hit a packet.
func (t *tormentor) sever(ctx context.Context) error {
	for t.next(ctx, t.pause/8, t.pause) {
		kind := []fault{cut, cut, split, oneWay, oneWay, slow, lossy, narrow}[t.rng.IntN(8)]
		n, leads := t.victim(ctx)
		h := harm{cut: true}
		switch kind {
		case slow:
			h = harm{delay: slowDelay}
		case narrow:
			h = harm{rate: lineRate}
		case lossy:
			h, leads = harm{loss: lossPart}, false // it is everybody's
		}
		arrows := t.arrows(kind, n.number)
		for _, a := range arrows {
			t.link(a).set(h)
		}
		t.wait(ctx, t.last/6, t.last)
		hit := 0
		for _, a := range arrows {
			hit += t.link(a).set(harm{})
		}
		if hit > 0 {
			t.count(kind)
			t.tally.mu.Lock()
			t.packets += hit
			if leads {
				t.leaders++
			}
			t.tally.mu.Unlock()
		}
	}
	return nil
}

// link returns the direction between the machines on which two nodes are now.
func (c *cluster) link(a arrow) *link {
	return c.mesh.links[c.nodes[a.from].host.place][c.nodes[a.to].host.place]
}

// arrows returns the directions that a fault on node n harms.
func (t *tormentor) arrows(kind fault, n int) (all []arrow) {
	var in, out []arrow
	for i := range t.nodes {
		if i != n {
			in, out = append(in, arrow{i, n}), append(out, arrow{n, i})
		}
	}
	switch kind {
	case split:
		one := t.rng.IntN(len(in))
		return []arrow{in[one], out[one]}
	case oneWay:
		return [][]arrow{in, out, in[:1], out[1:]}[t.rng.IntN(4)]
	case lossy:
		for i := range t.nodes {
			for j := range t.nodes {
				if i != j {
					all = append(all, arrow{i, j})
				}
			}
		}
		return all
	}
	return append(in, out...)
}
