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

// outside returns the network of all that is not a node. Nil means TCP.
func (f *Federation) outside() transport.Network {
	if f.Network == nil {
		return nil
	}

	return f.Network
}

// place gives a node or a mirror its own host.
func (f *Federation) place(n *Node) {
	n.KeyRounds = Protector.Rounds
	if f.Network != nil {
		n.Host = f.Network.NewHost()
	}
}

// Ports returns n unused ports of the nodes' network. It fails if this machine has too few.
func (f *Federation) Ports(n int) ([]int, error) {
	if f.Network == nil {
		return freeports.Allocate(n)
	}

	return f.Network.AllocatePorts(n)
}
