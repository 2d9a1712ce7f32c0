package province

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Options configure a new province. ListKeys and ListThreshold default to 1.
type Options struct {
	Code          trust.Province // of GB/T 2260
	Nodes         []Addresses    // 1 to 9: see Layout
	ListKeys      int
	ListThreshold int
	Authority     string // the operator's 统一社会信用代码, under which its CA is listed; default: Code
}

// Create creates dir with new keys, protected by guard. It rejects an unknown code with trust.UnknownProvince.
func Create(dir string, guard keyfile.Guard, o Options) (*Province, error) {
	s, err := o.state()
	if err != nil {
		return nil, err
	}
	o.ListKeys, o.ListThreshold = max(o.ListKeys, 1), max(o.ListThreshold, 1)
	if o.ListThreshold > o.ListKeys || o.ListKeys > 9 {
		return nil, fmt.Errorf("creating a province: list threshold %d of %d keys, want at most 9 keys and a threshold they can reach", o.ListThreshold, o.ListKeys)
	}
	subdirs := []string{"keys", "published", "certificates"}
	for i := range s.Nodes {
		subdirs = append(subdirs, nodeName(i))
	}
	if err := keydir.Create(dir, subdirs...); err != nil {
		return nil, err
	}
	if err := populate(dir, guard, s, o); err != nil {
		return nil, fmt.Errorf("creating %s: %w", dir, err)
	}
	return Load(dir)
}

func (o Options) state() (*State, error) {
	zh, en, ok := identifier.ProvinceName(o.Code)
	if !ok {
		return nil, trust.Refuse(trust.UnknownProvince, "%.20q is not a province of GB/T 2260; codes look like 310000", o.Code)
	}
	s := &State{Version: 1, Code: o.Code, NameZH: zh, NameEN: en, Authority: o.Authority, ListKeys: max(o.ListKeys, 1),
		ClusterID: newClusterID(), Founding: len(o.Nodes)}
	if s.Authority == "" {
		s.Authority = string(o.Code)
	} else if _, err := identifier.ParseUSCC(s.Authority); err != nil {
		return nil, fmt.Errorf("creating a province: authority %.40q is not a 统一社会信用代码: %w", s.Authority, err)
	}
	if n := len(o.Nodes); n > 9 || n < 1 {
		return nil, fmt.Errorf("creating a province: %d nodes, want 1 to 9 (3 or 5 survive a loss)", n)
	}
	for i, a := range o.Nodes {
		s.Nodes = append(s.Nodes, Node{ID: fmt.Sprintf("%s-%d", o.Code, i+1), Addresses: a})
	}
	return s, nil
}

func newClusterID() (d trust.Digest) {
	_, _ = rand.Read(d[:]) // never fails: crypto/rand stops the program instead
	return d
}

// heldAs maps a key's role in the national list to its role in a key holder.
var heldAs = map[national.Role]keyholder.Role{national.RoleList: keyholder.RoleList, national.RoleHead: keyholder.RoleHead}

// populate generates the keys and writes the files that name them.
func populate(dir string, guard keyfile.Guard, s *State, o Options) error {
	newKey := func(file string, role keyholder.Role) (*sm2sig.PrivateKey, error) {
		return keydir.NewKey(filepath.Join(dir, file), role, guard)
	}
	r := Request{Version: 1, Code: s.Code, NameZH: s.NameZH, NameEN: s.NameEN, Authority: s.Authority, ListThreshold: o.ListThreshold}
	var signers []*sm2sig.PrivateKey
	proved := func(file string, role national.Role) (national.Key, error) {
		key, err := newKey(file, heldAs[role])
		if err != nil {
			return national.Key{}, err
		}
		signers = append(signers, key)
		return national.NewKey(key, role, s.Code)
	}
	for i := range o.ListKeys {
		key, err := proved(listKeyFile(i), national.RoleList)
		if err != nil {
			return err
		}
		r.ListKeys = append(r.ListKeys, key)
	}
	head, err := proved(headKey, national.RoleHead)
	if err != nil {
		return err
	}
	r.HeadKeys = []national.Key{head}
	ca, err := newKey(caKey, keyholder.RoleCA)
	if err != nil {
		return err
	}
	r.CAKey, signers = ca.Public(), append(signers, ca)
	operator, err := newKey(operatorKey, keyholder.RoleOperator)
	if err != nil {
		return err
	}
	s.Operator = []*sm2sig.PublicKey{operator.Public()}
	for i := range s.Nodes {
		id, err := keyfile.NewIdentity(filepath.Join(dir, peerFile(i)), s.Nodes[i].ID, guard)
		if err != nil {
			return err
		}
		s.Nodes[i].Peer = id.String()
	}
	if err := s.newSecret(dir, guard); err != nil {
		return err
	}
	if err := makeCertificates(dir, guard, s, time.Now()); err != nil {
		return err
	}
	draft := s.firstDraft()
	s.SubjectFiles = []string{"keys/subject-1.pem"} // without a subject key, no status by identifier can be stated
	subject, err := keyfile.NewSubjectKey(filepath.Join(dir, s.SubjectFiles[0]), guard)
	if err != nil {
		return err
	}
	draft.SubjectKeyDigest = subject.Digest()
	r.Peers = s.peers()
	raw, err := keydir.SignRequest(RequestType, r, signers...)
	if err != nil {
		return err
	}
	return errors.Join(
		keydir.Write(filepath.Join(dir, RequestFile), raw),
		access.Create(filepath.Join(dir, TokensFile)),
		keydir.WriteJSON(filepath.Join(dir, draftFile), draft),
		s.save(dir), // last, because it marks the directory as complete
	)
}
