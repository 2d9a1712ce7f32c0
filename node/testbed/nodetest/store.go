package nodetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// LicenceType is the type of the licences in a Store. Identity checks use it too.
const LicenceType = "11100000000013127D001"

// A Requester is an office that issues nothing.
type Requester struct{ Code, Token string }

// A Store is a province's licence store. It serves from this process, between New and Federation.Close.
type Store struct {
	Authority    *trusttest.Authority // seals the licences; the cluster signs its status events
	HoldersToken string
	URL          string

	licences         *licencestore.Store
	sealMaker        *trusttest.Authority
	subjectKeyDigest trust.Digest
	serial           atomic.Int64
	stop             func() error
}

// newStore returns a store, and adds its authorities to the province.
func newStore(p *trusttest.Province) *Store {
	grant := func(id string, role list.Role, types ...string) *trusttest.Authority {
		a := p.AddAuthority(trusttest.AuthorityConfig{ID: id, Types: append([]string{}, types...), Operated: true})
		anchor := &p.NewAnchors[len(p.NewAnchors)-1]
		anchor.Roles = []list.Role{role}
		anchor.Formats = []string{ofd.Format}
		return a
	}

	return &Store{
		Authority: grant("store", list.RoleIssuer, LicenceType),
		sealMaker: grant("store-seal-maker", list.RoleSealMaker),
		stop:      func() error { return nil },
	}
}

// start creates the store below a cluster's directory and adds it to the nodes' configuration.
func (s *Store) start(
	network transport.Network,
	clusterDir, dialect string,
	cfg *config.Config,
	log *slog.Logger,
) error {
	cfg.Keys.SubjectFiles = []string{filepath.Join(clusterDir, "store-subject.pem")}
	key, err := keyfile.CreateSubjectKey(cfg.Keys.SubjectFiles[0], Protector)
	if err != nil {
		return err
	}

	s.subjectKeyDigest = key.Digest()
	s.HoldersToken, err = access.AddHolderPlatformToken(filepath.Join(clusterDir, "access.yaml"), "store-holders")
	if err != nil {
		return err
	}

	dir := filepath.Join(clusterDir, "licences")
	if err := licencestore.Create(dir, Protector); err != nil {
		return err
	}

	if s.licences, err = licencestore.Open(dir, Protector, copies.Sealer{Key: s.Authority.Key}); err != nil {
		return err
	}

	listener, err := transport.NetworkOrTCP(network).Listen("127.0.0.1:0")
	if err != nil {
		return errors.Join(err, s.licences.Close())
	}

	ctx, cancel := context.WithCancel(context.Background())
	serveErr := make(chan error)
	go func() { serveErr <- s.licences.Serve(ctx, listener, log) }()
	s.stop = sync.OnceValue(func() error {
		cancel()
		err := <-serveErr
		return errors.Join(err, s.licences.Close())
	})

	s.URL = "http://" + listener.Addr().String()
	cfg.Stores = licencestore.NodeConfig(dir, s.URL, dialect)
	cfg.Services.IdentityType = LicenceType
	cfg.Services.OpenTypes = []string{LicenceType}
	cfg.Services.Rights = []config.QueryPermission{
		{Province: "*", Authority: "*", Operations: []string{"identity"}, Law: "test"},
	}
	return nil
}

// Issue seals a licence for a person, with extraFiles in its package, and adds it to the store.
// Call it after the trust list is published.
func (s *Store) Issue(name, number string, extraFiles ...ofdbuild.File) (id string, file []byte, err error) {
	authority := s.Authority
	now := trust.TimeOf(time.Now())
	serialText := fmt.Sprintf("TEST%012d", s.serial.Add(1))
	id = trusttest.Must(identifier.NewLicence(LicenceType, authority.Code, serialText, 1)).Text()
	info := ofdbuild.SealInfo{
		Version:   4,
		Name:      "测试专用章",
		Signers:   [][]byte{authority.Certificate.Raw},
		CreatedAt: now,
		NotBefore: now,
		NotAfter:  now + trusttest.Day,
	}
	seal := trusttest.Must(ofdbuild.Sign(info.DER(), s.sealMaker.Key, s.sealMaker.Certificate.Raw))
	document := append(
		ofdbuild.Document("证照标识", id, "证照名称", "居民身份证", "持证主体", name, "持证主体代码", number),
		extraFiles...,
	)
	file = trusttest.Must(trusttest.Must(document.Seal(seal, authority.Key, authority.Certificate.Raw, now)).Zip())
	_, err = s.licences.Add(file)
	return id, file, err
}

// Close stops the nodes, the fake provinces and the stores. Only the nodes can be started again.
func (f *Federation) Close() error {
	err := errors.Join(f.Federation.Close(), f.fakeProvinces.close())
	f.HTTP.CloseIdleConnections()
	for _, s := range f.Stores {
		err = errors.Join(err, s.stop())
	}

	return err
}
