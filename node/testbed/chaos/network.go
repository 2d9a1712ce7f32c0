package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/testbed/netlab"
)

// disruptNetwork degrades or cuts links for a while. The fault counts only if it affected a packet.
func (t *injector) disruptNetwork(ctx context.Context) error {
	weightedKinds := []faultKind{
		faultCut,
		faultCut,
		faultSplit,
		faultOneWay,
		faultOneWay,
		faultSlowLink,
		faultLossyLink,
		faultNarrowLink,
	}
	kind := weightedKinds[t.rng.IntN(8)]
	n, isLeader := t.pickVictim(ctx)
	type direction struct{ from, to *node }
	var inbound, outbound []direction
	for _, peer := range t.nodes {
		if peer != n {
			inbound = append(inbound, direction{peer, n})
			outbound = append(outbound, direction{n, peer})
		}
	}

	link := netlab.Link{Cut: true}
	affectedLinks := slices.Concat(inbound, outbound)
	switch kind {
	case faultSplit:
		i := t.rng.IntN(len(inbound))
		affectedLinks = []direction{inbound[i], outbound[i]}
	case faultOneWay:
		affectedLinks = [][]direction{inbound, outbound, inbound[:1], outbound[1:]}[t.rng.IntN(4)]
	case faultSlowLink:
		link = netlab.Link{Delay: 200 * time.Millisecond}
	case faultNarrowLink:
		link = netlab.Link{BitsPerSecond: 10_000_000}
	case faultLossyLink:
		// This fault does not target a particular node.
		affectedLinks = nil
		isLeader = false
		t.lab.SetAllLinks(netlab.Link{Loss: 0.05})
	}

	for _, d := range affectedLinks {
		t.lab.SetLink(d.from.host.Number, d.to.host.Number, link)
	}

	sleepRandom(ctx, t.rng, t.maxFaultMillis/6, t.maxFaultMillis)
	if t.lab.SetAllLinks(netlab.Link{}) > 0 {
		t.recordFault(kind, isLeader)
	}

	return nil
}
