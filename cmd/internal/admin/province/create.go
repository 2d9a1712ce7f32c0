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

// Options configure a new province. ListKeyCount and ListThreshold default to 1.
type Options struct {
	Code          trust.Province // a GB/T 2260 code
	NodeAddresses []Addresses    // 1 to 9: see LayOutNodes
	ListKeyCount  int
	ListThreshold int
	Authority     string   // the operator's 统一社会信用代码, under which its CA is listed; default: Code
	AllowedRanges []string // address ranges of the clients, for settings.yaml

	// SubjectKeys are the subject keys of a lost key directory, oldest first. If there are none, a
	// key is generated.
	SubjectKeys []*statuslog.SubjectKey

	TLCPConnections                []ConnectionKind
	PlainHTTP, SignedConfiguration bool
}

// pendingStateFile marks a directory in which Create is in progress. It is renamed to stateFile in
// the last step.
const pendingStateFile = stateFile + ".new"

// initialFiles lists what Create writes in addition to stateFile. Create replaces these files only
// if an interrupted call left them behind.
var initialFiles = []string{
	"keys", "nodes", "received", "published", RequestFile, AccessFile, SettingsFile, draftFile, profile.FileName,
	AuditKeysFile, clusterCAFile, HTTPSCAFile, TLCPCAFile,
}

