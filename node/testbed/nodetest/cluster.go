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
	protector := keyfile.WithPassphrase(Passphrase)
	if testing.Testing() {
		protector.Rounds = 1
	}

	return protector
}()

// addCluster admits a province and writes the files of its nodes, except for the configurations.
func (f *Federation) addCluster(plan Plan, clusterPlan ClusterPlan) error {
	cluster := &localnet.Cluster{
		Province: clusterPlan.Province,
		Dir:      filepath.Join(plan.Dir, string(clusterPlan.Province)),
	}
	f.Clusters = append(f.Clusters, cluster)
	province := f.Admit(clusterPlan.Province)
	if clusterPlan.Types != nil {
		province.Entry.Types = clusterPlan.Types
	}

	f.hasLiveCodes[province.Code] = clusterPlan.LiveCodes
	if clusterPlan.LiveCodes {
		province.Entry.CodeStarts = []pattern.Grant{
			{Kind: pattern.Live},
			{Start: CodePatterns(province.Code)[0].Start, Kind: pattern.Live},
		}
	}

	if plan.Roots == nil {
		province.CA = f.Root.NewSubordinate("测试省级认证中心 " + string(province.Code))
		province.NewAnchors = append(province.NewAnchors, trusttest.BareAnchor("ca", province.CA.Certificate.Raw))
	}

	for _, g := range clusterPlan.Authorities {
		province.AddAuthority(g)
	}

	if clusterPlan.StoreDialect != "" {
		f.Stores[province.Code] = newStore(province)
	}

	settings, err := localnet.NewSettings(cluster.Dir)
	if err != nil {
		return err
	}

	sharedConfig, err := writeSecrets(cluster.Dir, settings.DraftFile, province)
	if err != nil {
		return err
	}

	log := cmp.Or(plan.Logger, slog.New(slog.DiscardHandler))
	if s := f.Stores[province.Code]; s != nil {
		if err := s.start(f.externalNetwork(), cluster.Dir, clusterPlan.StoreDialect, &sharedConfig, log); err != nil {
			return err
		}

		if clusterPlan.LiveCodes {
			sharedConfig.Stores = append(
				sharedConfig.Stores,
				ResolvingStoreConfig(filepath.Join(cluster.Dir, "licences"), s.URL),
			)
		}
	}

	if clusterPlan.HasSubjectKey {
		sharedConfig.Keys.SubjectFiles = []string{filepath.Join(cluster.Dir, "subject.pem")}
		f.SubjectKeys[province.Code], err = keyfile.CreateSubjectKey(sharedConfig.Keys.SubjectFiles[0], Protector)
		if err != nil {
			return err
		}
	}

	if plan.EnableQueries {
		requester := Requester{Code: trusttest.AuthorityCode(province.Code, 9000)}
		requester.Token, err = access.AddRequesterToken(settings.DraftFile, "test-requester", requester.Code)
		if err != nil {
			return err
		}

		f.Requesters[province.Code] = requester
		sharedConfig.API.Sharing = &config.Sharing{}
		sharedConfig.Keys.EncryptionFiles = []string{filepath.Join(cluster.Dir, "encryption.pem")}
		err := keyfile.SaveSM2(
			sharedConfig.Keys.EncryptionFiles[0],
			keyclient.RoleEncryption,
			province.EncryptionKey(),
			Protector,
		)
		if err != nil {
			return err
		}
	}

	ips := clusterPlan.IPs
	if ips == nil {
		ips = slices.Repeat([]string{"127.0.0.1"}, max(clusterPlan.NodeCount, 1))
	}

	if province.Entry.Peers, err = addNodes(cluster, sharedConfig, ips, f.AllocatePorts); err != nil {
		return err
	}

	for _, n := range cluster.Nodes {
		n.Binary = plan.Binary
		n.Logger = log
		n.Settings = settings
		f.assignHost(n)
		if clusterPlan.Configure != nil {
			clusterPlan.Configure(&n.Config)
		}
	}

	if clusterPlan.TLCP {
		return writeTLCPPairs(cluster, NewNodeCA(f.World, province))
	}

	if clusterPlan.TLS {
		return writeTLSCertificates(cluster)
	}

	return nil
}

