package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/tools/keyserver"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// The TLCP certificate pairs that gmSetup adds to a province's key directory.
const (
	counterPairFile  = "counter.pem" // may connect, but has no rights
	operatorPairFile = "operator.pem"
	storePairFile    = "store.pem"
)

// A gmSetup enables every protection that uses the commercial cryptographic algorithms (国密).
type gmSetup struct {
	binary          string
	passphrase      []byte // protects the key servers
	keyServers      []*localnet.KeyServer
	socketDir       string // directory for sockets whose usual path is too long
	lastStaffNumber int
}

func (g *gmSetup) startKeyServer(ctx context.Context, dir, roles string) (*localnet.KeyServer, error) {
	socket, err := g.socketFor(dir)
	if err != nil {
		return nil, err
	}

	server := localnet.NewKeyServer(g.binary, dir, socket, roles, g.passphrase)
	g.keyServers = append(g.keyServers, server)
	return server, server.Start(ctx)
}

// socketFor returns the path of the next key server's socket. The socket is in dir, unless a long
// TMPDIR rules that out.
func (g *gmSetup) socketFor(dir string) (socket string, err error) {
	const maxPathBytes = 103 // on macOS; Linux allows 107
	if socket = filepath.Join(dir, "socket"); len(socket) <= maxPathBytes {
		return socket, nil
	}

	if g.socketDir == "" {
		g.socketDir, err = os.MkdirTemp("/tmp", "hutong-sockets-")
	}

	return filepath.Join(g.socketDir, fmt.Sprint(len(g.keyServers))), err
}

// runCommand runs this program without the user's settings and returns its English output. An error
// includes the output.
func (g *gmSetup) runCommand(ctx context.Context, env []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, localnet.Timeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, g.binary, args...)
	inheritedEnv := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "HUTONG_") })
	cmd.Env = slices.Concat(inheritedEnv, env, []string{"HUTONG_LANG=en"})
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("hutong %s: %w: %s", args[0], err, out)
	}

	return string(out), err
}

// enableTLCPAndSignedConfig enables TLCP and signed configurations. It replaces the operator's
// token with a TLCP certificate.
func (g *gmSetup) enableTLCPAndSignedConfig(m *member) error {
	if _, err := access.RemovePrincipals(m.AccessFilePath(), "operator"); err != nil {
		return err
	}

	if err := os.Remove(m.keyDirPath(profile.FileName)); err != nil {
		return err
	}

	if err := m.SetTLCP(province.ConnectionKinds(), nil, m.provinceKeys.protector, time.Now()); err != nil {
		return err
	}

	if err := m.SetSignedConfiguration(true); err != nil {
		return err
	}

	// A handshake sends the certificates in the clear, so they name posts rather than people.
	err := errors.Join(m.issueTLCPPair(counterPairFile, "counter"), m.issueTLCPPair(operatorPairFile, "operator"))
	if err != nil {
		return err
	}

	certificate, err := login.ReadCertificate(m.keyDirPath(operatorPairFile))
	if err != nil {
		return err
	}

	return access.EnrolCertificate(m.AccessFilePath(), access.Principal{
		Name: g.nextStaffNumber(),
		Role: access.RoleOperator,
	}, certificate)
}

func (m *member) issueTLCPPair(file, name string, hosts ...string) error {
	_, err := m.TLCP().IssuePair(
		province.CertPairSpec{File: m.keyDirPath(file), Name: name, Hosts: hosts, Protector: m.userKeys.protector},
		m.provinceKeys.protector,
		time.Now(),
	)
	return err
}

// operatorEnv returns the environment of an operator's commands for n.
func (m *member) operatorEnv(n *localnet.Node) []string {
	return append([]string{
		nodeclient.CAEnvVar + "=" + m.keyDirPath(province.TLCPCAFile),
		nodeclient.CertificateEnvVar + "=" + m.keyDirPath(operatorPairFile),
		signedfile.PinEnvVar + "=" + n.ConfigPin,
	}, m.userKeys.env...)
}

