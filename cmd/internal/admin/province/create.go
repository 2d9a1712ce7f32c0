package province

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Options configure a new province. ListKeys and ListThreshold default to 1.
type Options struct {
	Code          trust.Province // of GB/T 2260
	Nodes         []Addresses    // 1 to 9: see Layout
	ListKeys      int
	ListThreshold int
	Authority     string   // the operator's 统一社会信用代码, under which its CA is listed; default: Code
	Allow         []string // address ranges of the clients, for settings.yaml

	// SubjectKeys are those of a lost key directory, oldest first. Without any, one is generated.
	SubjectKeys []*statuslog.SubjectKey

	TLCP                           []Connection
	PlainHTTP, SignedConfiguration bool
}

// foundingFile marks a directory in which Create is at work. It becomes the stateFile in the last step.
const foundingFile = stateFile + ".new"

// created lists what Create writes beside the stateFile. It replaces none of them, unless an
// interrupted Create has left them.
var created = []string{
	"keys", "nodes", "received", "published", RequestFile, TokensFile, SettingsFile, draftFile, profile.File,
	AuditKeysFile, clusterCA, HTTPSCAFile, TLCPCAFile,
}

// Create makes dir a key directory with all keys, protected by protector, and with the operator's
// token and profile. dir may hold unrelated files. Create rejects an unknown code with
// trust.UnknownProvince. After an interruption it starts afresh.
func Create(dir string, protector keyfile.Protector, o Options) (*Province, error) {
	s, err := o.state()
	if err != nil {
		return nil, err
	}

	o.ListKeys = max(o.ListKeys, 1)
	o.ListThreshold = max(o.ListThreshold, 1)
	if o.ListThreshold > o.ListKeys || o.ListKeys > 9 {
		return nil, fmt.Errorf(
			"creating a province: list threshold %d of %d keys, want at most 9 keys and a threshold they can reach",
			o.ListThreshold, o.ListKeys,
		)
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating a directory: %w", err)
	}

	unlock, err := keydir.Lock(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()

	p := &Province{State: *s, Enrollment: &Enrollment{dir: dir}}
	if err := p.claim(); err != nil {
		return nil, err
	}

	if err := p.populate(protector, o); err != nil {
		return nil, fmt.Errorf("creating %s: %w", dir, err)
	}

	return Load(dir)
}

// claim marks the directory as being created, and removes what an earlier attempt has left.
func (p *Province) claim() error {
	if keydir.Exists(p.path(stateFile)) {
		return fmt.Errorf(
			"%s is a province's key directory already; continue with `hutong province join`, or choose another --dir",
			p.dir,
		)
	}

	interrupted := keydir.Exists(p.path(foundingFile))
	for _, name := range created {
		if _, err := os.Lstat(p.path(name)); err == nil && !interrupted {
			return fmt.Errorf("%s is in the way; move it, or choose another --dir", p.path(name))
		}

		if err := os.RemoveAll(p.path(name)); err != nil {
			return err
		}
	}

	err := keydir.Write(p.path(foundingFile), nil)
	for _, sub := range []string{"keys", "nodes", "received", "published", "certificates"} {
		err = errors.Join(err, os.MkdirAll(p.path(sub), 0o700))
	}

	return err
}

func (o Options) state() (*State, error) {
	zh, en, ok := identifier.ProvinceName(o.Code)
	if !ok {
		return nil, trust.Refuse(trust.UnknownProvince, "%.20q is not a province of GB/T 2260; codes look like 310000",
			o.Code)
	}

	s := &State{
		Version:             1,
		Code:                o.Code,
		NameZH:              zh,
		NameEN:              en,
		Authority:           o.Authority,
		ClusterID:           newClusterID(),
		Founding:            len(o.Nodes),
		TLCPConnections:     union(o.TLCP, nil),
		PlainHTTP:           o.PlainHTTP,
		SignedConfiguration: o.SignedConfiguration,
	}
	for _, r := range o.Allow {
		if _, err := netip.ParsePrefix(r); err != nil {
			return nil, fmt.Errorf("--allow %.60q: want an address range such as 10.31.0.0/16", r)
		}
	}

	if err := checkConnections(o.TLCP); err != nil {
		return nil, err
	}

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
		if err := s.checkPlace(s.Nodes[i]); err != nil {
			return nil, err
		}
	}

	return s, nil
}

