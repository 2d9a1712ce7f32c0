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

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	keyserver "github.com/hutong-project/hutong/node/tools/holder"
	"github.com/hutong-project/hutong/node/tools/licences"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Files that gm adds to a province's key directory.
const (
	counterPair  = "counter.pem" // may connect, and has no rights
	operatorPair = "operator.pem"
	storePair    = "store.pem"
	storeToken   = "store.token"
	networkKey   = "network.key"
)

// gm switches on all protection by the commercial algorithms (国密).
type gm struct {
	binary     string
	passphrase []byte // of the holders
	holders    []*localnet.Holder
	sockets    string // directory for sockets whose usual path is too long
	staff      int    // last staff number
}

func (g *gm) startHolder(ctx context.Context, dir, roles string) (*localnet.Holder, error) {
	socket, err := g.socketFor(dir)
	if err != nil {
		return nil, err
	}
	h := localnet.NewHolder(g.binary, dir, socket, roles, g.passphrase)
	g.holders = append(g.holders, h)
	return h, h.Start(ctx)
}

// socketFor returns the path of the next holder's socket. It is in dir, unless a long TMPDIR rules that out.
func (g *gm) socketFor(dir string) (socket string, err error) {
	const maxBytes = 103 // on macOS; Linux allows 107
	if socket = filepath.Join(dir, "socket"); len(socket) <= maxBytes {
		return socket, nil
	}
	if g.sockets == "" {
		g.sockets, err = os.MkdirTemp("/tmp", "hutong-sockets-")
	}
	return filepath.Join(g.sockets, fmt.Sprint(len(g.holders))), err
}

// run runs this program without the user's settings and returns its English output. An error includes the output.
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

// addKeys creates the province's keys for TLCP, storage and the audit log, and enrols an operator who signs in by TLCP.
func (g *gm) addKeys(m *member) error {
	ports, err := freeports.Take(len(m.State.Nodes))
	if err != nil {
		return err
	}
	for i, port := range ports {
		m.State.Nodes[i].Console = port
	}
	_, wiresErr := m.Cluster.TLCP().Enable(province.Wires(), nil, m.own.guard, time.Now())
	_, storageErr := m.AddStorageKey(m.own.guard)
	_, auditErr := m.AddAuditKey(m.own.guard)
	// A handshake shows the certificates in clear, so they name posts.
	if err := errors.Join(wiresErr, storageErr, auditErr, m.issuePair(counterPair, "counter"), m.issuePair(operatorPair, "operator")); err != nil {
		return err
	}
	certificate, err := login.ReadCertificate(m.path(operatorPair))
	if err != nil {
		return err
	}
	return access.Enrol(m.TokensFile(), access.Principal{Name: g.nextStaffNumber(), Role: access.RoleOperator}, certificate)
}

func (m *member) issuePair(file, name string, hosts ...string) error {
	_, err := m.Cluster.TLCP().Issue(province.Pair{File: m.path(file), Name: name, Hosts: hosts, Guard: m.users.guard}, m.own.guard, time.Now())
	return err
}

// operatorEnv returns the environment of an operator's commands for n.
func (m *member) operatorEnv(n *localnet.Node) []string {
	return append([]string{
		nodeclient.CAVariable + "=" + m.path(province.TLCPCAFile),
		nodeclient.CertificateVariable + "=" + m.path(operatorPair),
		signedfile.PinVariable + "=" + n.Pin,
	}, m.users.env...)
}

// receive stores a secret that is in clear under the province's key holder.
func (m *member) receive(source, name string) error {
	secret, err := keyfile.Read(source)
	if err != nil {
		return err
	}
	return keyfile.SaveSecret(m.path(name), secret, m.own.guard)
}

// protect completes and signs the configurations of all nodes and of the store.
func (g *gm) protect(ctx context.Context, w *world) error {
	shared := filepath.Join(filepath.Dir(w.members[0].Dir()), networkKey)
	if err := keyfile.NewFederationKey(shared); err != nil {
		return err
	}
	for _, m := range w.members {
		if err := errors.Join(m.receive(shared, networkKey), g.protectNodes(ctx, m)); err != nil {
			return err
		}
	}
	return errors.Join(os.Remove(shared), g.protectStore(ctx, &w.visit))
}

func (g *gm) protectNodes(ctx context.Context, m *member) error {
	counter, err := tlcpcert.Open(tlcpcert.Config{
		Paths:   tlcpcert.Beside(m.path(counterPair), m.path(province.TLCPCAFile)),
		LoadKey: func(path string) (*sm2sig.PrivateKey, error) { return keyfile.LoadSM2(path, m.users.guard) },
	})
	if err != nil {
		return err
	}
	for _, n := range m.cluster.Nodes {
		n.TLCP = counter.ClientConfig()
		if err := g.protectNode(ctx, m, n); err != nil {
			return err
		}
	}
	if err := m.Signatures().Enable(m.own.guard); err != nil {
		return err
	}
	pins, err := m.Signatures().Pins()
	for i, pin := range pins {
		m.cluster.Nodes[i].Pin = pin.String()
	}
	return err
}

// protectNode gives n a key holder of its own, which cannot open the province's offline keys.
func (g *gm) protectNode(ctx context.Context, m *member, n *localnet.Node) error {
	dir := filepath.Join(filepath.Dir(m.own.dir), n.Name)
	if err := keyserver.Clone(m.own.dir, dir); err != nil {
		return err
	}
	h, err := g.startHolder(ctx, dir, "node")
	if err != nil {
		return err
	}
	ports, err := freeports.Take(1)
	if err != nil {
		return err
	}
	c := &n.Config
	n.Env, c.Keys.Holder = nil, h.Socket
	c.Federation.NetworkKey = networkKey
	c.API.Monitor = fmt.Sprint("127.0.0.1:", ports[0])
	c.API.RequireClientCertificate, c.API.Console.RequireClientCertificate, c.API.MachineTokensOnly = true, true, true
	for i := range c.Stores {
		s := &c.Stores[i]
		s.Address, s.TokenFile, s.TLCP = strings.Replace(s.Address, "http:", "https:", 1), storeToken, new(*c.API.TLCP)
	}
	return n.Configure()
}

func (g *gm) protectStore(ctx context.Context, v *visit) error {
	m := v.home
	tokens := []keydir.Move{
		{File: filepath.Join(v.storeDir, licences.NodeTokenFile), Role: keyholder.RoleSecret},
		{File: filepath.Join(v.storeDir, licences.AdminTokenFile), Role: keyholder.RoleSecret},
	}
	if err := errors.Join(m.receive(tokens[0].File, storeToken), keydir.Import(tokens, m.users.guard), m.issuePair(storePair, "store", "127.0.0.1")); err != nil {
		return err
	}
	v.store.Args = append(v.store.Args, "--tlcp-server-cert", m.path(storePair), "--tlcp-client-ca", m.path(province.TLCPCAFile))
	out, err := g.run(ctx, m.own.env, append(slices.Clone(v.store.Args), "--sign-with", m.path("keys/config.pem"))...)
	_, v.store.Pin, _ = strings.Cut(strings.TrimSpace(out), signedfile.PinVariable+"=")
	return err
}
