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
	home, destination          *member
	police                     *issuer // seals identity cards and driving licences in the home province
	store                      localnet.Node
	storeDir, storeAddress     string
	hallCode                   identifier.USCC // credit code of the service hall that has the counter
	clerk                      account         // works at the service hall
	holdersToken               string
	validDeedID, revokedDeedID string // identifiers of the citizen's two title deeds
	drivingLicenceID           string
	licenceTitles              map[string]string // for all licences in the store, by canonical identifier
	lastSerial                 atomic.Int32
}

// nextSerial numbers the licences that are sealed in the home province. It is safe for concurrent
// use.
func (v *visit) nextSerial() int { return int(v.lastSerial.Add(1)) }

// issuers returns the authorities whose licences are in the store.
func (v *visit) issuers() []*issuer { return []*issuer{v.home.sealer, v.police} }

// createVisit creates the authorities, the tokens and the empty store.
func (w *world) createVisit() (err error) {
	v := &w.visit
	v.home = w.members[2]
	v.destination = w.members[0]
	if v.police, err = w.createIssuer(v.home, 3, "police", "示例市公安局"); err != nil {
		return err
	}

	var issuerArgs []string
	for _, a := range v.issuers() {
		id := a.ID + "-copies"
		request := a.Request
		dir := filepath.Join(v.home.Dir(), id)
		a.copyMaker = new(issuer)
		issuerArgs = append(issuerArgs, "--issuer", dir)
		a.copyMaker.Authority, err = authority.Create(
			dir,
			v.home.userVault.protector,
			v.home.Code,
			request.Authority,
			request.Name,
			id,
		)
		if err != nil {
			return err
		}
	}

	if v.hallCode, err = identifier.MakeUSCC("12", string(v.destination.Code), "00000009"); err != nil {
		return err
	}

	v.clerk, err = w.createAccount(v.destination, access.Principal{
		Name:   "hall",
		Role:   access.RoleRequester,
		Office: string(v.hallCode),
	})
	if err != nil {
		return err
	}

	platform := access.Principal{Name: "holders", Role: access.RoleHolders, Machine: w.gm != nil}
	if v.holdersToken, err = access.AddPrincipal(v.home.AccessFilePath(), platform); err != nil {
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
		Env:        v.home.userVault.env,
		Args: append([]string{
			"store", "run", "--dir", v.storeDir, "--listen", v.storeAddress,
		}, issuerArgs...),
	}
	return licencestore.Create(v.storeDir, v.home.userVault.protector)
}

// configureSharing turns on the sharing interface. The home province also gets its store, and gives
// the police of 上海 a statutory right of access.
func (v *visit) configureSharing(m *member, cfg *config.Config) error {
	cfg.API.Sharing = &config.Sharing{}
	if m == v.destination {
		cfg.Services.Offices = map[string]string{string(v.hallCode): hallName}
	}

	if m != v.home {
		return nil
	}

	cfg.Stores = licencestore.NodeConfig(v.storeDir, "http://"+v.storeAddress, config.AdapterDialect)
	cfg.Stores[0].Patterns = []string{appPattern.ID, barePattern.ID}
	cfg.Services = config.Services{
		IdentityType: typeIdentity,
		Codes: []config.CodeDisclosurePolicy{
			{Pattern: appPattern.ID, Fields: []string{query.PhotoField}},
			{Pattern: barePattern.ID, Fields: []string{query.PhotoField}},
		},
		Rights: []config.QueryPermission{{
			Province:   string(v.destination.Code),
			Authority:  v.destination.authority.Request.Authority,
			Operations: []string{"search", "info", "copy"},
			Law:        "演示 demo",
		}, {
			Province:   string(v.destination.Code),
			Authority:  "*",
			Operations: []string{"identity", "compare"},
			Law:        "演示 demo",
		}},
	}
	return m.importSecret(cfg.Stores[0].TokenFile, cfg.Stores[0].FileName(0, ".token"))
}

// fillStore adds the citizen's identity card, driving licence and two title deeds to the stopped
// store, and waits until every node can judge them.
func (s *story) fillStore(ctx context.Context) (err error) {
	v := &s.visit
	store, err := licencestore.Open(v.storeDir, v.home.userVault.protector)
	if err != nil {
		return err
	}

	defer func() { err = errors.Join(err, store.Close()) }()

	var file []byte
	v.licenceTitles = map[string]string{}
	for _, entry := range []struct {
		licence
		identifier *string
		saveAs     string
	}{
		{licence{v.police, typeIdentity, "居民身份证", nil}, new(string), ""},
		{licence{v.home.sealer, typeTitleDeed, v.home.typeName, []string{"坐落", "示例市示例路1号"}}, &v.revokedDeedID, ""},
		{licence{v.home.sealer, typeTitleDeed, v.home.typeName, []string{"坐落", "示例市示例路2号"}}, &v.validDeedID, "licence.ofd"},
		{
			licence{
				v.police,
				typeDriving,
				drivingTitle,
				[]string{"住址", "示例市示例路2号", "初次领证日期", "20150618", vehicleClass, "C1"},
			},
			&v.drivingLicenceID,
			drivingFile,
		},
	} {
		files, err := v.home.sealLicence(entry.licence, v.nextSerial())
		if err != nil {
			return err
		}

		if file, err = files.Zip(); err != nil {
			return err
		}

		storedLicence, err := store.Add(file)
		if err == nil && entry.saveAs != "" {
			err = s.saveDocument(entry.saveAs, string(file))
		}

		if err != nil {
			return err
		}

		*entry.identifier = storedLicence.Identifier()
		v.licenceTitles[identifier.Canonical(storedLicence.Identifier())] = entry.title
	}

	return s.awaitSubjectKey(ctx, v.home, string(file))
}

// awaitSubjectKey waits until a sealed file of m is valid at every node. A node fetches the subject
// key after it accepts the trust list.
func (s *story) awaitSubjectKey(ctx context.Context, m *member, file string) error {
	return s.Await(
		ctx,
		"to receive the subject key of "+string(m.Code),
		propagationTimeout,
		func(n *localnet.Node, ctx context.Context) error {
			result, err := n.Client.Verify(ctx, verdict.Request{Credential: file})
			if err == nil && result.Result != verdict.Valid {
				err = fmt.Errorf("the file is %s", result.Result)
			}

			return err
		},
	)
}

// equipCopyMaker writes a seal and the certificates to the directory of the issuer's copy maker.
func (v *visit) equipCopyMaker(a *issuer) error {
	dir := filepath.Join(v.home.Dir(), a.copyMaker.ID)
	seal, err := v.home.makeSeal(a.copyMaker)
	if err != nil {
		return err
	}

	return errors.Join(
		keydir.WriteFile(filepath.Join(dir, authority.SealFile), seal),
		keydir.WriteCertificate(filepath.Join(dir, authority.CertificateFile), a.copyMaker.certificate),
		keydir.WriteCertificate(filepath.Join(dir, authority.OriginalSignersFile), a.certificate),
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
