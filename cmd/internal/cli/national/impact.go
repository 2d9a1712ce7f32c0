package national

import (
	"context"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An impact is the effect of a change of the draft on the provinces' published anchors.
type impact struct {
	Anchors []affectedAnchor  `json:"anchors"`
	Unknown []unknownProvince `json:"unknown"`
}

type affectedAnchor struct {
	Province trust.Province `json:"province"`
	ID       string         `json:"id"`
	Name     string         `json:"name"`
}

// An unknownProvince is one whose trust list could not be read.
type unknownProvince struct {
	Province trust.Province `json:"province"`
	Why      string         `json:"why"`
}

// impactAt applies affected to the trust list that a node has of each published province. node may
// be empty.
func impactAt(
	ctx context.Context,
	f *coordinator.Coordinator,
	node string,
	affected func(*list.Document) []*list.AcceptedAnchor,
) (m impact) {
	if f.LastPublished() == nil {
		return m
	}

	for _, p := range f.LastPublished().Provinces {
		d, err := currentList(ctx, f, node, p.Code)
		if err != nil {
			m.Unknown = append(m.Unknown, unknownProvince{p.Code, cli.ErrorMessage(err)})
			continue
		}

		for _, a := range affected(d) {
			m.Anchors = append(m.Anchors, affectedAnchor{p.Code, a.ID, a.Name})
		}
	}

	return m
}

// currentList fetches the trust list that a province's newest head at node pins, and verifies both.
func currentList(
	ctx context.Context,
	f *coordinator.Coordinator,
	node string,
	code trust.Province,
) (*list.Document, error) {
	if node == "" {
		return nil, errNoNode
	}

	h, err := headAt(ctx, f.CheckHead, node, code)
	if err != nil {
		return nil, err
	}

	d, err := cli.FetchTrustList(ctx, node, code, h.TrustList.Digest)
	if err == nil && d.Province != code {
		return nil, trust.Refuse(trust.ForeignProvince, "trust list of %s, want of %s", d.Province, code)
	}

	return d, err
}

func (m impact) print(w i18n.Printer) {
	for _, a := range m.Anchors {
		w.Printf("%s: this affects anchor %s (%s)\n", a.Province, a.ID, a.Name)
	}

	for _, p := range m.Unknown {
		w.Printf("%s: the effect on its anchors is unknown: %s\n", p.Province, phrase.Message(p.Why))
	}
}
