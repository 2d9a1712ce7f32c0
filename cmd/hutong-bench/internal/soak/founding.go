package soak

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/authority"
	"github.com/hutong-project/hutong/cmd/internal/ceremony/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/ceremony/province"
	"github.com/hutong-project/hutong/cmd/internal/ceremony/signing"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/channel/clustertls"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/node/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	credentialType = "11100000000013338W001"
	maxHeadDays    = 7
	anchorDays     = 5 * 365 // lifetime of an authority's certificate
)

var codes = []trust.Province{"310000", "330000", "440000", "510000", "610000"}

// found creates and starts the federation on day 0, with the ceremonies that the commands use.
func (w *world) found(ctx context.Context) (err error) {
	if err := w.clock.setBack(w.Days); err != nil {
		return err
	}
	w.guard = keyfile.Under(rand.Text())
	// The authorities are old enough that their certificates expire after nine tenths of the run.
	since := w.now().Add(time.Duration(w.Days*9/10-anchorDays) * day)
	policy := national.Policy{Clocks: national.Clocks{HeadInterval: 3600, MaxHeadAge: maxHeadDays * 86400, Grace: 86400}, Skew: 3600, FormatVersion: 1}
	options := coordinator.Options{Operator: "Hutong soak", Policy: policy, Since: since}
	if w.coordinator, err = coordinator.Create(filepath.Join(w.Dir, "national"), w.guard, options, w.now()); err != nil {
		return err
	}
	for _, code := range codes[:w.Provinces] {
		if err := w.admit(code, since); err != nil {
			return err
		}
	}
	signed, err := w.signNational()
	if err != nil {
		return err
	}
	if err := localnet.Parallel(w.members, func(m *member) error { return w.launch(m, since) }); err != nil {
		return err
	}
	if err := localnet.Parallel(w.members, func(m *member) error { return m.cluster().PublishNational(ctx, signed) }); err != nil {
		return err
	}
	if err := localnet.Parallel(w.members, func(m *member) error { return w.publishList(ctx, m) }); err != nil {
		return err
	}
	return each(ctx, w.settle, w.changeStatuses)
}

func (w *world) admit(code trust.Province, since trust.Time) error {
	m, options := new(member), province.Options{Code: code}
	ports, err := freeports.Take(3 * 4)
	if err != nil {
		return err
	}
	for p := range slices.Chunk(ports, 4) {
		options.Nodes = append(options.Nodes, province.Addresses{Host: "127.0.0.1", Raft: p[0], P2P: p[1], API: p[2]})
		n := &localnet.Node{Binary: w.Binary, Env: []string{keyfile.PassphraseVariable + "=" + string(w.guard.Passphrase)}}
		m.servers = append(m.servers, &server{Node: n, profiles: fmt.Sprint("127.0.0.1:", p[3]), old: len(w.members) > 0})
	}
	if m.Province, err = province.Create(filepath.Join(w.Dir, string(code)), w.guard, options); err != nil {
		return err
	}
	w.members = append(w.members, m)
	request, err := os.ReadFile(filepath.Join(m.Dir(), province.RequestFile))
	if err != nil {
		return err
	}
	_, err = w.coordinator.Admit(request, coordinator.Terms{Since: since}, w.guard, w.now())
	return err
}

func (w *world) launch(m *member, since trust.Time) error {
	files, err := w.importNational(m)
	if err != nil {
		return err
	}
	// TLS uses the system's clock. These certificates are valid by that clock, and due for renewal by the soak's.
	if _, err := m.Cluster.Renew(w.guard, time.Now().Add((2-clustertls.DefaultDays)*day)); err != nil {
		return err
	}
	if err := w.addIssuer(m, since); err != nil {
		return err
	}
	a := m.authority.Request
	if m.forger, err = authority.Create(filepath.Join(m.Dir(), "forger"), w.guard, m.Code, a.Authority, a.Name, a.ID); err != nil {
		return err
	}
	if m.token, err = access.AddToken(m.TokensFile(), "issuer", a.Authority); err != nil {
		return err
	}
	if m.operator, err = access.AddOperatorToken(m.TokensFile(), "operator"); err != nil {
		return err
	}
	for i, s := range m.servers {
		c := m.Cluster.NodeConfig(i)
		c.Cluster.Heartbeat, c.Federation.Exchange = config.Duration(500*time.Millisecond), config.Duration(time.Second)
		c.Disk.Limit, c.Disk.ReserveMiB, c.API.Rate = config.Duration(patience), new(0), config.Rate{}
		c.Disk.CacheMiB, c.Records.Keep = 8, config.Duration(time.Duration(w.Days/4)*day)
		s.Name, s.ConfigFile, s.Config = m.State.Nodes[i].ID, files[i], c
		if err := errors.Join(s.Configure(), s.start()); err != nil {
			return err
		}
	}
	return nil
}

// addIssuer gives the province's authority new keys and adds their anchor to the draft.
func (w *world) addIssuer(m *member, since trust.Time) error {
	code, err := identifier.MakeUSCC("11", string(m.Code), "00000001")
	if err != nil {
		return err
	}
	m.issuers++
	id := fmt.Sprint("issuer-", m.issuers)
	if m.authority, err = authority.Create(filepath.Join(m.Dir(), id), w.guard, m.Code, string(code), "住房和城乡建设厅", id); err != nil {
		return err
	}
	request, err := os.ReadFile(filepath.Join(m.Dir(), id, authority.RequestFile))
	if err != nil {
		return err
	}
	_, err = m.List.AddAnchor(request, province.AnchorGrant{Types: []string{credentialType}, Formats: formats, Since: since}, w.guard, w.now())
	return err
}

func (w *world) signNational() ([]byte, error) {
	for i := range w.coordinator.Draft.Threshold {
		if _, err := w.coordinator.Sign(w.coordinator.KeyFile(i), w.guard, w.now(), signing.DefaultDays); err != nil {
			return nil, err
		}
	}
	signed, err := w.coordinator.ToPublish()
	if err != nil {
		return nil, err
	}
	return signed.Raw, w.coordinator.Published()
}

// publishNational sends the next national list to one province. The others must fetch it.
func (w *world) publishNational(ctx context.Context) error {
	signed, err := w.signNational()
	if err != nil {
		return err
	}
	for _, m := range w.members {
		if _, err := w.importNational(m); err != nil {
			return err
		}
	}
	return w.members[0].cluster().PublishNational(ctx, signed)
}

func (w *world) importNational(m *member) (configurations []string, err error) {
	ca, err := os.ReadFile(w.coordinator.CertificateFile(m.Code))
	if err != nil {
		return nil, err
	}
	return m.ImportNational(w.coordinator.Last().Raw, ca)
}

func (w *world) publishList(ctx context.Context, m *member) error {
	if _, err := m.List.Sign(m.ListKeyFile(0), w.guard, w.now(), signing.DefaultDays); err != nil {
		return err
	}
	signed, err := m.List.ToPublish()
	if err != nil {
		return err
	}
	if err := m.cluster().PublishList(ctx, signed.Raw); err != nil {
		return err
	}
	return m.List.Published()
}
