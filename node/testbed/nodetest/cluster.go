package nodetest

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Passphrase encrypts all key files.
const Passphrase = "nodetest"

// Protector opens all key files. Tests derive their keys in one round. Benchmarks keep the real
// cost, which is part of a node's start.
var Protector = func() keyfile.Protector {
	g := keyfile.WithPassphrase(Passphrase)
	if testing.Testing() {
		g.Rounds = 1
	}

	return g
}()

// addCluster admits a province and writes the files of its nodes, except for the configurations.
func (f *Federation) addCluster(plan Plan, cp ClusterPlan) error {
	c := &localnet.Cluster{Province: cp.Province, Dir: filepath.Join(plan.Dir, string(cp.Province))}
	f.Clusters = append(f.Clusters, c)
	p := f.Admit(cp.Province)
	if cp.Types != nil {
		p.Entry.Types = cp.Types
	}

	f.withCodes[p.Code] = cp.Codes
	if cp.Codes {
		p.Entry.CodeStarts = []pattern.Grant{
			{Kind: pattern.Live},
			{Start: Patterns(p.Code)[0].Start, Kind: pattern.Live},
		}
	}

	if plan.Roots == nil {
		p.CA = f.Root.NewSubordinate("测试省级认证中心 " + string(p.Code))
		p.NewAnchors = append(p.NewAnchors, trusttest.BareAnchor("ca", p.CA.Certificate.Raw))
	}

	for _, g := range cp.Authorities {
		p.AddAuthority(g)
	}

	if cp.Store != "" {
		f.Stores[p.Code] = newStore(p)
	}

	settings, err := localnet.NewSettings(c.Dir)
	if err != nil {
		return err
	}

	shared, err := writeSecrets(c.Dir, settings.DraftFile, p)
	if err != nil {
		return err
	}

	log := cmp.Or(plan.Logger, slog.New(slog.DiscardHandler))
	if s := f.Stores[p.Code]; s != nil {
		if err := s.start(f.outside(), c.Dir, cp.Store, &shared, log); err != nil {
			return err
		}

		if cp.Codes {
			shared.Stores = append(shared.Stores, ResolvingStore(filepath.Join(c.Dir, "licences"), s.URL))
		}
	}

	if cp.SubjectKey {
		shared.Keys.SubjectFiles = []string{filepath.Join(c.Dir, "subject.pem")}
		if f.SubjectKeys[p.Code], err = keyfile.NewSubjectKey(shared.Keys.SubjectFiles[0], Protector); err != nil {
			return err
		}
	}

	if plan.Queries {
		requester := Requester{Code: trusttest.AuthorityCode(p.Code, 9000)}
		requester.Token, err = access.AddRequesterToken(settings.DraftFile, "test-requester", requester.Code)
		if err != nil {
			return err
		}

		f.Requesters[p.Code] = requester
		shared.API.Sharing = &config.Sharing{}
		shared.Keys.EncryptionFiles = []string{filepath.Join(c.Dir, "encryption.pem")}
		err := keyfile.SaveSM2(shared.Keys.EncryptionFiles[0], keyclient.RoleEncryption, p.EncryptionKey(), Protector)
		if err != nil {
			return err
		}
	}

	ips := cp.IPs
	if ips == nil {
		ips = slices.Repeat([]string{"127.0.0.1"}, max(cp.Nodes, 1))
	}

	if p.Entry.Peers, err = addNodes(c, shared, ips, f.Ports); err != nil {
		return err
	}

	for _, n := range c.Nodes {
		n.Binary = plan.Binary
		n.Logger = log
		n.Settings = settings
		f.place(n)
		if cp.Configure != nil {
			cp.Configure(&n.Config)
		}
	}

	if cp.TLCP {
		return writePairs(c, NodeAuthority(f.World, p))
	}

	if cp.TLS {
		return writeCertificates(c)
	}

	return nil
}

