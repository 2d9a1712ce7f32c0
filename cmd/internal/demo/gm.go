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

// Files that gm adds to a province's key directory.
const (
	counterPair  = "counter.pem" // may connect, and has no rights
	operatorPair = "operator.pem"
	storePair    = "store.pem"
)

// gm switches on all protection by the commercial algorithms (国密).
type gm struct {
	binary     string
	passphrase []byte // of the key servers
	keyServers []*localnet.KeyServer
	sockets    string // directory for sockets whose usual path is too long
	staff      int    // last staff number
}

func (g *gm) startKeyServer(ctx context.Context, dir, roles string) (*localnet.KeyServer, error) {
	socket, err := g.socketFor(dir)
	if err != nil {
		return nil, err
	}

	h := localnet.NewKeyServer(g.binary, dir, socket, roles, g.passphrase)
	g.keyServers = append(g.keyServers, h)
	return h, h.Start(ctx)
}

// socketFor returns the path of the next key server's socket. It is in dir, unless a long TMPDIR
// rules that out.
func (g *gm) socketFor(dir string) (socket string, err error) {
	const maxBytes = 103 // on macOS; Linux allows 107
	if socket = filepath.Join(dir, "socket"); len(socket) <= maxBytes {
		return socket, nil
	}

	if g.sockets == "" {
		g.sockets, err = os.MkdirTemp("/tmp", "hutong-sockets-")
	}

	return filepath.Join(g.sockets, fmt.Sprint(len(g.keyServers))), err
}

// run runs this program without the user's settings and returns its English output. An error
// includes the output.
func (g *gm) run(ctx context.Context, env []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, localnet.Timeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, g.binary, args...)
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "HUTONG_") })
	cmd.Env = slices.Concat(inherited, env, []string{"HUTONG_LANG=en"})
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("hutong %s: %w: %s", args[0], err, out)
	}

	return string(out), err
}

// addKeys switches TLCP and signed configurations on. An operator who signs in by TLCP replaces the
// operator's token.
func (g *gm) addKeys(m *member) error {
	_, tokenErr := access.Remove(m.TokensFile(), "operator")
	err := errors.Join(
		tokenErr,
		os.Remove(m.path(profile.File)),
		m.SetTLCP(province.Connections(), nil, m.own.protector, time.Now()),
		m.SetSignedConfiguration(true),
	)
	// A handshake shows the certificates in clear, so they name posts.
	if err := errors.Join(err, m.issuePair(counterPair, "counter"), m.issuePair(operatorPair, "operator")); err != nil {
		return err
	}

	certificate, err := login.ReadCertificate(m.path(operatorPair))
	if err != nil {
		return err
	}

	return access.Enrol(m.TokensFile(), access.Principal{
		Name: g.nextStaffNumber(),
		Role: access.RoleOperator,
	}, certificate)
}

func (m *member) issuePair(file, name string, hosts ...string) error {
	_, err := m.TLCP().IssuePair(
		province.CertPairSpec{File: m.path(file), Name: name, Hosts: hosts, Protector: m.users.protector},
		m.own.protector,
		time.Now(),
	)
	return err
}

// operatorEnv returns the environment of an operator's commands for n.
func (m *member) operatorEnv(n *localnet.Node) []string {
	return append([]string{
		nodeclient.CAVariable + "=" + m.path(province.TLCPCAFile),
		nodeclient.CertificateVariable + "=" + m.path(operatorPair),
		signedfile.PinVariable + "=" + n.ConfigPin,
	}, m.users.env...)
}

// receive copies a secret that is in clear into the key directory, under its key server if it has one.
func (m *member) receive(source, name string) error {
	secret, err := keyfile.Read(source)
	if err != nil {
		return err
	}

	return keyfile.SaveSecret(m.path(name), secret, m.own.protector)
}

// protect adds to the shared settings of m, and to its nodes' own settings.
func (g *gm) protect(ctx context.Context, m *member, shared *config.Config, own founding.Section) error {
	if err := g.addKeys(m); err != nil {
		return err
	}

	counter, err := tlcpcert.Open(tlcpcert.Config{
		Paths:   tlcpcert.PathsFor(m.path(counterPair), m.path(province.TLCPCAFile)),
		LoadKey: func(path string) (*sm2sig.PrivateKey, error) { return keyfile.LoadSM2(path, m.users.protector) },
	})
	if err != nil {
		return err
	}

	shared.API.MachineTokensOnly = true
	for i := range shared.Stores {
		s := &shared.Stores[i]
		s.Address = strings.Replace(s.Address, "http:", "https:", 1)
		s.UseTLCP = true
	}

	for i, n := range m.cluster.Nodes {
		id := m.Nodes[i].ID
		n.TLCP = counter.ClientConfig()
		n.Env = nil
		if own[id], err = g.protectNode(ctx, m, id); err != nil {
			return err
		}
	}

	return nil
}

// protectNode gives a node a key server of its own, which cannot open the province's offline keys.
// It returns the node's settings.
func (g *gm) protectNode(ctx context.Context, m *member, id string) (founding.Section, error) {
	dir := filepath.Join(filepath.Dir(m.own.dir), id)
	if err := keyserver.Clone(m.own.dir, dir); err != nil {
		return nil, err
	}

	h, err := g.startKeyServer(ctx, dir, "node")
	if err != nil {
		return nil, err
	}

	ports, err := freeports.Allocate(1)
	if err != nil {
		return nil, err
	}

	return founding.Section{
		"keys": founding.Section{"server": h.Socket},
		"api":  founding.Section{"monitor": fmt.Sprint("127.0.0.1:", ports[0])},
		"tlcp": founding.Section{"requireClientCertificate": []string{"api", "console"}},
	}, nil
}

func (g *gm) protectStore(ctx context.Context, v *visit) error {
	m := v.home
	tokens := []keydir.ImportItem{
		{File: filepath.Join(v.storeDir, licencestore.NodeTokenFile), Role: keyclient.RoleSecret},
		{File: filepath.Join(v.storeDir, licencestore.AdminTokenFile), Role: keyclient.RoleSecret},
	}
	err := errors.Join(keydir.Import(tokens, m.users.protector), m.issuePair(storePair, "store", "127.0.0.1"))
	if err != nil {
		return err
	}

	v.store.Args = append(
		v.store.Args, "--tlcp-server-cert", m.path(storePair), "--tlcp-client-ca", m.path(province.TLCPCAFile),
	)
	out, err := g.run(ctx, m.own.env, append(slices.Clone(v.store.Args), "--sign-with", m.path("keys/config.pem"))...)
	_, v.store.ConfigPin, _ = strings.Cut(strings.TrimSpace(out), signedfile.PinVariable+"=")
	return err
}
