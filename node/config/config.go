// Package config reads a node's configuration file.
//
// It promises that a configuration which loads can be used: unknown and repeated keys are refused with line and
// column, all other problems are reported at once, each with the key, what stands there and what to write. It reads
// nothing but the file itself: keys and tokens are opened by who uses them.
package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/node/atomicfile"
	"github.com/hutong-project/hutong/trust"
)

// MaxBytes bounds a configuration file.
const MaxBytes = 1 << 20

// A Config is what one node of a province's cluster is told. Paths are relative to the file's own folder.
type Config struct {
	Province    string      `yaml:"province"`    // GB/T 2260 code of the cluster, such as "310000"
	NationalPin string      `yaml:"nationalPin"` // SM3 of the payload of the national list to start from
	Node        string      `yaml:"node"`        // this node's id in the cluster
	DataDir     string      `yaml:"dataDir"`     // created when absent, mode 0700
	Cluster     Cluster     `yaml:"cluster"`
	Disk        Disk        `yaml:"disk,omitempty"`
	Federation  Federation  `yaml:"federation"`
	API         API         `yaml:"api"`
	Verify      Verify      `yaml:"verify,omitempty"`
	Records     Records     `yaml:"records,omitempty"`
	StatusLists StatusLists `yaml:"statusLists,omitempty"`
	Keys        Keys        `yaml:"keys"`
	Log         Log         `yaml:"log"`

	// Reads is consensus.Config.Reads: for tests of nodes with different programs, in no file.
	Reads int `yaml:"-"`
}

// Cluster is the node's Raft side.
type Cluster struct {
	Bootstrap bool     `yaml:"bootstrap"`     // form the cluster from Members that did not join later when the data folder is empty
	ID        string   `yaml:"id,omitempty"`  // 64 hexadecimal digits made once for the cluster; none: the ids of Members stand for it
	Members   []Member `yaml:"members"`       // the nodes of the cluster when this was written, this one included
	TLS       *TLS     `yaml:"tls,omitempty"` // between the nodes; none is refused unless all are on this machine
	// Listen is the host:port to listen on where the own address in Members is none of this machine: behind a gateway, or in a
	// container. Default: that address.
	Listen    string   `yaml:"listen,omitempty"`
	Heartbeat Duration `yaml:"heartbeat"` // Raft heartbeat and election timeout; default 1s

	Autopilot Autopilot `yaml:"autopilot,omitempty"`
}

// Autopilot says when a node of the cluster counts as healthy, and whether healthy ones that joined get a vote by themselves.
// The leader's settings count. A node is never removed by itself.
type Autopilot struct {
	Off           bool     `yaml:"off,omitempty"`           // votes are given by `hutong cluster promote` only
	LastContact   Duration `yaml:"lastContact,omitempty"`   // how long a healthy node may not have heard from the leader; default 10s
	MaxTrailing   uint64   `yaml:"maxTrailing,omitempty"`   // entries that a healthy node may lack; default 1000
	Stabilization Duration `yaml:"stabilization,omitempty"` // how long a node must have been healthy to get a vote; default 10s
}

// TLS names the files with which the nodes of the cluster know each other. They are read again when they change.
type TLS struct {
	Certificate string `yaml:"certificate"` // PEM, with the node's id
	Key         string `yaml:"key"`         // encrypted PEM, mode 0600
	CA          string `yaml:"ca"`          // PEM
}

// Disk says how the disk under DataDir is watched.
type Disk struct {
	Limit      Duration `yaml:"limit,omitempty"`      // how long it may hang or fail before the node gives up; default 5s
	ReserveMiB *int     `yaml:"reserveMiB,omitempty"` // room kept for a rescue; default 64, 0 for none; opening the state may take 40
	CacheMiB   int      `yaml:"cacheMiB,omitempty"`   // what was read of the state and is kept in memory; 0: 192, and a 16th of a state above 3 GiB
	AuditShare float64  `yaml:"auditShare,omitempty"` // of one core's time, for verifying what is stored again; default 0.03
}

// Reserve returns the bytes kept for a rescue.
func (d Disk) Reserve() int64 { return int64(*d.ReserveMiB) << 20 }

// A Member is one node of the cluster.
type Member struct {
	ID      string `yaml:"id"`
	Address string `yaml:"address"`          // host:port of the Raft transport
	Joined  bool   `yaml:"joined,omitempty"` // it joined the running cluster, and does not found one
}

