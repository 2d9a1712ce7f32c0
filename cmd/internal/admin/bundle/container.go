package bundle

import (
	"net"
	"net/netip"
	"time"

	"github.com/hutong-project/hutong/node/config"
)

const (
	containerAPI     = "0.0.0.0:8100" // the same for all nodes, because the pods of a StatefulSet share their probes
	containerConsole = "0.0.0.0:8101"
	containerMonitor = "127.0.0.1:8102" // for the probes, whichever protocol the API speaks
	containerDrain   = config.Duration(5 * time.Second)
)

// InContainer makes a node or mirror listen on all addresses, with HTTP on port 8100, and drain
// before it stops. private says that the node's member address is in the cluster's own network.
func InContainer(c *config.Config, private bool) {
	c.API.Listen = containerAPI
	c.API.Monitor = containerMonitor
	c.API.Drain = containerDrain
	if c.API.Console != nil {
		c.API.Console.Listen = containerConsole
	}

	if c.Mirror != nil {
		return
	}

	c.Federation.Listen = withHost(c.Federation.Listen, "0.0.0.0")

	// A container owns only an IP address of its cluster's network. A pod's name may still resolve
	// to its predecessor.
	if _, err := netip.ParseAddrPort(c.Self().Address); err != nil || !private {
		c.Cluster.Listen = withHost(c.Self().Address, "0.0.0.0")
	}
}

func withHost(address, host string) string { return net.JoinHostPort(host, portOf(address)) }

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address) // the configuration has been checked
	return port
}
