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
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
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
	serviceHallName     = "示例区政务服务中心"
	hotelName           = "示例酒店"
	identityCardTitle   = "居民身份证"
	drivingLicenceTitle = "机动车驾驶证"
	drivingLicenceFile  = "driving.ofd"
	vehicleClassField   = "准驾车型"
)

// A counterScenario is the setting of the story about a citizen from 广东 at a counter in 上海.
type counterScenario struct {
	homeProvince, counterProvince *member
	policeIssuer                  *issuer // seals identity cards and driving licences in the home province
	storeProcess                  localnet.Node
	storeDir, storeAddress        string
	hallCreditCode                identifier.USCC // identifies the service hall that has the counter
	clerk                         account         // works at the service hall
	hotelCreditCode               identifier.USCC
	hotelClerk                    account
	holderPlatformToken           string
	validDeedID, revokedDeedID    string // identifiers of the citizen's two title deeds
	identityCardID                string
	drivingLicenceID              string
	licenceTitles                 map[string]string // for all licences in the store, by canonical identifier
	lastSerial                    atomic.Int32
}

// nextSerial numbers the licences that are sealed in the home province. It is safe for concurrent
// use.
func (s *counterScenario) nextSerial() int { return int(s.lastSerial.Add(1)) }

func (s *counterScenario) drivingLicenceSpec() licenceSpec {
	return licenceSpec{
		issuer:      s.policeIssuer,
		typeCode:    typeDriving,
		title:       drivingLicenceTitle,
		extraFields: []string{"住址", "示例市示例路2号", "初次领证日期", "20150618", vehicleClassField, "C1"},
	}
}

// issuers returns the authorities whose licences are in the store.
func (s *counterScenario) issuers() []*issuer {
	return []*issuer{s.homeProvince.sealer, s.policeIssuer}
}

// requesterNames returns the names of the offices in 上海 that issue nothing, by credit code.
func (s *counterScenario) requesterNames() map[string]string {
	return map[string]string{string(s.hallCreditCode): serviceHallName, string(s.hotelCreditCode): hotelName}
}

// createCounterScenario creates the authorities, the tokens and the empty store.
func (f *demoFederation) createCounterScenario() (err error) {
	scenario := &f.scenario
	scenario.homeProvince = f.members[2]
	scenario.counterProvince = f.members[0]
	if scenario.policeIssuer, err = f.createIssuer(scenario.homeProvince, 3, "police", "示例市公安局"); err != nil {
		return err
	}

	var issuerArgs []string
	for _, licenceIssuer := range scenario.issuers() {
		id := licenceIssuer.ID + "-copies"
		request := licenceIssuer.Request
		dir := filepath.Join(scenario.homeProvince.Dir(), id)
		licenceIssuer.copyMaker = new(issuer)
		issuerArgs = append(issuerArgs, "--issuer", dir)
		licenceIssuer.copyMaker.Authority, err = authority.Create(
			dir,
			scenario.homeProvince.userKeys.protector,
			scenario.homeProvince.Code,
			request.Authority,
			request.Name,
			id,
		)
		if err != nil {
			return err
		}
	}

	scenario.hallCreditCode, err = identifier.MakeUSCC("12", string(scenario.counterProvince.Code), "00000009")
	if err != nil {
		return err
	}

	scenario.clerk, err = f.createAccount(scenario.counterProvince, access.Principal{
		Name:   "hall",
		Role:   access.RoleRequester,
		Office: string(scenario.hallCreditCode),
	})
	if err != nil {
		return err
	}

	scenario.hotelCreditCode, err = identifier.MakeUSCC("91", string(scenario.counterProvince.Code), "00000010")
	if err != nil {
		return err
	}

	scenario.hotelClerk, err = f.createAccount(scenario.counterProvince, access.Principal{
		Name:   "hotel",
		Role:   access.RoleRequester,
		Office: string(scenario.hotelCreditCode),
	})
	if err != nil {
		return err
	}

	platform := access.Principal{Name: "holders", Role: access.RoleHolders, Machine: f.gm != nil}
	scenario.holderPlatformToken, err = access.AddPrincipal(scenario.homeProvince.AccessFilePath(), platform)
	if err != nil {
		return err
	}

	ports, err := freeports.Allocate(1)
	if err != nil {
		return err
	}

	scenario.storeDir = filepath.Join(scenario.homeProvince.Dir(), "store")
	scenario.storeAddress = fmt.Sprint("127.0.0.1:", ports[0])
	node := scenario.homeProvince.cluster.Nodes[0]
	scenario.storeProcess = localnet.Node{
		Name:       "store",
		ConfigFile: scenario.storeDir,
		Binary:     node.Binary,
		Env:        scenario.homeProvince.userKeys.env,
		Args: append([]string{
			"store", "run", "--dir", scenario.storeDir, "--listen", scenario.storeAddress,
		}, issuerArgs...),
	}
	return licencestore.Create(scenario.storeDir, scenario.homeProvince.userKeys.protector)
}