// Federation is the node's libp2p side.
type Federation struct {
	Identity string   `yaml:"identity"`        // encrypted PEM file of the node's Ed25519 key
	Exchange Duration `yaml:"exchange"`        // interval of the exchange with random peers; default 10s
	Listen   string   `yaml:"listen"`          // host:port on which other provinces connect
	Allow    []string `yaml:"allow,omitempty"` // address ranges from which peers may connect and where they are dialled; default: all
	// LogShrunk is the share of another province's log that a compaction may drop before that is shown; default 0.5.
	LogShrunk float64 `yaml:"logShrunk,omitempty"`
	// NetworkKey is a file with a key that all nodes of the federation share: who lacks it cannot begin a handshake.
	NetworkKey string `yaml:"networkKey,omitempty"`
}

// Ranges returns the address ranges of Allow; they have been checked.
func (f Federation) Ranges() []netip.Prefix { return ranges(f.Allow) }

func ranges(texts []string) []netip.Prefix {
	var ranges []netip.Prefix
	for _, text := range texts {
		if p, err := netip.ParsePrefix(text); err == nil {
			ranges = append(ranges, p)
		}
	}
	return ranges
}

// API is the node's HTTP side.
type API struct {
	Listen string   `yaml:"listen"` // host:port
	Allow  []string `yaml:"allow"`  // address ranges that may ask; default: loopback only
	Tokens string   `yaml:"tokens"` // file of access tokens (their SM3 only); none: nobody may push events
	Rate   Rate     `yaml:"rate"`
	// StatusLists is the https address at which everybody reaches GET /v1/status-lists of the cluster, without a list's number; none: credentials
	// get no places in such lists. On all nodes alike.
	StatusLists string `yaml:"statusLists,omitempty"`
}

// Rate limits requests by client address. Zero PerSecond switches it off.
type Rate struct {
	PerSecond float64 `yaml:"perSecond"`
	Burst     int     `yaml:"burst"`
}

// Verify says how signatures are verified.
type Verify struct {
	// TablesMiB bounds the tables with which signatures under the keys of the trust lists are verified several times as
	// fast: 4 keys a MiB; default 64, 0 for none, so that the general library verifies all.
	TablesMiB *int `yaml:"tablesMiB,omitempty"`
}

// Tables returns the bytes that tables may take.
func (v Verify) Tables() int64 { return int64(*v.TablesMiB) << 20 }

// Records says how records of use are kept: docs/records.md.
type Records struct {
	Off    bool     `yaml:"off,omitempty"`    // none are kept, made or handed over; on all nodes of a cluster alike
	Keep   Duration `yaml:"keep,omitempty"`   // how long; default 4320h (180 days)
	MaxMiB int      `yaml:"maxMiB,omitempty"` // on the disk, about; default 4096
}

// Bytes returns what they may take on the disk.
func (r Records) Bytes() int64 { return int64(r.MaxMiB) << 20 }

// StatusLists says from where the status lists are fetched that the own trust list names: docs/formats/status-list.md.
type StatusLists struct {
	Allow []string `yaml:"allow,omitempty"` // address ranges beside the public ones, such as those of the province's intranet
	CA    string   `yaml:"ca,omitempty"`    // PEM file of the CAs that vouch for the servers; default: those of the system
}

// Ranges returns the address ranges of Allow; they have been checked.
func (s StatusLists) Ranges() []netip.Prefix { return ranges(s.Allow) }

// Keys names the files of the signing keys that the cluster holds online.
type Keys struct {
	Head     []string `yaml:"head"`              // head keys of the province and of those that it hosts
	Subject  []string `yaml:"subject,omitempty"` // subject keys of the province, the present one and earlier ones
	Operator string   `yaml:"operator"`          // operator status key; none: operator-signed events are refused
	// StatusLists signs the lists of api.statusLists: a key for SM2 or on P-256; none: the operator status key.
	StatusLists    string `yaml:"statusLists,omitempty"`
	PassphraseFile string `yaml:"passphraseFile"` // else the environment's HUTONG_PASSPHRASE
}

// Log says how much is logged.
type Log struct {
	Level string `yaml:"level"` // debug, info, warn or error; default info
}

// A Duration is written as Go does: "300ms", "10s".
type Duration time.Duration

// UnmarshalYAML reads a duration.
func (d *Duration) UnmarshalYAML(text []byte) error {
	var s string
	if err := yaml.Unmarshal(text, &s); err != nil {
		return err
	}
	v, err := time.ParseDuration(s)
	if err != nil {
		return fmt.Errorf("%.20q is not a duration such as 10s", s)
	}
	*d = Duration(v)
	return nil
}

