//go:build release

package networks

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/federation/files/filestest"
	"github.com/hutong-project/hutong/node/api/client"
	settings "github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/netlab"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The hosts of a country: three nodes of 上海, one of 浙江, the clients, and then the mirrors of 上海.
const (
	foreignHost = 4
	clientHost  = 5
	mirrors     = 16
)

var labProtector = keyfile.WithPassphrase(strings.TrimPrefix(passphrase, "HUTONG_PASSPHRASE="))

// A machine is a node or a mirror on its own host.
type machine struct {
	*localnet.Node
	host         int
	url, region  string
	directClient *client.Client // asks this machine and no other
}

// A country is two provinces and sixteen mirrors. Each province has one authority.
type country struct {
	*testBed
	nodes, mirrors []*machine // of 上海
	issuers        []issuer
	stopGate       func() filestest.GateCounts
}

// An issuer is an authority with a client of all nodes of its province.
type issuer struct {
	*authority.Authority
	nodes *client.Client
	token string
}

func newCountry(t *testing.T) *country {
	c := &country{testBed: newTestBed(t, clientHost+mirrors)}
	provinces := []struct {
		code  string
		hosts []int
	}{{"310000", []int{1, 2, 3}}, {"330000", []int{foreignHost}}}

	c.run("national init --dir national netlab")
	for _, p := range provinces {
		var ips []string
		for _, host := range p.hosts {
			ips = append(ips, netlab.IP(host))
		}

		c.run("province init --dir %[1]s %[1]s --plain-http --allow 10.77.0.0/24 --host %s",
			p.code, strings.Join(ips, ","))
		c.run("national admit --dir national %s/request.json", p.code)

		// The mirrors have no bundles, and therefore no tokens.
		settingsFile := filepath.Join(c.dir, p.code, "settings.yaml")
		text := string(trusttest.Must(os.ReadFile(settingsFile)))
		text = strings.Replace(text, "\napi:\n", "\napi:\n  followers: [10.77.0.0/24]\n", 1)
		c.must(os.WriteFile(settingsFile, []byte(text), 0o600))
	}

	c.run("national sign --dir national --key national/keys/national-1.pem --yes")
	c.run("national sign --dir national --key national/keys/national-2.pem --yes")
	c.nodes = c.startProvince(provinces[0].code, provinces[0].hosts)
	c.startProvince(provinces[1].code, provinces[1].hosts)
	c.startMirrors()
	return c
}

// run runs a command on the clients' host.
func (c *country) run(format string, args ...any) string {
	c.t.Helper()
	return c.runOnHost(clientHost, strings.Fields(fmt.Sprintf(format, args...))...)
}

// startProvince starts the nodes of a province, and publishes its lists.
func (c *country) startProvince(code string, hosts []int) (nodes []*machine) {
	uscc := trusttest.Must(identifier.MakeUSCC("11", code, "00000001"))
	c.run("province join --dir %s national/national.json", code)
	c.run("issuer init --dir %[1]s-issuer --authority %s --name 机构 --province %[1]s --id police", code, uscc)
	c.run("province anchor import --interval 0 --dir %[1]s %[1]s-issuer/issuer.json --type %s", code, licence)
	token := c.run("province access add police --out - --dir %s --authority %s", code, uscc)
	for i, host := range hosts {
		file := c.installBundle(code, i+1)
		url := fmt.Sprintf("http://%s:8100", netlab.IP(host))
		nodes = append(nodes, &machine{
			Node:         c.startNode(host, file),
			host:         host,
			url:          url,
			directClient: c.newClient(url, client.Config{}),
		})
	}

	c.waitFor("a leader of "+code, func(context.Context) error {
		_, err := c.tryOnHost(
			clientHost, "national", "sign", "--dir", "national", "national/national.json",
			"--node", nodes[0].url,
		)
		return err
	})

	c.run("province publish --yes --dir %s --node %s", code, joinAddresses(nodes))
	a := trusttest.Must(authority.Load(filepath.Join(c.dir, code+"-issuer"), labProtector))
	c.issuers = append(c.issuers, issuer{a, c.newClient(joinAddresses(nodes), client.Config{}), token})
	return nodes
}

