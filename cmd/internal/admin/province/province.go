// Package province manages the key directory of a province's operator. From it the operator signs
// the province's trust list and settings, and makes the bundles that install its nodes.
//
//	province.json        the State: code, nodes, keys, choices
//	settings.yaml        the operator's settings; with access.yaml, the draft of the signed province settings
//	access.yaml          digests of the access tokens
//	hutong.profile       the operator's profile
//	keys/KIND-N.pem      the keys of each KeyKind; list keys can be kept offline
//	keys/config.pem      signs the province settings, the bundles and, if chosen, node.yaml
//	keys/ca.pem          signs the nodes' TLCP pairs for the federation and, under a root for trials, the certificates of the authorities
//	NAME-ca.pem          the CAs for cluster, https and tlcp; their keys are keys/NAME-ca.pem and can be kept offline
//	nodes/NAME/          the keys and certificates of one node or mirror, under their names in its bundle
//	NAME.tar             its bundle
//	request.json         the request to the coordinator, signed by all its keys
//	move.json            a pilot's request to a different coordinator; moves.json has the logs of all such requests
//	former/              the files that a move has replaced
//	received/            the national lists that were imported
//	draft.json           the content of the next trust list
//	pending.json         the list that is being signed
//	sent.json            the lists that have left the directory, until a node confirms them
//	settings.json        the newest signed province settings
//	published/           the published lists
//	certificates/        the authorities' certificates
//	tlcp-issued/         a copy of each TLCP pair that the province has issued
//
// The directory may hold other files too. No node runs from it. Bundles and certificates are
// derived from province.json, so after an interrupted command WriteBundles can always make them
// again.
//
// Keys are never overwritten, and a new trust list keeps the history of the last published one,
// because old credentials are judged by that history. The draft may change while a list is being
// signed; the next signature then starts a new list. The package prints nothing and does not use
// the network.
package province

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Files in the key directory.
const (
	RequestFile      = "request.json"
	NationalListFile = "received/national.json"
	pinnedListFile   = "received/pinned.json"
	SettingsFile     = "settings.yaml"
	AccessFile       = "access.yaml"
	caCertFile       = "ca.pem"
	stateFile        = "province.json"
	draftFile        = "draft.json"

	caKeyFile = "keys/ca.pem"
)

// State is the content of province.json. It contains no secrets.
type State struct {
	Version   int            `json:"formatVersion"` // 1
	Code      trust.Province `json:"code"`
	NameZH    string         `json:"nameZh"`
	NameEN    string         `json:"nameEn"`
	Authority string         `json:"authority"`
	ClusterID trust.Digest   `json:"clusterId"` // random
	Nodes     []Node         `json:"nodes"`
	Founding  int            `json:"founding"` // number of Nodes that bootstrap the cluster
	Keys      []Key          `json:"keys"`     // oldest first

	AuditReaders []string `json:"auditReaders"` // the value of audit.readers

	// TLCPConnections lists the connections that use TLCP.
	TLCPConnections []ConnectionKind `json:"tlcpConnections,omitzero"`
	// Hosts lists additional names for the nodes' HTTP certificates, such as a load balancer's.
	Hosts []string `json:"hosts,omitzero"`
	// PlainHTTP makes the nodes serve unencrypted HTTP, unless they use TLCP for it.
	PlainHTTP bool `json:"plainHttp,omitzero"`
	// SignedConfiguration is set if each node.yaml is signed.
	SignedConfiguration bool      `json:"signedConfiguration,omitzero"`
	Placement           Placement `json:"placement,omitzero"`

	Serial uint64 `json:"serial,omitzero"` // the serial of the newest bundles; zero until a bundle is written
	// Pin is the digest of the national list that the cluster starts from. It is part of the
	// cluster's identity.
	Pin trust.Digest `json:"pin,omitzero"`
}

// A Province is a loaded key directory. Its own methods are those that affect several parts.
// Neither it nor its parts are safe for concurrent use.
type Province struct {
	State
	*Membership
	TrustList *TrustList

	accessFile *access.TokenFile
}

func newProvince(dir string, state State) *Province {
	accessFile := access.NewTokenFile(filepath.Join(dir, AccessFile))
	return &Province{State: state, Membership: &Membership{dir: dir}, accessFile: accessFile}
}

func listKeyFile(i int) string { return fmt.Sprintf("keys/list-%d.pem", i+1) }

// ListKeyFile returns the path of the i-th list key, counted from 0.
func (p *Province) ListKeyFile(i int) string { return filepath.Join(p.dir, listKeyFile(i)) }

// AccessFilePath returns the path of the file of access tokens.
func (p *Province) AccessFilePath() string { return filepath.Join(p.dir, AccessFile) }

// IsKeyDir reports whether dir is the key directory of a province.
func IsKeyDir(dir string) bool { return keydir.Exists(filepath.Join(dir, stateFile)) }

// Load reads the key directory dir. It does not decrypt any key.
func Load(dir string) (*Province, error) {
	p := newProvince(dir, State{})
	decode := func(text []byte) (any, error) {
		return nil, strictjson.UnmarshalVersioned("key directory", text, 1, &p.State)
	}

	if _, err := keydir.ParseFile(filepath.Join(dir, stateFile), decode); err != nil {
		return nil, fmt.Errorf("loading a province's key directory: %w", keydir.WithRemedy(err, "hutong province init"))
	}

	err := p.loadRequest(p.Code)
	if err != nil {
		return nil, fmt.Errorf("loading %s: %w", dir, keydir.WithRemedy(err, ""))
	}

	p.TrustList, err = loadTrustList(dir, p.Membership, p.State.peers)
	if err != nil {
		return nil, fmt.Errorf("loading %s: %w", dir, keydir.WithRemedy(err, ""))
	}

	if err := p.loadNationalList(); err != nil {
		return nil, fmt.Errorf("loading %s: %v; delete %s and import the national list again: `hutong province join FILE`",
			dir, err, NationalListFile)
	}

	return p, nil
}

// Dir returns the key directory.
func (p *Province) Dir() string { return p.dir }

func (s *State) save(dir string) error { return keydir.WriteJSON(filepath.Join(dir, stateFile), s) }

func (p *Province) path(name string) string { return filepath.Join(p.dir, name) }

// updateState applies edit to a copy of the State and stores the copy. If either step fails, the
// State stays as it was.
func (p *Province) updateState(edit func(s *State) error) error {
	newState := p.State
	newState.Nodes = slices.Clone(newState.Nodes)
	newState.Keys = slices.Clone(newState.Keys)
	if err := edit(&newState); err != nil {
		return err
	}

	if err := p.updateProfiles(&newState); err != nil {
		return err
	}

	if err := newState.save(p.dir); err != nil {
		return err
	}

	p.State = newState
	return nil
}
