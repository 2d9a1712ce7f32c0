package soak

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	credentialType     = "11100000000013338W001"
	maxHeadAgeDays     = 7
	anchorLifetimeDays = 5 * 365 // lifetime of an authority's certificate
)

var provinceCodes = []trust.Province{"310000", "330000", "440000", "510000", "610000"}

// createFederation creates and starts the federation on day 0, with the functions that the commands
// use.
func (w *world) createFederation(ctx context.Context) (err error) {
	if err := w.clock.setBack(w.Days); err != nil {
		return err
	}

	// few rounds suffice for a random passphrase
	w.protector = keyfile.Protector{Passphrase: []byte(rand.Text()), Rounds: 2048}

	// The authorities are old enough that their certificates expire after nine tenths of the run.
	validFrom := w.now().Add(time.Duration(w.Days*9/10-anchorLifetimeDays) * day)
	policy := national.Policy{
		Clocks:        national.Clocks{HeadInterval: 3600, MaxHeadAge: maxHeadAgeDays * 86400, Grace: 86400},
		Skew:          3600,
		FormatVersion: national.NewestFormatVersion,
	}
	options := coordinator.Options{OperatorName: "Hutong soak", Policy: policy, RootNotBefore: validFrom}
	w.coordinator, err = founding.CreateCoordinator(filepath.Join(w.Dir, "national"), w.protector, options, w.now)
	if err != nil {
		return err
	}

	for _, provinceCode := range provinceCodes[:w.Provinces] {
		if err := w.admitProvince(provinceCode, validFrom); err != nil {
			return err
		}
	}

	if _, err := w.coordinator.SignNationalList(listLifetimeDays); err != nil {
		return err
	}

	if err := localnet.Parallel(w.members, func(m *member) error { return w.startProvince(m, validFrom) }); err != nil {
		return err
	}

	if err := localnet.Parallel(w.members, func(m *member) error { return w.publishTrustList(ctx, m) }); err != nil {
		return err
	}

	return runSteps(ctx, w.waitForAgreement, w.changeStatuses)
}

func (w *world) admitProvince(provinceCode trust.Province, validFrom trust.Time) (err error) {
	const clusterSize = 3
	m := new(member)
	for range clusterSize {
		n := &localnet.Node{Binary: w.Binary}
		m.servers = append(
			m.servers,
			&server{Node: n, profilerAddress: freeports.Address()},
		)
	}

	m.Province, err = w.coordinator.CreateProvince(
		filepath.Join(w.Dir, string(provinceCode)),
		w.protector,
		provinceCode,
		clusterSize,
	)
	if err != nil {
		return err
	}

	w.members = append(w.members, m)
	return w.coordinator.AdmitProvince(m.Province, coordinator.AdmissionTerms{MemberSince: validFrom})
}

func (w *world) startProvince(m *member, validFrom trust.Time) (err error) {
	if err := w.coordinator.DeliverNationalList(m.Province); err != nil {
		return err
	}

	// TLS uses the system's clock. These certificates are valid by that clock, and due for renewal
	// by the simulated clock.
	if err := m.RenewCertificates(w.protector, time.Now().Add((2-clustertls.DefaultValidityDays)*day)); err != nil {
		return err
	}

	if err := w.addIssuer(m, validFrom); err != nil {
		return err
	}

	request := m.authority.Request
	m.forger, err = authority.Create(
		filepath.Join(m.Dir(), "forger"),
		w.protector,
		m.Code,
		request.Authority,
		request.Name,
		request.ID,
	)
	if err != nil {
		return err
	}

	if m.authorityToken, err = access.AddToken(m.AccessFilePath(), "issuer", request.Authority); err != nil {
		return err
	}

	if m.operatorToken, err = access.AddOperatorToken(m.AccessFilePath(), "soak"); err != nil {
		return err
	}

	sharedSettings := &config.Config{Records: config.Records{Keep: config.Duration(time.Duration(w.Days/4) * day)}}
	nodeSettings := founding.YAMLSection{"all": founding.YAMLSection{"disk": founding.YAMLSection{"cacheMiB": 40}}}
	if err := m.WriteSettings(sharedSettings, nodeSettings); err != nil {
		return err
	}

	if err := m.installBundles(); err != nil {
		return err
	}

	for _, s := range m.servers {
		cfg := &s.Config
		cfg.Cluster.RaftHeartbeat = config.Duration(500 * time.Millisecond)
		cfg.Federation.ExchangeInterval = config.Duration(time.Second)
		cfg.Disk.FailureTimeout = config.Duration(waitTimeout)
		cfg.Disk.ReserveMiB = new(0)
		err = errors.Join(err, s.start())
	}

	return err
}

// installBundles gives all nodes of m their newest bundles.
func (m *member) installBundles() error {
	nodes := make([]*localnet.Node, len(m.servers))
	for i, s := range m.servers {
		nodes[i] = s.Node
	}

	return m.InstallNodes(nodes)
}

// addIssuer gives the province's authority new keys and adds their anchor to the draft.
func (w *world) addIssuer(m *member, validFrom trust.Time) (err error) {
	m.issuerCount++
	id := fmt.Sprint("issuer-", m.issuerCount)
	if m.authority, err = m.CreateAuthority(w.protector, 1, id, "住房和城乡建设厅"); err != nil {
		return err
	}

	request, err := os.ReadFile(filepath.Join(m.Dir(), id, authority.RequestFile))
	if err != nil {
		return err
	}

	// A certificate's lifetime counts from its issuance, so the issuance is backdated too.
	_, err = m.TrustList.AddAnchor(
		request,
		province.AnchorGrant{Types: []string{credentialType}, Formats: []string{qrcode.FormatHT1}},
		w.protector,
		validFrom,
	)
	return err
}

// publishNationalList sends the next national list to one province. The others must fetch it.
func (w *world) publishNationalList(ctx context.Context) error {
	signedList, err := w.coordinator.SignNationalList(listLifetimeDays)
	if err != nil {
		return err
	}

	for _, m := range w.members {
		if err := w.coordinator.DeliverNationalList(m.Province); err != nil {
			return err
		}
	}

	return w.members[0].cluster().PublishNational(ctx, signedList)
}

func (w *world) publishTrustList(ctx context.Context, m *member) error {
	return m.PublishTrustList(ctx, m.cluster(), m.operatorToken, listLifetimeDays)
}