// writeSecrets writes a cluster's passphrase, tokens and online keys, and returns the configuration
// that its nodes share.
func writeSecrets(dir, tokensFile string, province *trusttest.Province) (config.Config, error) {
	cfg := config.Config{
		Province: string(province.Code),
		DataDir:  "data",
		Cluster:  config.Cluster{Bootstrap: true, RaftHeartbeat: config.Duration(DefaultRaftHeartbeat)},
		// Many nodes share one disk, so a slow sync must not terminate the process.
		Disk: config.Disk{ReserveMiB: new(1), FailureTimeout: config.Duration(2 * time.Minute)},
		Federation: config.Federation{
			IdentityFile:     "peer.pem",
			ExchangeInterval: config.Duration(DefaultExchangeInterval),
		},
		API: config.API{Allow: []string{"127.0.0.0/8"}},
		Keys: config.Keys{
			HeadFiles:      []string{filepath.Join(dir, "head-"+string(province.Code)+".pem")},
			OperatorFile:   filepath.Join(dir, "operator.pem"),
			SecretFile:     filepath.Join(dir, "secret.pem"),
			PassphraseFile: filepath.Join(dir, "passphrase"),
		},
		Log: config.Log{Level: "info"},
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return cfg, err
	}

	err := keyfile.WriteNew(cfg.Keys.PassphraseFile, []byte(Passphrase+"\n"))
	if err != nil {
		return cfg, err
	}

	for _, a := range province.Authorities {
		if a.Token, err = access.AddToken(tokensFile, a.ID, a.Code); err != nil {
			return cfg, err
		}
	}

	keys := map[string]*sm2sig.PrivateKey{
		cfg.Keys.HeadFiles[0]: province.HeadKey(),
		cfg.Keys.OperatorFile: province.OperatorKey(),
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
	cluster *localnet.Cluster,
	cfg config.Config,
	ips []string,
	allocatePorts func(int) ([]int, error),
) (peers []national.Peer, err error) {
	ports, err := allocatePorts(3 * len(ips))
	if err != nil {
		return nil, err
	}

	cfg.Cluster.Members = make([]config.Member, len(ips)) // shared by all nodes
	for i, ip := range ips {
		raftPort := ports[3*i]
		p2pPort := ports[3*i+1]
		apiPort := ports[3*i+2]
		cfg.Node = fmt.Sprintf("node-%d", i+1)
		cfg.Cluster.Members[i] = config.Member{ID: cfg.Node, Address: fmt.Sprint(ip, ":", raftPort)}
		cfg.Federation.Listen = fmt.Sprint(ip, ":", p2pPort)
		cfg.API.Listen = fmt.Sprint("127.0.0.1:", apiPort)
		dir := filepath.Join(cluster.Dir, cfg.Node)
		if err := os.Mkdir(dir, 0o700); err != nil {
			return nil, err
		}

		id, err := keyfile.CreatePeerKey(filepath.Join(dir, cfg.Federation.IdentityFile), cfg.Node, Protector)
		if err != nil {
			return nil, err
		}

		peers = append(
			peers,
			national.Peer{ID: id.String(), Addrs: []string{fmt.Sprintf("/ip4/%s/tcp/%d", ip, p2pPort)}},
		)
		cluster.Nodes = append(cluster.Nodes, &Node{
			Name:       cfg.Province + "/" + cfg.Node,
			ConfigFile: filepath.Join(dir, "node.yaml"),
			Config:     cfg,
		})
	}

	return peers, nil
}

// writeTLSCertificates gives the cluster an ID, a CA and a certificate for each node.
func writeTLSCertificates(c *localnet.Cluster) error {
	now := time.Now()
	ca := trusttest.Must(clustertls.NewClusterCA(c.Province, now))
	return localnet.Parallel(c.Nodes, func(n *Node) error {
		key := trusttest.Must(clustertls.NewKey())
		certificate := trusttest.Must(ca.IssueNodeCertificate(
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
			keyfile.WriteNew(files.CertificateFile, certificate),
			keyfile.WriteNew(files.CAFile, ca.PEM()),
			keyfile.SaveECDSA(files.KeyFile, keyclient.RoleSecret, key, Protector),
		)
	})
}
