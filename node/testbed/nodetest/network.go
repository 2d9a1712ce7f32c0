package nodetest

import (
	"net/http"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/memnet"
)

func (f *Federation) useNetwork(network *memnet.Network) {
	t := client.NewTransport()
	if network != nil {
		t.DialContext = network.DialContext
	}

	f.Network = network
	f.HTTP = &http.Client{Transport: t}
}

// externalNetwork returns the network for everything that is not a node. Nil means TCP.
func (f *Federation) externalNetwork() transport.Network {
	if f.Network == nil {
		return nil
	}

	return f.Network
}

// assignHost gives a node or a mirror its own host.
func (f *Federation) assignHost(n *Node) {
	n.KeyRounds = Protector.Rounds
	if f.Network != nil {
		n.Host = f.Network.NewHost()
	}
}

// AllocatePorts returns n unused ports of the nodes' network. It fails if this machine has too few.
func (f *Federation) AllocatePorts(n int) ([]int, error) {
	if f.Network == nil {
		return freeports.Allocate(n)
	}

	return f.Network.AllocatePorts(n)
}