// MarshalYAML writes a duration.
func (d Duration) MarshalYAML() ([]byte, error) {
	return []byte(time.Duration(d).String()), nil
}

// Load reads and checks the file at path. The Config it returns has its defaults filled in and its paths made
// absolute against the file's folder.
func Load(path string) (*Config, error) {
	f, err := os.Open(path)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; `hutong province nodes` writes the configurations of a province's nodes", err)
		}
		return nil, fmt.Errorf("opening the configuration: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, MaxBytes+1))
	if err != nil {
		return nil, fmt.Errorf("reading the configuration: %w", err)
	}
	cfg, err := Parse(data)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	cfg.resolve(dir)
	return cfg, nil
}

// Write replaces the file at path, or makes it, with a configuration that Load takes.
func Write(path string, text []byte) error {
	return atomicfile.Replace(path, text, func(path string) error {
		_, err := Load(path)
		return err
	})
}

// Parse reads and checks a configuration. Paths stay as written.
func Parse(data []byte) (*Config, error) {
	if len(data) > MaxBytes {
		return nil, fmt.Errorf("the file is over %d bytes", MaxBytes)
	}
	dec := yaml.NewDecoder(bytes.NewReader(data), yaml.Strict())
	var cfg Config
	if err := dec.Decode(&cfg); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, errors.New("the file is empty")
		}
		return nil, err
	}
	// A second document after "---" would be ignored in silence.
	if err := dec.Decode(new(Config)); !errors.Is(err, io.EOF) {
		return nil, errors.New("the file holds more than one YAML document")
	}
	cfg.fill()
	if err := cfg.check(); err != nil {
		return nil, err
	}
	return &cfg, nil
}

// Code returns the province's code; it has been checked.
func (c *Config) Code() trust.Province { return trust.Province(c.Province) }

// Pin returns the digest of the national list to start from; it has been checked.
func (c *Config) Pin() trust.Digest {
	d, _ := trust.ParseDigest(c.NationalPin)
	return d
}

// Founded returns the random value that tells the cluster from others; it has been checked. Zero: there is none.
func (c *Config) Founded() trust.Digest {
	d, _ := trust.ParseDigest(c.Cluster.ID)
	return d
}

// Self returns the member that this node is.
func (c *Config) Self() Member {
	for _, m := range c.Cluster.Members {
		if m.ID == c.Node {
			return m
		}
	}
	return Member{}
}

func (c *Config) fill() {
	set := func(d *Duration, v time.Duration) {
		if *d == 0 {
			*d = Duration(v)
		}
	}
	set(&c.Cluster.Heartbeat, time.Second)
	set(&c.Cluster.Autopilot.LastContact, 10*time.Second)
	set(&c.Cluster.Autopilot.Stabilization, 10*time.Second)
	if c.Cluster.Autopilot.MaxTrailing == 0 {
		c.Cluster.Autopilot.MaxTrailing = 1000
	}
	set(&c.Disk.Limit, 5*time.Second)
	if c.Disk.AuditShare == 0 {
		c.Disk.AuditShare = 0.03
	}
	if c.Disk.ReserveMiB == nil {
		c.Disk.ReserveMiB = new(64)
	}
	if c.Verify.TablesMiB == nil {
		c.Verify.TablesMiB = new(64)
	}
	set(&c.Federation.Exchange, 10*time.Second)
	set(&c.Records.Keep, 180*24*time.Hour)
	if c.Records.MaxMiB == 0 {
		c.Records.MaxMiB = 4096
	}
	if c.API.Allow == nil {
		c.API.Allow = []string{"127.0.0.0/8", "::1/128"}
	}
	if c.Log.Level == "" {
		c.Log.Level = "info"
	}
}

func (c *Config) resolve(dir string) {
	abs := func(p *string) {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(dir, *p)
		}
	}
	abs(&c.DataDir)
	abs(&c.Federation.Identity)
	abs(&c.Federation.NetworkKey)
	abs(&c.API.Tokens)
	abs(&c.StatusLists.CA)
	abs(&c.Keys.Operator)
	abs(&c.Keys.StatusLists)
	abs(&c.Keys.PassphraseFile)
	if t := c.Cluster.TLS; t != nil {
		abs(&t.Certificate)
		abs(&t.Key)
		abs(&t.CA)
	}
	for i := range c.Keys.Head {
		abs(&c.Keys.Head[i])
	}
	for i := range c.Keys.Subject {
		abs(&c.Keys.Subject[i])
	}
}