// Create makes dir a key directory with all keys, protected by protector, and with the operator's
// token and profile. dir may hold unrelated files. Create rejects an unknown code with
// trust.UnknownProvince. After an interruption it starts afresh.
func Create(dir string, protector keyfile.Protector, opts Options) (*Province, error) {
	state, err := opts.initialState()
	if err != nil {
		return nil, err
	}

	opts.ListKeyCount = max(opts.ListKeyCount, 1)
	opts.ListThreshold = max(opts.ListThreshold, 1)
	if opts.ListThreshold > opts.ListKeyCount || opts.ListKeyCount > 9 {
		return nil, fmt.Errorf("creating a province: invalid list threshold %d of %d keys; there must be at most 9 keys and a threshold that they can reach",
			opts.ListThreshold, opts.ListKeyCount)
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating a directory: %w", err)
	}

	unlock, err := keydir.Lock(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()

	p := newProvince(dir, *state)
	if err := p.prepareKeyDir(); err != nil {
		return nil, err
	}

	if err := p.populateKeyDir(protector, opts); err != nil {
		return nil, fmt.Errorf("creating %s: %w", dir, err)
	}

	return Load(dir)
}

// prepareKeyDir marks the directory as being created, and removes what an earlier attempt has left.
func (p *Province) prepareKeyDir() error {
	if keydir.Exists(p.path(stateFile)) {
		return fmt.Errorf("%s is already a province's key directory; continue with `hutong province join`, or choose another --dir",
			p.dir)
	}

	wasInterrupted := keydir.Exists(p.path(pendingStateFile))
	for _, name := range initialFiles {
		if _, err := os.Lstat(p.path(name)); err == nil && !wasInterrupted {
			return fmt.Errorf("%s already exists; move it, or choose another --dir", p.path(name))
		}

		if err := os.RemoveAll(p.path(name)); err != nil {
			return err
		}
	}

	// Without the marker, the next attempt would refuse to replace the subdirectories.
	if err := keydir.WriteFile(p.path(pendingStateFile), nil); err != nil {
		return err
	}

	for _, sub := range []string{"keys", "nodes", "received", "published", "certificates"} {
		if err := os.MkdirAll(p.path(sub), 0o700); err != nil {
			return err
		}
	}

	return nil
}

// Validate returns the error that Create would return for the code, the addresses or the authority.
func (o Options) Validate() error {
	_, err := o.initialState()
	return err
}

// ValidateCode checks only the province's code.
func (o Options) ValidateCode() error {
	if _, _, ok := identifier.ProvinceName(o.Code); !ok {
		return trust.Refuse(trust.UnknownProvince,
			"%.20q is not a province code in GB/T 2260; codes look like 310000", o.Code)
	}

	return nil
}

func (o Options) initialState() (*State, error) {
	if err := o.ValidateCode(); err != nil {
		return nil, err
	}

	nameZH, nameEN, _ := identifier.ProvinceName(o.Code)
	state := &State{
		Version:             1,
		Code:                o.Code,
		NameZH:              nameZH,
		NameEN:              nameEN,
		Authority:           o.Authority,
		ClusterID:           newClusterID(),
		Founding:            len(o.NodeAddresses),
		TLCPConnections:     sortedUnion(o.TLCPConnections, nil),
		PlainHTTP:           o.PlainHTTP,
		SignedConfiguration: o.SignedConfiguration,
	}
	for _, addrRange := range o.AllowedRanges {
		if _, err := netip.ParsePrefix(addrRange); err != nil {
			return nil, fmt.Errorf("invalid --allow value %.60q, expected an address range such as 10.31.0.0/16",
				addrRange)
		}
	}

	if err := validateConnections(o.TLCPConnections); err != nil {
		return nil, err
	}

	if state.Authority == "" {
		state.Authority = string(o.Code)
	} else if _, err := identifier.ParseUSCC(state.Authority); err != nil {
		return nil, fmt.Errorf("creating a province: authority %.40q is not a 统一社会信用代码: %w", state.Authority, err)
	}

	if n := len(o.NodeAddresses); n > 9 || n < 1 {
		return nil, fmt.Errorf("creating a province: node count is %d, must be 1 to 9 (3 or 5 nodes tolerate the loss of a node)",
			n)
	}

	for i, a := range o.NodeAddresses {
		state.Nodes = append(state.Nodes, Node{ID: fmt.Sprintf("%s-%d", o.Code, i+1), Addresses: a})
		if err := state.validateNodeAddresses(state.Nodes[i]); err != nil {
			return nil, err
		}
	}

	return state, nil
}

func newClusterID() (d trust.Digest) {
	_, _ = rand.Read(d[:]) // never fails: crypto/rand stops the program instead
	return d
}

// populateKeyDir generates the keys and writes the files that name them.
func (p *Province) populateKeyDir(protector keyfile.Protector, opts Options) error {
	kinds := slices.Concat(
		slices.Repeat([]KeyKind{ListKey}, opts.ListKeyCount),
		[]KeyKind{HeadKey, ConfigKey},
		nodeKeyKinds,
	)
	if len(opts.SubjectKeys) > 0 {
		kinds = slices.DeleteFunc(kinds, func(kind KeyKind) bool { return kind == SubjectKey })
	}

	for _, kind := range kinds {
		p.Keys = append(p.Keys, p.nextKeyEntry(p.dir, kind, "", 1))
	}

	// Each key costs a key derivation, so they are made in parallel.
	var group errgroup.Group
	var caKey *sm2sig.PrivateKey
	privateKeys := make([]*sm2sig.PrivateKey, len(kinds))
	issuer := p.newCertIssuer(protector, time.Now())
	for i := range p.Keys {
		group.Go(func() (err error) {
			privateKeys[i], err = p.Keys[i].generate(p.dir, protector)
			return err
		})
	}

	group.Go(func() (err error) {
		caKey, err = keydir.CreateKeyFile(p.path(caKeyFile), keyclient.RoleCA, protector)
		return err
	})

	group.Go(func() error { return p.createAuditorKey(protector) })
	group.Go(issuer.createMissingCAs)
	if err := group.Wait(); err != nil {
		return err
	}

	if err := p.addSubjectKeys(p.dir, opts.SubjectKeys, protector); err != nil {
		return err
	}

	for i := range p.Nodes {
		group.Go(func() (err error) {
			p.Nodes[i].Peer, err = p.createPeerKey(i, p.Nodes[i], 0, protector)
			return err
		})
	}

	if err := group.Wait(); err != nil {
		return err
	}

	if err := issuer.ensureCertificates(p.nodeMachines(), false); err != nil {
		return err
	}

	err := errors.Join(
		p.writeFirstRequest(opts.ListThreshold, privateKeys[:opts.ListKeyCount], privateKeys[opts.ListKeyCount], caKey),
		p.writeAuditPublicKeys(""),
		p.createOperatorProfile(protector),
		keydir.WriteFile(p.path(SettingsFile), initialSettings(p.Nodes[0].ID, opts.AllowedRanges)),
		keydir.WriteJSON(p.path(draftFile), p.initialDraft()),
	)
	if err != nil {
		return err
	}

	if err := keydir.WriteJSON(p.path(pendingStateFile), &p.State); err != nil {
		return err
	}

	if err := os.Rename(p.path(pendingStateFile), p.path(stateFile)); err != nil {
		return err
	}

	return atomicfile.SyncDir(p.dir)
}

func (p *Province) writeFirstRequest(
	threshold int,
	listKeys []*sm2sig.PrivateKey,
	headKey, caKey *sm2sig.PrivateKey,
) (err error) {
	request := Request{
		Version:       keydir.RequestVersion,
		Code:          p.Code,
		NameZH:        p.NameZH,
		NameEN:        p.NameEN,
		Authority:     p.Authority,
		ListThreshold: threshold,
		CAKey:         caKey.Public(),
		ListKeys:      make([]national.Key, len(listKeys)),
		HeadKeys:      make([]national.Key, 1),
	}
	if err := p.fillEndpoints(&request, p.dir); err != nil {
		return err
	}

	for i, key := range listKeys {
		if request.ListKeys[i], err = national.NewKey(key, national.RoleList, p.Code); err != nil {
			return err
		}
	}

	if request.HeadKeys[0], err = national.NewKey(headKey, national.RoleHead, p.Code); err != nil {
		return err
	}

	raw, err := keydir.SignRequest(
		RequestType,
		request,
		slices.Concat(listKeys, []*sm2sig.PrivateKey{headKey, caKey})...)
	if err != nil {
		return err
	}

	return keydir.WriteFile(p.path(RequestFile), raw)
}
