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

// An anchorImpact is the effect of a change to the draft on the provinces' published anchors.
type anchorImpact struct {
	Anchors []affectedAnchor     `json:"anchors"`
	Unknown []unassessedProvince `json:"unknown"`
}

type affectedAnchor struct {
	Province trust.Province `json:"province"`
	ID       string         `json:"id"`
	Name     string         `json:"name"`
}

// An unassessedProvince is a province whose trust list could not be read.
type unassessedProvince struct {
	Province trust.Province `json:"province"`
	Why      string         `json:"why"`
}

// assessImpact calls affectedAnchors on the trust list that a node has for each published province.
// node may be empty.
func assessImpact(
	ctx context.Context,
	coord *coordinator.Coordinator,
	node string,
	affectedAnchors func(*list.Document) []*list.AcceptedAnchor,
) (result anchorImpact) {
	if coord.LastPublished() == nil {
		return result
	}

	for _, p := range coord.LastPublished().Provinces {
		trustList, err := fetchCurrentTrustList(ctx, coord, node, p.Code)
		if err != nil {
			result.Unknown = append(result.Unknown, unassessedProvince{p.Code, cli.ErrorMessage(err)})
			continue
		}

		for _, a := range affectedAnchors(trustList) {
			result.Anchors = append(result.Anchors, affectedAnchor{p.Code, a.ID, a.Name})
		}
	}

	return result
}

// fetchCurrentTrustList fetches the trust list that a province's newest head at node pins, and
// verifies both.
func fetchCurrentTrustList(
	ctx context.Context,
	coord *coordinator.Coordinator,
	node string,
	province trust.Province,
) (*list.Document, error) {
	if node == "" {
		return nil, errNoNode
	}

	h, err := fetchHead(ctx, coord.CheckHead, node, province)
	if err != nil {
		return nil, err
	}

	trustList, err := cli.FetchTrustList(ctx, node, province, h.TrustList.Digest)
	if err != nil {
		return trustList, err
	}

	if trustList.Province != province {
		return nil, trust.Refuse(trust.ForeignProvince, "the trust list belongs to %s, expected %s",
			trustList.Province, province)
	}

	return trustList, nil
}

func (ai anchorImpact) print(w i18n.Printer) {
	for _, a := range ai.Anchors {
		w.Printf("%s: this affects anchor %s (%s)\n", a.Province, a.ID, a.Name)
	}

	for _, p := range ai.Unknown {
		w.Printf("%s: the effect on its anchors is unknown: %s\n", p.Province, phrase.Message(p.Why))
	}
}
