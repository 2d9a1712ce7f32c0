package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

// holderNumber is fictitious: no province has the region code 99.
const holderNumber = "990000199001010017"

const (
	hallName     = "示例区政务服务中心"
	drivingTitle = "机动车驾驶证"
	drivingFile  = "driving.ofd"
	vehicleClass = "准驾车型"
)

// A visit is the setting of the story about a citizen from 广东 at a counter in 上海.
type visit struct {
	home, away             *member
	police                 *issuer // seals identity cards and driving licences at home
	store                  localnet.Node
	storeDir, storeAddress string
	hall                   identifier.USCC // the office with the counter
	clerk                  account         // of the hall
	holdersToken           string
	kept, revoked          string            // identifiers of the citizen's two titles
	driving                string            // identifier of the driving licence
	titles                 map[string]string // of all licences in the store, by canonical identifier
	lastSerial             atomic.Int32
}

// nextSerial numbers the licences that are sealed at home. It is safe for concurrent use.
func (v *visit) nextSerial() int { return int(v.lastSerial.Add(1)) }

// issuers returns the authorities whose licences are in the store.
func (v *visit) issuers() []*issuer { return []*issuer{v.home.sealer, v.police} }

// createVisit creates the authorities, the tokens and the empty store.
func (w *world) createVisit() (err error) {
	v := &w.visit
	v.home = w.members[2]
	v.away = w.members[0]
	if v.police, err = w.createIssuer(v.home, 3, "police", "示例市公安局"); err != nil {
		return err
	}

	var sealers []string
	for _, a := range v.issuers() {
		id := a.ID + "-copies"
		r := a.Request
		dir := filepath.Join(v.home.Dir(), id)
		a.copyMaker = new(issuer)
		sealers = append(sealers, "--issuer", dir)
		a.copyMaker.Authority, err = authority.Create(dir, v.home.users.protector, v.home.Code, r.Authority, r.Name, id)
		if err != nil {
			return err
		}
	}

	if v.hall, err = identifier.MakeUSCC("12", string(v.away.Code), "00000009"); err != nil {
		return err
	}

	v.clerk, err = w.newAccount(v.away, access.Principal{
		Name:   "hall",
		Role:   access.RoleRequester,
		Office: string(v.hall),
	})
	if err != nil {
		return err
	}

	platform := access.Principal{Name: "holders", Role: access.RoleHolders, Machine: w.gm != nil}
	if v.holdersToken, err = access.Add(v.home.TokensFile(), platform); err != nil {
		return err
	}

	ports, err := freeports.Allocate(1)
	if err != nil {
		return err
	}

	v.storeDir = filepath.Join(v.home.Dir(), "store")
	v.storeAddress = fmt.Sprint("127.0.0.1:", ports[0])
	node := v.home.cluster.Nodes[0]
	v.store = localnet.Node{
		Name:       "store",
		ConfigFile: v.storeDir,
		Binary:     node.Binary,
		Env:        v.home.users.env,
		Args: append([]string{
			"store", "run", "--dir", v.storeDir, "--listen", v.storeAddress,
		}, sealers...),
	}
	return licencestore.Create(v.storeDir, v.home.users.protector)
}

// configure turns on the sharing interface. The home province also gets its store, and gives the
// police of 上海 a right by law.
func (v *visit) configure(m *member, cfg *config.Config) error {
	cfg.API.Sharing = &config.Sharing{}
	if m == v.away {
		cfg.Services.Offices = map[string]string{string(v.hall): hallName}
	}

	if m != v.home {
		return nil
	}

	cfg.Stores = licencestore.NodeConfig(v.storeDir, "http://"+v.storeAddress, config.AdapterDialect)
	cfg.Stores[0].Patterns = []string{appCode.ID, bareCode.ID}
	cfg.Services = config.Services{
		IdentityType: typeIdentity,
		Codes: []config.CodeRelease{
			{Pattern: appCode.ID, Fields: []string{query.PhotoField}},
			{Pattern: bareCode.ID, Fields: []string{query.PhotoField}},
		},
		Rights: []config.Right{{
			Province:   string(v.away.Code),
			Authority:  v.away.authority.Request.Authority,
			Operations: []string{"search", "info", "copy"},
			Law:        "演示 demo",
		}, {
			Province:   string(v.away.Code),
			Authority:  "*",
			Operations: []string{"identity", "compare"},
			Law:        "演示 demo",
		}},
	}
	return m.receive(cfg.Stores[0].TokenFile, cfg.Stores[0].FileName(0, ".token"))
}

