package demo

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/query"
)

const portalPurpose = "办理居住证"

// requestCardCopy makes the queries of the service hall's portal. It implements
// phone.Config.RequestCardCopy.
func (s *counterScenario) requestCardCopy(ctx context.Context, consentID string) (api.Answer, error) {
	node := s.counterProvince.counterClient(ctx)
	consentQuery := api.Query{
		Operation:  query.OpConsent,
		Province:   s.homeProvince.Code,
		Identifier: s.identityCardID,
		Purpose:    portalPurpose,
		Consent:    query.ConsentRequest{ID: consentID},
	}
	if consentID == "" {
		consentQuery.Consent.Operation = query.OpCopy
	}

	answer, err := node.Query(ctx, s.clerk.token, consentQuery)
	if err != nil || answer.Consent == nil || len(answer.Consent.Grants) == 0 {
		return answer, err
	}

	return node.Query(ctx, s.clerk.token, api.Query{
		Operation:  query.OpCopy,
		Identifier: s.identityCardID,
		Purpose:    portalPurpose,
		Format:     "pdf",
		HolderCode: answer.Consent.Grants[0].HolderCode,
	})
}
