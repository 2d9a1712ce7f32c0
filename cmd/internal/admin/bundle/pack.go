package bundle

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const (
	configFile = "node.yaml"
	volume     = "/var/lib/hutong/"

	containerAPI     = "0.0.0.0:8100" // the same for all nodes, because the pods of a StatefulSet share their probes
	containerConsole = "0.0.0.0:8101"
	containerMonitor = "127.0.0.1:8102" // for the probes, whichever protocol the API speaks
	containerDrain   = config.Duration(5 * time.Second)
)

// DefaultDataDir is the data directory of a packed node.
const DefaultDataDir = volume + "data"

// Options adapt the configurations to their destination.
type Options struct {
	Guard        keyfile.Guard
	Allow        []string // added to api.allow
	Container    bool     // listen on all addresses, with HTTP on port 8100, and drain before stopping
	ClusterHosts []string // replace the hosts of cluster.members, in that order; may be empty

	DataDir        string             // on the node; default DefaultDataDir
	PassphraseFile string             // on the node; default DefaultPassphraseFile
	Holder         string             // socket on the node; default DefaultHolder
	ConfigKey      *sm2sig.PrivateKey // signs the packed configuration; required if the source is signed
	Serial         uint64             // of that signature
}

// A Node is the content of one node's configuration directory.
type Node struct {
	Name   string // such as node-1
	Config config.Config
	Files  map[string][]byte // by name, without directories
}

// Pack reads a node's configuration and the files that it names.
func Pack(file string, o Options) (*Node, error) {
	source, err := config.Load(file)
	if err != nil {
		return nil, err
	}
	n := &Node{Name: nameOf(file), Files: map[string][]byte{}}
	// Read it again without the defaults, which a later release may change.
	if err := yaml.Unmarshal(source.Source.Text, &n.Config); err != nil {
		return nil, err
	}
	n.Config.API.Allow = slices.Concat(source.API.Allow, o.Allow)
	if err := cmp.Or(n.collect(source), n.protect(source, o), o.place(&n.Config)); err != nil {
		return nil, err
	}
	if n.Files[configFile], err = yaml.Marshal(n.Config); err == nil {
		_, err = config.Parse(n.Files[configFile])
	}
	if err != nil {
		return nil, err
	}
	return n, n.sign(source.Source, o)
}

// collect reads the files that source names, and makes n.Config name the copies.
func (n *Node) collect(source *config.Config) error {
	c := &n.Config
	source.Keys.PassphraseFile, c.Keys.PassphraseFile = "", ""
	origins := map[string]string{configFile: configFile}
	paths := source.Files()
	for i, setting := range c.Files() {
		path, name := *paths[i], filepath.Base(*paths[i])
		if other, taken := origins[name]; taken && other != path {
			return fmt.Errorf("%s and %s have the same file name; rename one", other, path)
		}
		origins[name] = path
		content, err := keydir.Read(path)
		t := c.API.TLS
		switch {
		case err == nil:
			*setting, n.Files[name] = name, content
		case errors.Is(err, fs.ErrNotExist) && t != nil && len(t.SelfSigned) > 0 && (setting == &t.Certificate || setting == &t.Key):
			*setting = volume + name // the node creates it
		default:
			return err
		}
	}
	return nil
}

// place sets the data directory and the addresses.
func (o Options) place(c *config.Config) error {
	c.DataDir = cmp.Or(o.DataDir, DefaultDataDir)
	if n := len(o.ClusterHosts); n > 0 && n != len(c.Cluster.Members) {
		return fmt.Errorf("%d cluster hosts for %d nodes, want one for each", n, len(c.Cluster.Members))
	}
	for i, host := range o.ClusterHosts {
		c.Cluster.Members[i].Address, c.Cluster.Listen = withHost(c.Cluster.Members[i].Address, host), ""
	}
	if !o.Container {
		return nil
	}
	c.API.Listen, c.API.Drain = containerAPI, cmp.Or(c.API.Drain, containerDrain)
	c.API.Monitor = containerMonitor
	if c.API.Console != nil {
		c.API.Console.Listen = containerConsole
	}
	c.Federation.Listen = withHost(c.Federation.Listen, "0.0.0.0")
	// A container owns only an IP address of its cluster's network. A pod's name may still resolve to its predecessor.
	if _, err := netip.ParseAddrPort(c.Self().Address); err != nil || len(o.ClusterHosts) == 0 {
		c.Cluster.Listen = withHost(c.Self().Address, "0.0.0.0")
	}
	return nil
}

func nameOf(file string) string { return strings.TrimSuffix(filepath.Base(file), ".yaml") }

func withHost(address, host string) string { return net.JoinHostPort(host, portOf(address)) }

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address) // the configuration has been checked
	return port
}

// Write creates dir with the node's files. Only the owner can read them.
func (n *Node) Write(dir string) error {
	if err := keydir.Create(dir); err != nil {
		return err
	}
	for name, content := range n.Files {
		if err := keyfile.Write(filepath.Join(dir, name), content); err != nil {
			return err
		}
	}
	return nil
}