// fillStore adds the citizen's identity card, driving licence and two titles to the stopped store,
// and waits until every node can judge them.
func (s *story) fillStore(ctx context.Context) (err error) {
	v := &s.visit
	store, err := licencestore.Open(v.storeDir, v.home.users.protector)
	if err != nil {
		return err
	}

	defer func() { err = errors.Join(err, store.Close()) }()

	var file []byte
	v.titles = map[string]string{}
	for _, l := range []struct {
		licence
		identifier *string
		keepAs     string
	}{
		{licence{v.police, typeIdentity, "居民身份证", nil}, new(string), ""},
		{licence{v.home.sealer, typeTitle, v.home.kind, []string{"坐落", "示例市示例路1号"}}, &v.revoked, ""},
		{licence{v.home.sealer, typeTitle, v.home.kind, []string{"坐落", "示例市示例路2号"}}, &v.kept, "licence.ofd"},
		{
			licence{
				v.police,
				typeDriving,
				drivingTitle,
				[]string{"住址", "示例市示例路2号", "初次领证日期", "20150618", vehicleClass, "C1"},
			},
			&v.driving,
			drivingFile,
		},
	} {
		files, err := v.home.seal(l.licence, v.nextSerial())
		if err != nil {
			return err
		}

		if file, err = files.Zip(); err != nil {
			return err
		}

		added, err := store.Add(file)
		if err == nil && l.keepAs != "" {
			err = s.keepDocument(l.keepAs, string(file))
		}

		if err != nil {
			return err
		}

		*l.identifier = added.Identifier()
		v.titles[identifier.Canonical(added.Identifier())] = l.title
	}

	return s.awaitSubjectKey(ctx, v.home, string(file))
}

// awaitSubjectKey waits until a sealed file of m is valid at every node. A node fetches the subject
// key after it accepts the trust list.
func (s *story) awaitSubjectKey(ctx context.Context, m *member, file string) error {
	return s.Await(
		ctx,
		"to receive the subject key of "+string(m.Code),
		spreadWithin,
		func(n *localnet.Node, ctx context.Context) error {
			judged, err := n.Client.Verify(ctx, verdict.Request{Credential: file})
			if err == nil && judged.Result != verdict.Valid {
				err = fmt.Errorf("the file is %s", judged.Result)
			}

			return err
		},
	)
}

// equipCopyMaker puts a seal and the certificates into the directory of a's copy maker.
func (v *visit) equipCopyMaker(a *issuer) error {
	dir := filepath.Join(v.home.Dir(), a.copyMaker.ID)
	seal, err := v.home.makeSeal(a.copyMaker)
	if err != nil {
		return err
	}

	return errors.Join(
		keydir.Write(filepath.Join(dir, authority.SealFile), seal),
		keydir.WriteCertificate(filepath.Join(dir, authority.CertificateFile), a.copyMaker.certificate),
		keydir.WriteCertificate(filepath.Join(dir, authority.OriginalsFile), a.certificate),
	)
}

func (v *visit) startStore(ctx context.Context) error {
	for _, a := range v.issuers() {
		if err := v.equipCopyMaker(a); err != nil {
			return err
		}
	}

	if err := v.store.Start(); err != nil {
		return err
	}

	return localnet.Retry(ctx, "the licence store", localnet.Timeout, func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", v.storeAddress)
		if err != nil {
			return err
		}

		return conn.Close()
	}, &v.store)
}
