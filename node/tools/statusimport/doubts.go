package statusimport

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func doubtKey(kind string, subject trust.Subject) string { return kind + subject.String() }

// ReadDoubts returns the authority's statuses that are in doubt at a node. The keys sort by kind,
// and then by subject. Errors are those of the client.
func ReadDoubts(
	ctx context.Context,
	nodeClient *client.Client,
	token string,
	province trust.Province,
	authority string,
) (map[string]api.Change, error) {
	feed := client.Feed{Client: nodeClient, Token: token, Province: province, OnlyInDoubt: true}
	doubts := map[string]api.Change{}
	var err error
	for page := (api.ChangePage{More: true}); page.More; {
		page, err = feed.Page(ctx, page.Next, 0)
		if err != nil {
			return nil, err
		}

		if page.Reset != "" {
			clear(doubts)
		}

		for _, change := range page.Changes {
			key := doubtKey(change.Kind, change.Subject)
			switch {
			case change.Authority != authority:
			case !change.InDoubtAfter.IsZero():
				doubts[key] = change
			case change.Status != statuslog.StatusInDoubt:
				delete(doubts, key)
			case change.Void && !doubts[key].Event.IsFinal():
				doubts[key] = change
			}
		}
	}

	return doubts, nil
}