func newClusterID() (d trust.Digest) {
	_, _ = rand.Read(d[:]) // never fails: crypto/rand stops the program instead
	return d
}

// populate generates the keys and writes the files that name them.
func (p *Province) populate(protector keyfile.Protector, o Options) error {
	kinds := slices.Concat(slices.Repeat([]Kind{ListKey}, o.ListKeys), []Kind{HeadKey, ConfigKey}, nodeKinds)
	if len(o.SubjectKeys) > 0 {
		kinds = slices.DeleteFunc(kinds, func(kind Kind) bool { return kind == SubjectKey })
	}

	for _, kind := range kinds {
		p.Keys = append(p.Keys, p.nextKey(p.dir, kind, ""))
	}

	// Each key costs a key derivation, so they are made in parallel.
	var g errgroup.Group
	var ca *sm2sig.PrivateKey
	private := make([]*sm2sig.PrivateKey, len(kinds))
	issuer := p.issuer(protector, time.Now())
	for i := range p.Keys {
		g.Go(func() (err error) {
			private[i], err = p.Keys[i].generate(p.dir, protector)
			return err
		})
	}

	g.Go(func() (err error) {
		ca, err = keydir.NewKey(p.path(caKey), keyclient.RoleCA, protector)
		return err
	})

	g.Go(func() error { return p.newAuditor(protector) })
	g.Go(issuer.createCAs)
	if err := g.Wait(); err != nil {
		return err
	}

	if err := p.addSubjectKeys(p.dir, o.SubjectKeys, protector); err != nil {
		return err
	}

	for i := range p.Nodes {
		g.Go(func() (err error) {
			p.Nodes[i].Peer, err = p.newPeer(i, p.Nodes[i], 0, protector)
			return err
		})
	}

	if err := g.Wait(); err != nil {
		return err
	}

	if err := issuer.certifyAll(p.nodeMachines(), false); err != nil {
		return err
	}

	err := errors.Join(
		p.writeFirstRequest(o.ListThreshold, private[:o.ListKeys], private[o.ListKeys], ca),
		p.writeAuditKeys(""),
		p.writeFirstProfile(protector),
		keydir.Write(p.path(SettingsFile), firstSettings(p.Nodes[0].ID, o.Allow)),
		keydir.WriteJSON(p.path(draftFile), p.firstDraft()),
		keydir.WriteJSON(p.path(foundingFile), &p.State),
	)
	if err != nil {
		return err
	}

	if err := os.Rename(p.path(foundingFile), p.path(stateFile)); err != nil {
		return err
	}

	return atomicfile.SyncDir(p.dir)
}

func (p *Province) writeFirstRequest(
	threshold int,
	lists []*sm2sig.PrivateKey,
	head, ca *sm2sig.PrivateKey,
) (err error) {
	r := Request{
		Version:       keydir.RequestVersion,
		Code:          p.Code,
		NameZH:        p.NameZH,
		NameEN:        p.NameEN,
		Authority:     p.Authority,
		ListThreshold: threshold,
		CAKey:         ca.Public(),
		ListKeys:      make([]national.Key, len(lists)),
		HeadKeys:      make([]national.Key, 1),
	}
	if err := p.describeNodes(&r, p.dir); err != nil {
		return err
	}

	for i, key := range lists {
		if r.ListKeys[i], err = national.NewKey(key, national.RoleList, p.Code); err != nil {
			return err
		}
	}

	if r.HeadKeys[0], err = national.NewKey(head, national.RoleHead, p.Code); err != nil {
		return err
	}

	raw, err := keydir.SignRequest(RequestType, r, slices.Concat(lists, []*sm2sig.PrivateKey{head, ca})...)
	if err != nil {
		return err
	}

	return keydir.Write(p.path(RequestFile), raw)
}
