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
	credentialType = "11100000000013338W001"
	maxHeadDays    = 7
	anchorDays     = 5 * 365 // lifetime of an authority's certificate
)

var codes = []trust.Province{"310000", "330000", "440000", "510000", "610000"}

// found creates and starts the federation on day 0, with the functions that the commands use.
func (w *world) found(ctx context.Context) (err error) {
	if err := w.clock.setBack(w.Days); err != nil {
		return err
	}

	// few rounds suffice for a random passphrase
	w.protector = keyfile.Protector{Passphrase: []byte(rand.Text()), Rounds: 2048}

	// The authorities are old enough that their certificates expire after nine tenths of the run.
	since := w.now().Add(time.Duration(w.Days*9/10-anchorDays) * day)
	policy := national.Policy{
		Clocks:        national.Clocks{HeadInterval: 3600, MaxHeadAge: maxHeadDays * 86400, Grace: 86400},
		Skew:          3600,
		FormatVersion: 1,
	}
	options := coordinator.Options{Operator: "Hutong soak", Policy: policy, RootNotBefore: since}
	w.coordinator, err = founding.CreateCoordinator(filepath.Join(w.Dir, "national"), w.protector, options, w.now)
	if err != nil {
		return err
	}

	for _, code := range codes[:w.Provinces] {
		if err := w.admit(code, since); err != nil {
			return err
		}
	}

	if _, err := w.coordinator.SignList(listDays); err != nil {
		return err
	}

	if err := localnet.Parallel(w.members, func(m *member) error { return w.launch(m, since) }); err != nil {
		return err
	}

	if err := localnet.Parallel(w.members, func(m *member) error { return w.publishList(ctx, m) }); err != nil {
		return err
	}

	return each(ctx, w.settle, w.changeStatuses)
}

func (w *world) admit(code trust.Province, since trust.Time) (err error) {
	const nodes = 3
	m := new(member)
	for range nodes {
		n := &localnet.Node{Binary: w.Binary}
		m.servers = append(m.servers, &server{Node: n, profiles: freeports.Address(), old: len(w.members) > 0})
	}

	m.Province, err = w.coordinator.CreateProvince(filepath.Join(w.Dir, string(code)), w.protector, code, nodes)
	if err != nil {
		return err
	}

	w.members = append(w.members, m)
	return w.coordinator.AdmitProvince(m.Province, coordinator.AdmissionTerms{MemberSince: since})
}

func (w *world) launch(m *member, since trust.Time) (err error) {
	if err := w.coordinator.DeliverNationalList(m.Province); err != nil {
		return err
	}

	// TLS uses the system's clock. These certificates are valid by that clock, and due for renewal
	// by the soak's.
	if err := m.RenewCertificates(w.protector, time.Now().Add((2-clustertls.DefaultValidityDays)*day)); err != nil {
		return err
	}

	if err := w.addIssuer(m, since); err != nil {
		return err
	}

	a := m.authority.Request
	m.forger, err = authority.Create(filepath.Join(m.Dir(), "forger"), w.protector, m.Code, a.Authority, a.Name, a.ID)
	if err != nil {
		return err
	}

	if m.token, err = access.AddToken(m.TokensFile(), "issuer", a.Authority); err != nil {
		return err
	}

	if m.operator, err = access.AddOperatorToken(m.TokensFile(), "soak"); err != nil {
		return err
	}

	shared := &config.Config{Records: config.Records{Keep: config.Duration(time.Duration(w.Days/4) * day)}}
	own := founding.Section{"all": founding.Section{"disk": founding.Section{"cacheMiB": 40}}}
	if err := m.WriteSettings(shared, own); err != nil {
		return err
	}

	if err := m.install(); err != nil {
		return err
	}

	for _, s := range m.servers {
		c := &s.Config
		c.Cluster.RaftHeartbeat = config.Duration(500 * time.Millisecond)
		c.Federation.ExchangeInterval = config.Duration(time.Second)
		c.Disk.FailureTimeout = config.Duration(waitTimeout)
		c.Disk.ReserveMiB = new(0)
		err = errors.Join(err, s.start())
	}

	return err
}

// install gives all nodes of m their newest bundles.
func (m *member) install() error {
	nodes := make([]*localnet.Node, len(m.servers))
	for i, s := range m.servers {
		nodes[i] = s.Node
	}

	return m.InstallNodes(nodes)
}

// addIssuer gives the province's authority new keys and adds their anchor to the draft.
func (w *world) addIssuer(m *member, since trust.Time) (err error) {
	m.issuers++
	id := fmt.Sprint("issuer-", m.issuers)
	if m.authority, err = m.CreateAuthority(w.protector, 1, id, "住房和城乡建设厅"); err != nil {
		return err
	}

	request, err := os.ReadFile(filepath.Join(m.Dir(), id, authority.RequestFile))
	if err != nil {
		return err
	}

	// A certificate's lifetime counts from its issuance, so that is dated back too.
	_, err = m.TrustList.AddAnchor(
		request,
		province.AnchorGrant{Types: []string{credentialType}, Formats: []string{qrcode.FormatHT1}},
		w.protector,
		since,
	)
	return err
}

// publishNational sends the next national list to one province. The others must fetch it.
func (w *world) publishNational(ctx context.Context) error {
	signed, err := w.coordinator.SignList(listDays)
	if err != nil {
		return err
	}

	for _, m := range w.members {
		if err := w.coordinator.DeliverNationalList(m.Province); err != nil {
			return err
		}
	}

	return w.members[0].cluster().PublishNational(ctx, signed)
}

func (w *world) publishList(ctx context.Context, m *member) error {
	return m.PublishList(ctx, m.cluster(), listDays)
}
