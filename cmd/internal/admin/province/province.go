// Package province manages the key directory of a province's operator.
//
//	keys/list-1.pem …      sign trust lists; can be kept offline
//	keys/head.pem          signs heads; every node has it
//	keys/secret-1.pem …    protect sessions, holders' codes, links and objections; every node has them
//	keys/subject-1.pem …   derive subjects from identifiers; every node has them
//	keys/encryption-1.pem  decrypts questions and answers; every node has it
//	keys/operator.pem      signs status batches for authorities that cannot; every node has it
//	keys/ca.pem            signs the nodes' TLCP pairs for the federation and, with ca.pem, the certificates of the authorities
//	node-1/peer.pem …      each node's identity in the federation
//	keys/cluster-ca.pem    signs the nodes' TLS certificates; can be kept offline
//	cluster-ca.pem         its certificate; the nodes have node-1/cluster.pem and cluster-key.pem …
//	keys/config.pem        signs access.yaml and the configurations, if enabled; serials.json has their serials
//	tlcp-ca.pem            with TLCP: a private CA, whose key is keys/tlcp-ca.pem; the nodes have node-1/tlcp-*.pem …
//	access.yaml            digests of the access tokens
//	province.json          the State: code, nodes, addresses
//	request.json           the request to the coordinator, signed by all its keys
//	national.json, ca.pem  the coordinator's response; ca.pem only if it has a root of its own
//	node-1.yaml …          the configuration of each node
//	draft.json             the content of the next trust list
//	pending.json           the list that is being signed
//	published/             the published lists
//	certificates/          the authorities' certificates
//	tlcp-issued/           a copy of each TLCP pair that the province has issued
//
// Keys are never overwritten, and every list keeps the history of the last published one. Changes to the draft fail with
// signing.ErrPending while a list is being signed. The package prints nothing and does not use the network.
package province

import (
	"fmt"
	"path/filepath"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Files in the key directory.
const (
	RequestFile   = "request.json"
	NationalFile  = "national.json"
	TokensFile    = "access.yaml"
	caCertificate = "ca.pem"
	stateFile     = "province.json"
	draftFile     = "draft.json"

	headKey     = "keys/head.pem"
	operatorKey = "keys/operator.pem"
	caKey       = "keys/ca.pem"
)

// State is the content of province.json. It contains no secrets.
type State struct {
	Version   int                 `json:"formatVersion"` // 1
	Code      trust.Province      `json:"code"`
	NameZH    string              `json:"nameZh"`
	NameEN    string              `json:"nameEn"`
	Authority string              `json:"authority"`
	ListKeys  int                 `json:"listKeys"` // at creation
	Operator  []*sm2sig.PublicKey `json:"operatorKeys"`
	Nodes     []Node              `json:"nodes"`
	ClusterID trust.Digest        `json:"clusterId,omitzero"`    // random; zero in directories of early versions
	HeadFiles []string            `json:"headKeyFiles,omitzero"` // of the head keys in the request; default: keys/head.pem
	// OperatorFile is the file of the newest operator key; default: keys/operator.pem.
	OperatorFile string `json:"operatorKeyFile,omitzero"`
	// SecretFile is the file of the cluster secret. It is empty without nodes.
	SecretFile         string   `json:"secretFile,omitzero"`
	EarlierSecretFiles []string `json:"earlierSecretFiles,omitzero"`
	// SubjectFiles are the files of the subject keys, oldest first.
	SubjectFiles []string `json:"subjectKeyFiles,omitzero"`
	Founding     int      `json:"founding,omitzero"` // number of Nodes that bootstrap the cluster; 0: all
	// StorageFiles are the files of the storage keys, newest first.
	StorageFiles []string `json:"storageKeyFiles,omitzero"`
	// TLCPWires are the connections that use TLCP. TLCPHosts are further names in the pairs for HTTP.
	TLCPWires []Wire   `json:"tlcpWires,omitzero"`
	TLCPHosts []string `json:"tlcpHosts,omitzero"`
	// EncryptionFiles are the files of the encryption keys, oldest first.
	EncryptionFiles []string `json:"encryptionKeyFiles,omitzero"`

	AuditFile    string   `json:"auditFile,omitzero"`     // the key that signs the audit logs
	AuditReaders []string `json:"auditReaders,omitempty"` // as audit.readers

	// Pin is the digest of the national list that the cluster starts from. It is part of the cluster's identity.
	Pin trust.Digest `json:"pin,omitzero"`
}

// A Province is a loaded key directory. Its own methods are those that affect several parts. Neither it nor its parts are safe
// for concurrent use.
type Province struct {
	State
	*Enrollment
	List    *TrustList
	Cluster *Cluster
}

func listKeyFile(i int) string { return fmt.Sprintf("keys/list-%d.pem", i+1) }

// ListKeyFile returns the path of the i-th list key, counted from 0.
func (p *Province) ListKeyFile(i int) string { return filepath.Join(p.dir, listKeyFile(i)) }

// TokensFile returns the path of the file of access tokens.
func (p *Province) TokensFile() string { return filepath.Join(p.dir, TokensFile) }

// Load reads the key directory dir. It decrypts no key.
func Load(dir string) (*Province, error) {
	p := &Province{Enrollment: &Enrollment{dir: dir}}
	decode := func(text []byte) (any, error) { return nil, strictjson.Unmarshal(text, &p.State) }
	if _, err := keydir.Parse(filepath.Join(dir, stateFile), decode); err != nil {
		return nil, fmt.Errorf("loading a province's key directory: %w", keydir.Remedy(err, "hutong province init"))
	}
	err := p.loadRequest(p.Code)
	if err == nil {
		p.List, err = loadTrustList(dir, p.Enrollment, p.State.peers)
	}
	if err != nil {
		return nil, fmt.Errorf("loading %s: %w", dir, keydir.Remedy(err, ""))
	}
	if err := p.loadNational(); err != nil {
		return nil, fmt.Errorf("loading %s: %v; delete %s and import both again: `hutong province nodes --national LIST --ca CERT`", dir, err, NationalFile)
	}
	p.Cluster = &Cluster{dir: dir, state: &p.State, enrollment: p.Enrollment, lists: p.List.Lifecycle}
	return p, nil
}

// Dir returns the key directory. The paths in a node's configuration are relative to it.
func (p *Province) Dir() string { return p.dir }

func (s *State) save(dir string) error { return keydir.WriteJSON(filepath.Join(dir, stateFile), s) }

// ImportNational stores the national list from the coordinator, which has the province's CA certificate, if any. It writes
// the missing node configurations, pinned to the first imported list, and returns their files. Call it again for each newer list.
//
// It rejects a list that misses its own threshold, lacks this province, has none of its keys, or replaces the pinned list (NotPinned;
// see Cluster.Repin). It also rejects a certificate for another key.
func (p *Province) ImportNational(nationalList []byte) (written []string, err error) {
	d, err := p.readNewer(nationalList)
	if err != nil {
		return nil, err
	}
	if err := p.Cluster.checkPin(d); err != nil {
		return nil, err
	}
	if err := p.saveNational(d); err != nil {
		return nil, err
	}
	if err := p.State.save(p.dir); err != nil {
		return nil, err
	}
	for i, n := range p.State.Nodes {
		path := filepath.Join(p.dir, yamlFile(i))
		if n.Gone || keydir.Exists(path) {
			continue
		}
		if err := p.Cluster.writeConfig(i); err != nil {
			return written, err
		}
		written = append(written, path)
	}
	return written, nil
}