// startMirrors starts four groups of four. A group's first mirror follows all nodes. The second
// follows it, and so on. The very last mirror follows only a directory, which a faulty gate copies
// from the one before. No mirror gets a passphrase.
func (c *country) startMirrors() {
	pin := trusttest.Must(settings.Parse(trusttest.Must(os.ReadFile(c.nodes[0].ConfigFile)))).NationalPin
	outside := filepath.Join(c.dir, "outside")
	inside := filepath.Join(c.dir, "inside")
	c.startGate(outside, inside)
	for i := range mirrors {
		name := filepath.Join(c.dir, fmt.Sprint("mirror-", i))
		host := clientHost + 1 + i
		m := &machine{host: host, url: "http://" + netlab.IP(host) + ":8201", region: fmt.Sprint(310101 + i)}
		args := []string{
			"node", "run", "--national", pin, "--dir", name, "--listen", netlab.IP(host) + ":8201",
			"--region", m.region, "--followers", "10.77.0.0/24",
		}
		switch {
		case i == mirrors-1:
			args = append(args, "--upstream", inside)
		case i%4 > 0:
			args = append(args, "--upstream", c.mirrors[i-1].url)
		default:
			for _, n := range c.nodes {
				args = append(args, "--upstream", n.url)
			}
		}

		if i == mirrors-2 {
			args = append(args, "--publish", outside)
		}

		m.Node = &localnet.Node{Name: filepath.Base(name), ConfigFile: name, Binary: c.binary, Args: args}
		m.directClient = c.newClient(m.url, client.Config{})
		c.mirrors = append(c.mirrors, m)
		c.start(m)
		c.t.Cleanup(func() {
			if m.IsRunning() {
				c.kill(m)
			}
		})
	}
}

func (c *country) startGate(from, to string) {
	c.must(os.Mkdir(from, 0o755))
	c.must(os.Mkdir(to, 0o755))
	gate := filestest.NewGate(filestest.GateConfig{
		SourceDir:    from,
		DestDir:      to,
		Seed:         1,
		LossRate:     0.15,
		RepeatRate:   0.15,
		DelayRate:    0.2,
		TruncateRate: 0.15,
	})
	ctx, stop := context.WithCancel(c.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- gate.Run(ctx, 100*time.Millisecond) }()
	c.stopGate = func() filestest.GateCounts {
		stop()
		c.must(<-ended)
		return gate.Counts()
	}
}

// newClient returns a client on the clients' host.
func (c *country) newClient(addresses string, cfg client.Config) *client.Client {
	if cfg.HTTP == nil {
		cfg.HTTP = c.httpClient()
	}

	cl := trusttest.Must(client.New(addresses, cfg))
	c.t.Cleanup(cl.Close)
	return cl
}

// joinAddresses joins the addresses of machines for client.New.
func joinAddresses(machines []*machine) string {
	var all []string
	for _, m := range machines {
		if m.region != "" {
			all = append(all, "mirror:"+m.url)
		} else {
			all = append(all, m.url)
		}
	}

	return strings.Join(all, ",")
}

func (c *country) allMachines() []*machine { return slices.Concat(c.nodes, c.mirrors) }

func (c *country) start(machines ...*machine) {
	for _, m := range machines {
		c.must(c.lab.Host(m.host).Do(m.Start))
	}
}

func (c *country) kill(machines ...*machine) {
	for _, m := range machines {
		c.must(m.Kill())
	}
}

func (c *country) waitForLeader() (leader *machine) {
	c.waitFor("a leader", func(ctx context.Context) error {
		for _, leader = range c.nodes {
			if state, err := leader.directClient.Node(ctx); err == nil && state.Leading {
				return nil
			}
		}

		return fmt.Errorf("none of %d nodes leads", len(c.nodes))
	})

	return leader
}

func (c *country) waitFor(what string, try func(context.Context) error) {
	c.t.Helper()
	c.must(localnet.Retry(c.t.Context(), what, waitTimeout, try))
}

func (c *country) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}
