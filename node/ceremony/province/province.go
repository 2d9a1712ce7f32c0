// Package province is the folder of a province's operator: the keys of its trust lists, heads, operator batches and
// certificates, the nodes of its cluster, and the trust list that is being made.
//
//	keys/list-1.pem …      sign trust lists; can be kept offline
//	keys/head.pem          signs heads; every node has it
//	keys/subject-1.pem …   make subjects of identifiers; every node has them
//	keys/operator.pem      signs status batches for authorities that cannot; every node has it
//	keys/ca.pem            signs the certificates of the issuing authorities
//	node-1/peer.pem …      each node's name in the federation
//	keys/cluster-ca.pem    signs the certificates with which the nodes know each other; can be kept offline
//	cluster-ca.pem         its certificate; node-1/cluster.pem and cluster-key.pem … are the nodes'
//	access.yaml            who may push status changes (digests of tokens)
//	province.json          what the folder is: code, nodes, addresses
//	request.json           what the national coordinator is asked for, signed with all keys that it names
//	national.json, ca.pem  what the coordinator gave in return
//	node-1.yaml …          the configuration of each node
//	draft.json             the trust list as it will be signed next
//	pending.json           the list that is being signed; its content is fixed
//	published/             the lists that were published, as carried
//	certificates/          the authorities' certificates
//
// It promises that a key is never overwritten, that what was fixed by a first signature stays until it is published
// or discarded, and that nothing which stood in a published list is forgotten. It prints nothing and knows no network.
package province

import (
	"fmt"
	"path/filepath"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm2sig"
)

// The files of the folder.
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

// A State is what a folder is; all of it may be shown.
type State struct {
	Version   int                 `json:"formatVersion"` // 1
	Code      trust.Province      `json:"code"`
	NameZH    string              `json:"nameZh"`
	NameEN    string              `json:"nameEn"`
	Authority string              `json:"authority"`
	ListKeys  int                 `json:"listKeys"` // how many it was made with
	Operator  []*sm2sig.PublicKey `json:"operatorKeys"`
	Nodes     []Node              `json:"nodes"`
	ClusterID trust.Digest        `json:"clusterId,omitzero"`    // random; folders of the first versions have none
	HeadFiles []string            `json:"headKeyFiles,omitzero"` // of the head keys in the request; none: keys/head.pem
	// OperatorFile is that of the newest operator key; none: keys/operator.pem.
	OperatorFile string `json:"operatorKeyFile,omitzero"`
	// SubjectFiles are the files of the subject keys, oldest first; none: no key was made.
	SubjectFiles []string `json:"subjectKeyFiles,omitzero"`
	Founding     int      `json:"founding,omitzero"` // how many of Nodes the cluster is started with; 0: all
	// Pin is the digest of the national list that the cluster starts from, which is part of what the cluster is: it never changes.
	Pin trust.Digest `json:"pin,omitzero"`
}

// A Province is a loaded key directory. Its own methods are those that affect several parts. Neither it nor its parts are safe
// for concurrent use.
type Province struct {
	State
	*Enrollment
	List       *TrustList
	Cluster    *Cluster
	Compaction *Compaction
}

func listKeyFile(i int) string { return fmt.Sprintf("keys/list-%d.pem", i+1) }

// ListKeyFile returns the path of the i-th list key, counted from 0.
func (p *Province) ListKeyFile(i int) string { return filepath.Join(p.dir, listKeyFile(i)) }

// TokensFile returns the path of the file of access tokens.
func (p *Province) TokensFile() string { return filepath.Join(p.dir, TokensFile) }

// Load reads the folder dir. It opens no key.
func Load(dir string) (*Province, error) {
	p := &Province{Enrollment: &Enrollment{dir: dir}}
	if err := keydir.ReadJSON(filepath.Join(dir, stateFile), &p.State); err != nil {
		return nil, fmt.Errorf("loading a province's key directory: %w", keydir.Remedy(err, "hutong province init"))
	}
	p.Compaction = &Compaction{dir: dir, enrollment: p.Enrollment}
	err := p.loadRequest(p.Code)
	if err == nil {
		p.List, err = loadTrustList(dir, p.Enrollment, p.State.peers, p.Compaction.countersign)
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

// Nodes takes in the national list and the CA certificate (PEM) that the coordinator gave, and writes the nodes'
// configurations, all of which pin the first list that was taken in. A partner has no certificate, and none is asked for.
// A configuration that is there stays as it is. It may be called again with a newer list. It returns the files that it wrote.
//
// Refused are: a list that its own keys did not sign, that lacks this province or has none of its keys, one in whose place
// another stands in the configurations (NotPinned, see Repin), and a certificate of another key or under another root.
func (p *Province) ImportNational(nationalList, caPEM []byte) (written []string, err error) {
	d, err := p.following(nationalList)
	if err != nil {
		return nil, err
	}
	if err := p.Cluster.checkPin(d); err != nil {
		return nil, err
	}
	if err := p.saveNational(d, caPEM); err != nil {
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
