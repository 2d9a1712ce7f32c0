package config

import (
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// The defaults of a mirror.
const (
	MirrorDir    = "hutong-mirror"
	MirrorListen = "127.0.0.1:8201"
)

// maxUpstreams bounds mirror.upstreams.
const maxUpstreams = 16

// maxPublishRate bounds mirror.publishRateKiB.
const maxPublishRate = 1 << 20

// Mirror makes a configuration that of a mirror (docs/operate/mirrors.md). A mirror uses the other
// sections like a node, except those for signing, Raft and the federation.
type Mirror struct {
	// Upstreams are the addresses of nodes or mirrors, or directories with their files. The mirror
	// follows all at once. The default is Home.
	Upstreams []string `yaml:"upstreams,omitempty"`
	// CA is a PEM file with the only CAs to trust for them. SM2 CAs select TLCP. The default is the
	// system's CAs.
	CA string `yaml:"-"`
	// UpstreamTokenFile has an access token for upstreams whose api.followers does not list this
	// mirror. All upstreams get it.
	UpstreamTokenFile string `yaml:"-"`
	// TLCPCertificate is the mirror's TLCP pair as a client. Its keys lie beside it.
	TLCPCertificate string `yaml:"-"`
	// Home are the addresses of the province's nodes. Queries and live codes go there. CA and
	// TLCPCertificate apply to them too.
	Home []string `yaml:"home,omitempty"`
	// TokenFile holds the token from `hutong province node add --mirror`. It goes only to Home.
	TokenFile string `yaml:"-"`
	// ReportEvery is the interval between reports to Home and between deliveries of records of use.
	ReportEvery Duration `yaml:"-"`
	// Publish is a directory that the mirror keeps filled with its files, for a one-way gate
	// (docs/operate/mirrors.md).
	Publish string `yaml:"publish,omitempty"`
	// PublishRateKiB bounds the copies in it, per second; default 1024.
	PublishRateKiB int `yaml:"publishRateKiB,omitempty"`
}

// IsAddress reports whether an upstream is reached over HTTP. Otherwise it is a directory.
func IsAddress(upstream string) bool { return strings.Contains(upstream, "://") }

// nearby are the loopback and private address ranges. A mirror listens on loopback by default, so
// they admit nobody by accident.
var nearby = []string{"127.0.0.0/8", "::1/128", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7"}

func (c *Config) checkMirror(p *problems) {
	if _, err := trust.ParseProvince(c.Province); c.Province != "" && err != nil {
		p.add("province", "%.20q, want the cluster's code in quotes, such as \"310000\"", c.Province)
	}

	c.checkCommon(p)
	c.Mirror.checkHome(p)
	if n := len(c.Mirror.Upstreams); n < 1 || n > maxUpstreams {
		p.add("mirror.upstreams", "want 1 to %d addresses or directories", maxUpstreams)
	}

	for i, upstream := range c.Mirror.Upstreams {
		if !validUpstream(upstream) { // not quoted: it may contain a password
			p.add(
				fmt.Sprintf("mirror.upstreams[%d]", i),
				"want a directory, or an address such as https://node.example:8101 without a user or a query",
			)
		} else if c.Mirror.UpstreamTokenFile != "" && inClear(upstream) {
			p.add(
				fmt.Sprintf("mirror.upstreams[%d]", i),
				"want https, because the token must not cross the network in clear",
			)
		}
	}

	if c.Mirror.PublishRateKiB < 0 || c.Mirror.PublishRateKiB > maxPublishRate {
		p.add("mirror.publishRateKiB", "%d, want 1 to %d", c.Mirror.PublishRateKiB, maxPublishRate)
	}

	out := c.Mirror.Publish
	if out != "" &&
		slices.ContainsFunc(c.Mirror.Upstreams, func(in string) bool {
			return filepath.Clean(in) == filepath.Clean(out)
		}) {
		p.add("mirror.publish", "it is also an upstream; want a directory of its own")
	}
}

// hostAndPort matches an address whose scheme was forgotten.
var hostAndPort = regexp.MustCompile(`^[^/\\]+:[0-9]+/?$`)

func validUpstream(upstream string) bool {
	if !IsAddress(upstream) {
		return upstream != "" && !hostAndPort.MatchString(upstream)
	}

	u, err := url.Parse(upstream)
	return err == nil &&
		(u.Scheme == "http" || u.Scheme == "https") &&
		u.Host != "" &&
		u.User == nil &&
		u.RawQuery+u.Fragment == ""
}

// inClear reports whether a valid upstream is another machine that is reached without TLS.
func inClear(upstream string) bool {
	u, err := url.Parse(upstream)
	return err == nil && u.Scheme == "http" && !transport.IsLoopback(net.JoinHostPort(u.Hostname(), "80"))
}

// fillMirror sets a mirror's defaults.
func (c *Config) fillMirror() {
	setDefault(&c.Node, "mirror")
	setDefault(&c.DataDir, MirrorDir)
	if len(c.Mirror.Upstreams) == 0 {
		c.Mirror.Upstreams = slices.Clone(c.Mirror.Home)
	}

	setDefault(&c.API.Listen, MirrorListen)
	if c.API.Allow == nil {
		c.API.Allow = slices.Clone(nearby)
	}
}

// refuseNodeSettings reports what a mirror would ignore. Above all, it must not be given a key that
// signs for the province.
func (c *Config) refuseNodeSettings(p *problems) {
	k := c.Keys
	cluster := c.Cluster
	cluster.ID = "" // names the cluster whose settings the mirror accepts
	for _, s := range []struct {
		key   string
		value any
	}{
		{"cluster", cluster},
		{"federation", c.Federation},
		{"services", c.Services},
		{"stores", c.Stores},
		{"objections", c.Objections},
		{"crls", c.CRLs},
		{"api.url", c.API.URL},
		{"api.oidc", c.API.OIDC},
		{"api.sharing", c.API.Sharing},
	} {
		if !reflect.ValueOf(s.value).IsZero() {
			p.add(s.key, "only a node has this setting; remove it from a mirror")
		}
	}

	for _, file := range slices.Concat(
		k.Head,
		k.Subject,
		k.EarlierSecrets,
		k.Encryption,
		[]string{k.Operator, k.Secret},
	) {
		if file != "" {
			p.add(file, "only a node has this key; give the mirror a directory of its own")
		}
	}
}

// directories returns the settings that name a directory. m may be nil.
func (m *Mirror) directories() (all []*string) {
	if m == nil {
		return nil
	}

	for i, upstream := range m.Upstreams {
		if !IsAddress(upstream) {
			all = append(all, &m.Upstreams[i])
		}
	}

	return append(all, &m.Publish)
}
