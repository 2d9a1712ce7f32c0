package feature

import (
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Host is what a node or a mirror offers to every feature. The first steps in the feature list
// fill it in. It is complete once the audit log is open, and does not change afterwards.
type Host struct {
	Config  *config.Config    // includes the shared settings as of startup; Settings.Config reflects later changes
	Clock   func() time.Time  // never nil
	Network transport.Network // nil means the machine's network
	Log     *slog.Logger
	Metrics *prometheus.Registry

	Protector keyfile.Protector
	Keys      Keys
	Settings  *livesettings.Store
	Tokens    *access.Tokens
	// TLCPPairs holds the TLCP files of the HTTP listeners and clients, by setting name.
	TLCPPairs map[string]*tlcpcert.Reloader
	// AuditLog is nil if there is no audit key.
	AuditLog *auditlog.Log

	// RegistryReader gives read access to the registry. A feature that needs nothing else can also
	// run in a mirror.
	RegistryReader    *state.ViewSource
	Registry          *consensus.Registry // nil in a mirror, where the next two fields are unusable
	PublishedRegistry PublishedRegistry
	Members           Members
}

// SetRegistry sets the four fields that give access to the registry of a node.
func (h *Host) SetRegistry(r *consensus.Registry) {
	h.RegistryReader = r.ViewSource
	h.Registry = r
	h.PublishedRegistry = PublishedRegistry{r}
	h.Members = Members{r}
}

// Now returns the current time according to Clock.
func (h *Host) Now() trust.Time { return trust.TimeOf(h.Clock()) }

// APITLCPConfig returns the API's TLCP configuration, or nil if the API does not use TLCP.
func (h *Host) APITLCPConfig() *tlcp.Config {
	return h.TLCPPairs[config.APITLCPName].ServerConfig(h.Config.API.RequireClientCertificate)
}

// Keys are the private keys that the features use. A mirror has at most Audit and Storage.
type Keys struct {
	Head                  []*sm2sig.PrivateKey
	ClusterSecret         *sm2sig.PrivateKey
	EarlierClusterSecrets []*sm2sig.PrivateKey
	Operator              *sm2sig.PrivateKey // may be nil, like Audit and Storage
	Audit                 *sm2sig.PrivateKey
	Encryption            []*sm2sig.PrivateKey
	Subject               []*statuslog.SubjectKey
	Storage               *atrest.Keys
}

// DeriveClusterKey derives the key for a purpose from the cluster secret, so all nodes of the
// cluster get the same key. It fails if the key server fails.
func (h *Host) DeriveClusterKey(purpose string) ([32]byte, error) {
	return h.deriveKey(h.Keys.ClusterSecret, purpose)
}

// DeriveClusterKeys is DeriveClusterKey for stored data: it returns the keys from the earlier
// secrets, and then the current one.
func (h *Host) DeriveClusterKeys(purpose string) (keys [][32]byte, _ error) {
	for _, secret := range append(slices.Clip(h.Keys.EarlierClusterSecrets), h.Keys.ClusterSecret) {
		key, err := h.deriveKey(secret, purpose)
		if err != nil {
			return nil, err
		}

		keys = append(keys, key)
	}

	return keys, nil
}

func (h *Host) deriveKey(secret *sm2sig.PrivateKey, purpose string) ([32]byte, error) {
	return secret.DeriveKey("hutong/v1/" + purpose + "/" + h.Config.Province)
}

// PublishedRegistry is the registry for the federation and the other readers of its published view.
type PublishedRegistry struct{ *consensus.Registry }

// View returns the newest applied view as other provinces may see it. Views are immutable and
// outlive their ReadTx.
func (p PublishedRegistry) View() *registry.View {
	tx := p.ReadTx()
	defer tx.Close()
	return tx.PublishedView()
}

// IsLeader reports whether this node leads its cluster.
func (p PublishedRegistry) IsLeader() bool {
	_, _, isSelf := p.Leader()
	return isSelf
}

// Read calls f with one consistent state, as this node has applied it.
func (p PublishedRegistry) Read(f func(*registry.View, registry.StatusReader)) {
	tx := p.ReadTx()
	defer tx.Close()
	f(tx.View, tx)
}

// ReadStore calls f with the local database and returns its error.
func (p PublishedRegistry) ReadStore(f func(store.Reader) error) error {
	tx := p.ReadTx()
	defer tx.Close()
	return f(tx.StoreReader())
}
