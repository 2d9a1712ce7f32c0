package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// Validity of the lists.
const (
	nationalDays = 30
	listDays     = 7
)

// found admits the provinces, starts the nodes, publishes all lists and waits until every node
// knows every province.
func (s *story) found(ctx context.Context) (err error) {
	s.heading("Founding the federation")
	s.columnHeadings()
	step := func(name phrase.Text, at trust.Province, do func() error) { // skipped after the first error
		if err != nil {
			return
		}

		start := time.Now()
		if err = do(); err == nil {
			s.add(Line{Step: name, At: string(at), MS: ms(time.Since(start))})
		}
	}

	for _, m := range s.members {
		step(phrase.New("admit %s %s", m.short, m.Code), m.Code, func() error { return s.admit(m) })
	}

	step(phrase.New("national list, 2 of 3 keys"), "", s.signNational)
	step(phrase.New("the nodes run"), "", func() error { return s.launch(ctx) })
	step(phrase.New("national list accepted"), "", func() error { return s.AwaitNational(ctx, 1) })
	for _, m := range s.members {
		step(phrase.New("%s signs its trust list", m.short), m.Code, func() error { return s.publishFirstList(ctx, m) })
	}

	step(phrase.New("all nodes in sync"), "", func() error {
		return s.Await(ctx, "to know every province", localnet.Timeout, knowsAll)
	})

	return err
}

func (w *world) admit(m *member) error {
	types := []string{m.typeCode}
	if m == w.visit.home {
		types = []string{typeIdentity, typeDriving, m.typeCode}
	}

	err := w.coordinator.AdmitProvince(m.Province, coordinator.AdmissionTerms{Types: types})
	for _, p := range w.patternsOf(m) {
		if err == nil {
			err = w.coordinator.GrantCodePrefix(m.Code, pattern.Grant{Start: p.Start, Kind: p.Kind}, false, now())
		}
	}

	return err
}

// catalogue names the types of the demo. It is an example, not the state's catalogue.
var catalogue = national.Catalogue{
	{Code: typeIdentity, NameZH: "居民身份证", NameEN: "Resident identity card", DefinedBy: "公安部", Kind: "身份证"},
	{Code: typeDriving, NameZH: "机动车驾驶证", NameEN: "Driving licence", DefinedBy: "公安部", Kind: "驾驶证"},
	{
		Code:      typeBuilder,
		NameZH:    "二级建造师注册证书",
		NameEN:    "Builder's registration, second class",
		DefinedBy: "住房和城乡建设部",
	},
	{Code: typeTitle, NameZH: "不动产权证书", NameEN: "Property title", DefinedBy: "自然资源部"},
}

func (w *world) signNational() (err error) {
	if err := w.coordinator.PutTypes(catalogue, now()); err != nil {
		return err
	}

	_, err = w.coordinator.SignList(nationalDays)
	return err
}

// configure gives a province the national list, writes its settings and installs its nodes' bundles.
func (w *world) configure(ctx context.Context, m *member) error {
	if err := w.coordinator.DeliverNationalList(m.Province); err != nil {
		return err
	}

	var shared config.Config
	own := founding.Section{}
	if err := w.visit.configure(m, &shared); err != nil {
		return err
	}

	if w.gm != nil {
		if err := w.gm.protect(ctx, m, &shared, own); err != nil {
			return err
		}
	}

	// Each process would test and build its SM2 tables, which pays only after thousands of
	// verdicts. SelfTest keeps them.
	if m.cluster.Nodes[0].Binary != "" {
		own["all"] = founding.Section{"verify": founding.Section{"tablesOff": true}}
	}

	if err := m.WriteSettings(&shared, own); err != nil {
		return err
	}

	err := m.InstallNodes(m.cluster.Nodes)
	for _, n := range m.cluster.Nodes {
		n.Config.Cluster.RaftHeartbeat = config.Duration(raftHeartbeat)
		n.Config.Federation.ExchangeInterval = config.Duration(exchange)
	}

	return err
}

// launch starts the nodes and waits until each node knows its leader.
func (w *world) launch(ctx context.Context) error {
	for _, m := range w.members {
		if err := w.configure(ctx, m); err != nil {
			return err
		}
	}

	if w.gm != nil {
		if err := w.gm.protectStore(ctx, &w.visit); err != nil {
			return err
		}
	}

	if err := w.Start(); err != nil {
		return err
	}

	return w.Await(ctx, "to know its leader", localnet.Timeout, func(n *localnet.Node, ctx context.Context) error {
		state, err := n.Client.Node(ctx)
		if err == nil && state.Leader == "" {
			err = errors.New("no leader yet")
		}

		return err
	})
}

// publishFirstList grants the authorities of m. The sealed documents of 上海 have no status log,
// which their verdicts report.
func (w *world) publishFirstList(ctx context.Context, m *member) error {
	types := []string{m.typeCode}
	sealed := []string{ofd.Format, pdf.Format}
	grants := map[*issuer]province.AnchorGrant{m.authority: {Types: types, Formats: []string{qrcode.FormatHT1}}}
	if m.sealer != nil {
		grants[m.sealer] = province.AnchorGrant{Types: types, Formats: sealed, StatusCoverage: list.CoverageNone}
		grants[m.sealMaker] = province.AnchorGrant{
			Roles:          []list.Role{list.RoleSealMaker},
			Formats:        sealed,
			StatusCoverage: list.CoverageNone,
		}
	}

	if m == w.visit.home {
		grants[m.sealer] = province.AnchorGrant{Types: types, Formats: sealed, StatusSigner: list.SignerOperator}
		grants[w.visit.police] = province.AnchorGrant{Types: []string{typeIdentity, typeDriving}, Formats: sealed}
		for _, a := range w.visit.issuers() {
			grants[a.copyMaker] = province.AnchorGrant{Types: grants[a].Types, Roles: []list.Role{list.RoleCopyMaker}}
		}
	}

	for a, g := range grants {
		if m.operated && a == m.authority {
			g.StatusSigner = list.SignerOperator
		}

		g.GrantedSince = now().Add(-10 * time.Minute)
		anchor, err := m.GrantAnchor(a.ID, g)
		if err != nil {
			return err
		}

		a.certificate = anchor.Certificate
	}

	for _, p := range w.patternsOf(m) {
		if err := m.TrustList.AddCode(p, now()); err != nil {
			return err
		}
	}

	if m == w.visit.home {
		err := m.TrustList.SetCounterFields(list.CounterFields{Type: typeDriving, Fields: []string{vehicleClass}}, now())
		if err != nil {
			return err
		}
	}

	return w.publishList(ctx, m)
}

// publishList signs and publishes the next trust list of m.
func (w *world) publishList(ctx context.Context, m *member) error {
	return m.PublishList(ctx, m.cluster, listDays)
}

// knowsAll returns an error unless n has a trust list and a fresh head of every province.
func knowsAll(n *localnet.Node, ctx context.Context) error {
	for _, c := range cast {
		switch p, _, err := n.ProvinceState(ctx, c.code); {
		case err != nil:
			return err
		case p.Freshness != "fresh" || p.TrustList == 0:
			return fmt.Errorf("missing: %s %s %s", p.Province, p.Freshness, p.LastError)
		case len(p.RefusedAnchors) > 0:
			return localnet.Permanent(fmt.Errorf("an anchor of %s is rejected: %s", p.Province, p.RefusedAnchors[0].Detail))
		}
	}

	return nil
}