// importSecret copies a plaintext secret into the key directory, where the key server, if there is
// one, protects it.
func (m *member) importSecret(sourceFile, name string) error {
	secret, err := keyfile.Read(sourceFile)
	if err != nil {
		return err
	}

	return keyfile.SaveSecret(m.keyDirPath(name), secret, m.provinceKeys.protector)
}

// protectProvince enables the protections in the shared settings of m and in the settings of each
// of its nodes.
func (g *gmSetup) protectProvince(
	ctx context.Context,
	m *member,
	sharedConfig *config.Config,
	nodeSettings founding.YAMLSection,
) error {
	if err := g.enableTLCPAndSignedConfig(m); err != nil {
		return err
	}

	counterCerts, err := tlcpcert.Open(tlcpcert.Config{
		Paths:   tlcpcert.PathsFor(m.keyDirPath(counterPairFile), m.keyDirPath(province.TLCPCAFile)),
		LoadKey: func(path string) (*sm2sig.PrivateKey, error) { return keyfile.LoadSM2(path, m.userKeys.protector) },
	})
	if err != nil {
		return err
	}

	sharedConfig.API.MachineTokensOnly = true
	for i := range sharedConfig.Stores {
		s := &sharedConfig.Stores[i]
		s.Address = strings.Replace(s.Address, "http:", "https:", 1)
		s.UseTLCP = true
	}

	for i, n := range m.cluster.Nodes {
		id := m.Nodes[i].ID
		n.TLCP = counterCerts.ClientConfig()
		n.Env = nil
		if nodeSettings[id], err = g.protectNode(ctx, m, id); err != nil {
			return err
		}
	}

	return nil
}

// protectNode gives a node a key server of its own, which cannot open the province's offline keys.
// It returns the node's settings.
func (g *gmSetup) protectNode(ctx context.Context, m *member, id string) (founding.YAMLSection, error) {
	dir := filepath.Join(filepath.Dir(m.provinceKeys.keyServerDir), id)
	if err := keyserver.Clone(m.provinceKeys.keyServerDir, dir); err != nil {
		return nil, err
	}

	server, err := g.startKeyServer(ctx, dir, "node")
	if err != nil {
		return nil, err
	}

	ports, err := freeports.Allocate(1)
	if err != nil {
		return nil, err
	}

	return founding.YAMLSection{
		"keys": founding.YAMLSection{"server": server.Socket},
		"api":  founding.YAMLSection{"monitor": fmt.Sprint("127.0.0.1:", ports[0])},
		"tlcp": founding.YAMLSection{"requireClientCertificate": []string{"api", "console"}},
	}, nil
}

func (g *gmSetup) protectStore(ctx context.Context, scenario *counterScenario) error {
	home := scenario.homeProvince
	tokenFiles := []keydir.ImportItem{
		{File: filepath.Join(scenario.storeDir, licencestore.NodeTokenFile), Role: keyclient.RoleSecret},
		{File: filepath.Join(scenario.storeDir, licencestore.AdminTokenFile), Role: keyclient.RoleSecret},
	}
	err := errors.Join(
		keydir.Import(tokenFiles, home.userKeys.protector),
		home.issueTLCPPair(storePairFile, "store", "127.0.0.1"),
	)
	if err != nil {
		return err
	}

	scenario.storeProcess.Args = append(scenario.storeProcess.Args, "--tlcp-server-cert",
		home.keyDirPath(storePairFile), "--tlcp-client-ca", home.keyDirPath(province.TLCPCAFile))
	out, err := g.runCommand(
		ctx,
		home.provinceKeys.env,
		append(slices.Clone(scenario.storeProcess.Args), "--sign-with", home.keyDirPath("keys/config.pem"))...)
	_, scenario.storeProcess.ConfigPin, _ = strings.Cut(strings.TrimSpace(out), signedfile.PinEnvVar+"=")
	return err
}
