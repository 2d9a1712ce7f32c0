package bundle

import (
	"net"
	"net/netip"
	"time"

	"github.com/hutong-project/hutong/node/config"
)

const (
	// The same for all nodes, because the pods of a StatefulSet share their probes.
	containerAPIAddr     = "0.0.0.0:8100"
	containerConsoleAddr = "0.0.0.0:8101"
	containerMonitorAddr = "127.0.0.1:8102" // for the probes, whichever protocol the API speaks
	containerDrainPeriod = config.Duration(5 * time.Second)
)

// ConfigureForContainer makes a node or mirror listen on all addresses, with HTTP on port 8100, and
// drain before it stops. isPrivateAddr indicates that the node's member address is in the cluster's
// own network.
func ConfigureForContainer(cfg *config.Config, isPrivateAddr bool) {
	cfg.API.Listen = containerAPIAddr
	cfg.API.Monitor = containerMonitorAddr
	cfg.API.Drain = containerDrainPeriod
	if cfg.API.Console != nil {
		cfg.API.Console.Listen = containerConsoleAddr
	}

	if cfg.Mirror != nil {
		return
	}

	cfg.Federation.Listen = withHost(cfg.Federation.Listen, "0.0.0.0")

	// A container owns only an IP address of its cluster's network. A pod's name may still resolve
	// to its predecessor.
	if _, err := netip.ParseAddrPort(cfg.LocalMember().Address); err != nil || !isPrivateAddr {
		cfg.Cluster.Listen = withHost(cfg.LocalMember().Address, "0.0.0.0")
	}
}

func withHost(address, host string) string { return net.JoinHostPort(host, portOf(address)) }

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address) // the configuration has been checked
	return port
}
