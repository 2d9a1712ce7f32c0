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
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/security/access/limit"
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

// Mirror makes a configuration that of a mirror (docs/operate/mirror.md). A mirror uses the other sections like a node, except those
// for signing, Raft and the federation.
type Mirror struct {
	// Upstreams are the addresses of nodes or mirrors, or directories with their files. The mirror follows all at once.
	Upstreams []string `yaml:"upstreams"`
	// CA is a PEM file with the only CAs to trust for them. SM2 CAs select TLCP. The default is the system's CAs.
	CA string `yaml:"ca,omitempty"`
	// UpstreamTokenFile has an access token for upstreams whose api.followers does not list this mirror. All upstreams get it.
	UpstreamTokenFile string `yaml:"upstreamTokenFile,omitempty"`
	// TLCPCertificate is the mirror's TLCP pair as a client. Its keys lie beside it.
	TLCPCertificate string `yaml:"tlcpCertificate,omitempty"`
	// Home are the addresses of the province's nodes. Questions and live codes go there. CA and TLCPCertificate apply to them too.
	Home []string `yaml:"home,omitempty"`
	// TokenFile holds the token from `hutong province mirror add`. It goes only to Home.
	TokenFile string `yaml:"tokenFile,omitempty"`
	// ReportEvery is the interval between reports to Home and between deliveries of records of use; default 10s.
	ReportEvery Duration `yaml:"reportEvery,omitempty"`
	// Publish is a directory that the mirror keeps filled with its files, for a one-way gate (docs/operate/gate.md).
	Publish string `yaml:"publish,omitempty"`
	// PublishRateKiB bounds the copies in it, per second; default 1024.
	PublishRateKiB int `yaml:"publishRateKiB,omitempty"`
}

// IsAddress reports whether an upstream is reached over HTTP. Otherwise it is a directory.
func IsAddress(upstream string) bool { return strings.Contains(upstream, "://") }

// nearby are the loopback and private address ranges. A mirror listens on loopback by default, so they admit nobody by accident.
var nearby = []string{"127.0.0.0/8", "::1/128", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7"}

// completeMirror fills in the defaults of a mirror and reports all problems at once.
func (c *Config) completeMirror() error {
	p := new(problems)
	c.refuseNodeSettings(p)
	c.fillMirror()
	c.fill()
	if _, err := trust.ParseProvince(c.Province); c.Province != "" && err != nil {
		p.add("province", "%.20q, want the cluster's code in quotes, such as \"310000\"", c.Province)
	}
	c.checkShared(p)
	c.Mirror.checkHome(p)
	if n := len(c.Mirror.Upstreams); n < 1 || n > maxUpstreams {
		p.add("mirror.upstreams", "want 1 to %d addresses or directories", maxUpstreams)
	}
	for i, upstream := range c.Mirror.Upstreams {
		if !validUpstream(upstream) { // not quoted: it may contain a password
			p.add(fmt.Sprintf("mirror.upstreams[%d]", i), "want a directory, or an address such as https://node.example:8101 without a user or a query")
		} else if c.Mirror.UpstreamTokenFile != "" && inClear(upstream) {
			p.add(fmt.Sprintf("mirror.upstreams[%d]", i), "want https, because the token must not cross the network in clear")
		}
	}
	if c.Mirror.PublishRateKiB < 0 || c.Mirror.PublishRateKiB > maxPublishRate {
		p.add("mirror.publishRateKiB", "%d, want 1 to %d", c.Mirror.PublishRateKiB, maxPublishRate)
	}
	if out := c.Mirror.Publish; out != "" && slices.ContainsFunc(c.Mirror.Upstreams, func(in string) bool { return filepath.Clean(in) == filepath.Clean(out) }) {
		p.add("mirror.publish", "it is also an upstream; want a directory of its own")
	}
	return p.err()
}

// hostAndPort matches an address whose scheme was forgotten.
var hostAndPort = regexp.MustCompile(`^[^/\\]+:[0-9]+/?$`)

func validUpstream(upstream string) bool {
	if !IsAddress(upstream) {
		return upstream != "" && !hostAndPort.MatchString(upstream)
	}
	u, err := url.Parse(upstream)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil && u.RawQuery+u.Fragment == ""
}

// inClear reports whether a valid upstream is another machine that is reached without TLS.
func inClear(upstream string) bool {
	u, err := url.Parse(upstream)
	return err == nil && u.Scheme == "http" && !transport.Loopback(net.JoinHostPort(u.Hostname(), "80"))
}

// fillMirror sizes the caches by GOMEMLIMIT. A cache of 0 grows with the data, which needs memory to spare.
func (c *Config) fillMirror() {
	setDefault(&c.Node, "mirror")
	setDefault(&c.DataDir, MirrorDir)
	setDefault(&c.Mirror.ReportEvery, Duration(10*time.Second))
	setDefault(&c.API.Listen, MirrorListen)
	setDefault(&c.Verify.TablesMiB, new(limit.Memory(64<<20, 5)>>20)) // all of a node's in 512 MB, since they decide its rate
	const ample = 192 << 20
	if cache := limit.Memory(ample, 4); cache < ample {
		setDefault(&c.Disk.CacheMiB, max(cache>>20, 8))
	}
	if c.API.Allow == nil {
		c.API.Allow = slices.Clone(nearby)
	}
}

// refuseNodeSettings reports what a mirror would ignore. Above all, it must not be given a key that signs for the province.
func (c *Config) refuseNodeSettings(p *problems) {
	k := c.Keys
	for _, s := range []struct {
		key   string
		value any
	}{
		{"cluster", c.Cluster}, {"federation", c.Federation}, {"services", c.Services}, {"stores", c.Stores}, {"objections", c.Objections},
		{"crls", c.CRLs}, {"api.url", c.API.URL}, {"api.oidc", c.API.OIDC}, {"api.sharing", c.API.Sharing},
		{"disk.limit", c.Disk.Limit}, {"disk.reserveMiB", c.Disk.ReserveMiB}, {"disk.auditShare", c.Disk.AuditShare},
		{"keys.head", k.Head}, {"keys.subject", k.Subject}, {"keys.operator", k.Operator}, {"keys.secret", k.Secret},
		{"keys.earlierSecrets", k.EarlierSecrets}, {"keys.encryption", k.Encryption},
	} {
		if !reflect.ValueOf(s.value).IsZero() {
			p.add(s.key, "only a node has this setting; remove it from a mirror")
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