// writeSecrets writes a cluster's passphrase, tokens and online keys, and returns the configuration
// that its nodes share.
func writeSecrets(dir, tokens string, own *trusttest.Province) (config.Config, error) {
	cfg := config.Config{
		Province: string(own.Code),
		DataDir:  "data",
		Cluster:  config.Cluster{Bootstrap: true, RaftHeartbeat: config.Duration(DefaultRaftHeartbeat)},
		// Many nodes share one disk, so a slow sync must not terminate the process.
		Disk:       config.Disk{ReserveMiB: new(1), FailureTimeout: config.Duration(2 * time.Minute)},
		Federation: config.Federation{IdentityFile: "peer.pem", ExchangeInterval: config.Duration(DefaultExchange)},
		API:        config.API{Allow: []string{"127.0.0.0/8"}},
		Keys: config.Keys{
			HeadFiles:      []string{filepath.Join(dir, "head-"+string(own.Code)+".pem")},
			OperatorFile:   filepath.Join(dir, "operator.pem"),
			SecretFile:     filepath.Join(dir, "secret.pem"),
			PassphraseFile: filepath.Join(dir, "passphrase"),
		},
		Log: config.Log{Level: "info"},
	}
	err := errors.Join(os.MkdirAll(dir, 0o700), keyfile.Write(cfg.Keys.PassphraseFile, []byte(Passphrase+"\n")))
	if err != nil {
		return cfg, err
	}

	for _, a := range own.Authorities {
		if a.Token, err = access.AddToken(tokens, a.ID, a.Code); err != nil {
			return cfg, err
		}
	}

	keys := map[string]*sm2sig.PrivateKey{
		cfg.Keys.HeadFiles[0]: own.HeadKey(),
		cfg.Keys.OperatorFile: own.OperatorKey(),
		cfg.Keys.SecretFile:   trusttest.NewKey(),
	}
	roles := map[string]keyclient.Role{
		cfg.Keys.HeadFiles[0]: keyclient.RoleHead,
		cfg.Keys.OperatorFile: keyclient.RoleOperator,
		cfg.Keys.SecretFile:   keyclient.RoleClusterSecret,
	}

	// Key derivation is slow, so use all cores.
	return cfg, localnet.Parallel(slices.Collect(maps.Keys(keys)), func(file string) error {
		return keyfile.SaveSM2(file, roles[file], keys[file], Protector)
	})
}

// addNodes adds a node on free ports of each IP address, and returns the peers for the national list.
func addNodes(
	c *localnet.Cluster,
	cfg config.Config,
	ips []string,
	take func(int) ([]int, error),
) (peers []national.Peer, err error) {
	ports, err := take(3 * len(ips))
	if err != nil {
		return nil, err
	}

	cfg.Cluster.Members = make([]config.Member, len(ips)) // shared by all nodes
	for i, ip := range ips {
		raft := ports[3*i]
		p2p := ports[3*i+1]
		api := ports[3*i+2]
		cfg.Node = fmt.Sprintf("node-%d", i+1)
		cfg.Cluster.Members[i] = config.Member{ID: cfg.Node, Address: fmt.Sprint(ip, ":", raft)}
		cfg.Federation.Listen = fmt.Sprint(ip, ":", p2p)
		cfg.API.Listen = fmt.Sprint("127.0.0.1:", api)
		dir := filepath.Join(c.Dir, cfg.Node)
		if err := os.Mkdir(dir, 0o700); err != nil {
			return nil, err
		}

		id, err := keyfile.NewIdentity(filepath.Join(dir, cfg.Federation.IdentityFile), cfg.Node, Protector)
		if err != nil {
			return nil, err
		}

		peers = append(peers, national.Peer{ID: id.String(), Addrs: []string{fmt.Sprintf("/ip4/%s/tcp/%d", ip, p2p)}})
		c.Nodes = append(c.Nodes, &Node{
			Name:       cfg.Province + "/" + cfg.Node,
			ConfigFile: filepath.Join(dir, "node.yaml"),
			Config:     cfg,
		})
	}

	return peers, nil
}

// writeCertificates gives the cluster an ID, a CA and a certificate for each node.
func writeCertificates(c *localnet.Cluster) error {
	now := time.Now()
	ca := trusttest.Must(clustertls.NewAuthority(c.Province, now))
	return localnet.Parallel(c.Nodes, func(n *Node) error {
		key := trusttest.Must(clustertls.NewKey())
		certificate := trusttest.Must(ca.Issue(
			c.Province,
			n.Config.Node,
			&key.PublicKey,
			now,
			now.AddDate(0, 0, clustertls.DefaultValidityDays),
		))
		prefix := filepath.Join(filepath.Dir(n.ConfigFile), "cluster")
		files := &config.TLS{CertificateFile: prefix + ".pem", KeyFile: prefix + "-key.pem", CAFile: prefix + "-ca.pem"}
		n.Config.Cluster.TLS = files
		n.Config.Cluster.ID = sm3.Sum(ca.PEM()).String()
		return errors.Join(
			keyfile.Write(files.CertificateFile, certificate),
			keyfile.Write(files.CAFile, ca.PEM()),
			keyfile.SaveECDSA(files.KeyFile, keyclient.RoleSecret, key, Protector),
		)
	})
}
