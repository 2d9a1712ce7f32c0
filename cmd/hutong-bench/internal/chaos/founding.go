package chaos

import (
	"cmp"
	"context"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/goccy/go-yaml"

	nodeproc "github.com/hutong-project/hutong/cmd/internal/cluster"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/ceremony/coordinator"
	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/list"
)

const (
	code       = trust.Province("310000")
	nodes      = 3
	typeCode   = "11100000000013127D001" // 居民身份证
	passphrase = "a passphrase of nobody"
	// heartbeat is short, so that a run of seconds has many elections.
	heartbeat = 300 * time.Millisecond
	listDays  = 7
)

// found makes the folders of a coordinator, of one province and of two authorities, one of which signs what it says
// itself and one for which the cluster signs, starts the nodes and publishes the lists.
//
// The cluster is not nil whenever there is something to close.
func found(ctx context.Context, o Options) (c *cluster, err error) {
	c = &cluster{binary: o.Binary, runs: cmp.Or(o.Clocks, o.Binary)}
	addresses, err := nodeproc.Loopback(nodes)
	if err != nil {
		return nil, err
	}
	if o.Cuts {
		machines := nodes
		if o.Restore {
			machines += nodes // to restore the cluster on
		}
		if c.mesh, err = newMesh(machines); err != nil {
			return nil, err
		}
		for i := range addresses {
			addresses[i].Host = c.mesh.hosts[i].address.String()
		}
	}
	w, err := nodeproc.CreateWorld(o.Dir, o.Binary, passphrase, coordinator.Options{Operator: "Hutong chaos", Keys: 1, Threshold: 1})
	if err != nil {
		return c, err
	}
	c.world = w
	if c.province, err = w.Province(code, addresses); err != nil {
		return c, err
	}
	if err := c.province.Admit(typeCode); err != nil {
		return c, err
	}
	if err := w.Sign(); err != nil {
		return c, err
	}
	if c.configs, err = c.province.Inform(); err != nil {
		return c, err
	}
	if c.signs, err = c.establish(0, "issuer-1", list.SignerSelf); err != nil {
		return c, err
	}
	if c.signed, err = c.establish(1, "issuer-2", list.SignerOperator); err != nil {
		return c, err
	}
	if c.operator, err = access.AddOperatorToken(c.province.TokensFile(), "operator"); err != nil {
		return c, err
	}
	if o.FullDisk {
		c.smallDisk = int(o.Seed % nodes)
	}
	if err := c.start(o); err != nil {
		return c, err
	}
	return c, c.publish(ctx)
}

// establish makes an authority and puts it into the draft of the trust list.
func (c *cluster) establish(number int, id string, signer list.SignerKind) (*nodeproc.Authority, error) {
	a, err := c.province.Establish(number, id, "某机关")
	if err != nil {
		return nil, err
	}
	return a, c.province.Grant(a, province.AnchorGrant{Types: []string{typeCode}, Signer: signer})
}

// start writes the configurations and starts the nodes.
func (c *cluster) start(o Options) error {
	for i, file := range c.configs {
		n := &node{number: i, id: c.province.State.Nodes[i].ID, config: file}
		if c.mesh != nil {
			n.host = c.mesh.hosts[i]
		}
		c.nodes = append(c.nodes, n)
		if o.Liar && i == int(o.Seed+1)%nodes {
			var err error
			if c.liar, err = newLiar(c, n); err != nil {
				return err
			}
		}
		if err := c.configure(n); err != nil {
			return err
		}
		if o.FullDisk && i == c.smallDisk {
			if err := os.MkdirAll(n.data, 0o700); err != nil {
				return err
			}
			if err := mountSmall(n.data, smallDiskBytes); err != nil {
				return err
			}
			n.mounted = true
		}
		if err := n.begin(c.runs); err != nil {
			return err
		}
	}
	return nil
}

// configure writes the configuration of a node for where it is now, and finds a way for its clients.
func (c *cluster) configure(n *node) error {
	cfg := c.province.Cluster.NodeConfig(n.number)
	cfg.Cluster.Heartbeat = config.Duration(heartbeat)
	cfg.Disk.ReserveMiB = new(reserveMiB)
	cfg.API.Listen = net.JoinHostPort("127.0.0.1", strconv.Itoa(c.province.State.Nodes[n.number].API)) // clients have a way of their own
	if c.liar != nil && c.liar.node == n {
		cfg.Cluster.Listen = c.liar.behind
	}
	text, err := yaml.Marshal(cfg)
	if err != nil {
		return err
	}
	if err := keydir.Write(n.config, text); err != nil {
		return err
	}
	n.data = filepath.Join(c.province.Dir(), cfg.DataDir)
	if n.client, err = client.New("http://" + cfg.API.Listen); err != nil {
		return err
	}
	if n.host != nil {
		n.client.DialWith(n.host.dial)
	}
	return nil
}

// announced returns the address at which the other nodes look for one.
func (c *cluster) announced(number int) string {
	return c.province.Cluster.NodeConfig(number).Cluster.Members[number].Address
}

func (c *cluster) publish(ctx context.Context) error {
	for _, n := range c.nodes {
		c.province.Clients = append(c.province.Clients, n.client)
	}
	if err := c.province.PublishNational(ctx); err != nil {
		return err
	}
	if err := c.province.PublishList(ctx); err != nil {
		return err
	}
	for _, n := range c.nodes {
		if err := c.world.Until(ctx, "node "+n.id+" to be ready", startWithin, n.ready); err != nil {
			return err
		}
	}
	return nil
}

func now() trust.Time { return trust.TimeOf(time.Now()) }