// configureSharing turns on the sharing interface. The home province also gets its store, and gives
// the police of 上海 a statutory right of access.
func (s *counterScenario) configureSharing(m *member, cfg *config.Config) error {
	cfg.API.Sharing = &config.Sharing{}
	if m == s.counterProvince {
		cfg.Services.Offices = s.requesterNames()
	}

	if m != s.homeProvince {
		return nil
	}

	cfg.Stores = licencestore.NodeConfig(s.storeDir, "http://"+s.storeAddress, config.AdapterDialect)
	cfg.Stores[0].Patterns = []string{appCodePattern.ID, unprefixedCodePattern.ID}
	cfg.Services = config.Services{
		IdentityType: typeIdentity,
		// Each request for consent counts, and a visitor may repeat a scene many times.
		MissesPerPerson: 300,
		Codes: []config.CodeDisclosurePolicy{
			{Pattern: appCodePattern.ID, Fields: []string{query.PhotoField, dialect.FieldIdentifier}},
			{Pattern: unprefixedCodePattern.ID, Fields: []string{query.PhotoField, dialect.FieldIdentifier}},
		},
		Rights: []config.QueryPermission{{
			Province:   string(s.counterProvince.Code),
			Authority:  s.counterProvince.mainIssuer.Request.Authority,
			Operations: []string{"search", "info", "copy"},
			Law:        "演示 demo",
		}, {
			Province:   string(s.counterProvince.Code),
			Authority:  "*",
			Operations: []string{"identity", "compare"},
			Law:        "演示 demo",
		}},
	}
	return m.importSecret(cfg.Stores[0].TokenFile, cfg.Stores[0].FileName(0, ".token"))
}

// fillStore adds the citizen's identity card, driving licence and two title deeds to the stopped
// store, lists them, and waits until every node can judge them.
func (s *story) fillStore(ctx context.Context) (err error) {
	scenario := &s.scenario
	store, err := licencestore.Open(scenario.storeDir, scenario.homeProvince.userKeys.protector)
	if err != nil {
		return err
	}

	defer func() { err = errors.Join(err, store.Close()) }()

	var file []byte
	scenario.licenceTitles = map[string]string{}
	for _, entry := range []struct {
		licenceSpec
		identifier *string
		saveAs     string
	}{
		{licenceSpec{scenario.policeIssuer, typeIdentity, identityCardTitle, nil}, &scenario.identityCardID, ""},
		{
			licenceSpec{
				scenario.homeProvince.sealer,
				typeTitleDeed,
				scenario.homeProvince.typeName,
				[]string{"坐落", "示例市示例路1号"},
			},
			&scenario.revokedDeedID,
			"",
		},
		{
			licenceSpec{
				scenario.homeProvince.sealer,
				typeTitleDeed,
				scenario.homeProvince.typeName,
				[]string{"坐落", "示例市示例路2号"},
			},
			&scenario.validDeedID,
			"licence.ofd",
		},
		{scenario.drivingLicenceSpec(), &scenario.drivingLicenceID, drivingLicenceFile},
	} {
		files, err := scenario.homeProvince.sealLicence(entry.licenceSpec, scenario.nextSerial())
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

		if err := s.listFile(ctx, scenario.homeProvince, entry.issuer, string(file)); err != nil {
			return err
		}

		*entry.identifier = storedLicence.Identifier()
		scenario.licenceTitles[identifier.Canonical(storedLicence.Identifier())] = entry.title
	}

	return s.awaitValidEverywhere(ctx, scenario.homeProvince, string(file))
}

// awaitValidEverywhere waits until a sealed file of m is valid at every node. A node needs the
// file's listing, and the subject key, which it fetches after it accepts the trust list.
func (s *story) awaitValidEverywhere(ctx context.Context, m *member, file string) error {
	return s.WaitForAllNodes(
		ctx,
		"to receive the subject key and the listings of "+string(m.Code),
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

// writeCopyMakerFiles writes a seal and the certificates to the directory of the issuer's copy
// maker.
func (s *counterScenario) writeCopyMakerFiles(licenceIssuer *issuer) error {
	dir := filepath.Join(s.homeProvince.Dir(), licenceIssuer.copyMaker.ID)
	seal, err := s.homeProvince.makeSeal(licenceIssuer.copyMaker)
	if err != nil {
		return err
	}

	return errors.Join(
		keydir.WriteFile(filepath.Join(dir, authority.SealFile), seal),
		keydir.WriteCertificate(filepath.Join(dir, authority.CertificateFile), licenceIssuer.copyMaker.certificate),
		keydir.WriteCertificate(filepath.Join(dir, authority.OriginalSignersFile), licenceIssuer.certificate),
	)
}

func (s *counterScenario) startStore(ctx context.Context) error {
	for _, a := range s.issuers() {
		if err := s.writeCopyMakerFiles(a); err != nil {
			return err
		}
	}

	if err := s.storeProcess.Start(); err != nil {
		return err
	}

	return localnet.Retry(ctx, "the licence store", localnet.Timeout, func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.storeAddress)
		if err != nil {
			return err
		}

		return conn.Close()
	}, &s.storeProcess)
}
