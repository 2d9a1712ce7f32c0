package scenarios_test

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/session"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A head key must not give access to the console. Of the session tickets forged with each key, only
// the one from the cluster secret is accepted.
func TestOnlyTheClusterSecretMakesSessions(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		nodes, token := startWithOperator(t, nodetest.ClusterPlan{Province: home})
		cfg := &nodes[0].Config
		tokens := trusttest.Must(access.OpenTokens(nodes[0].Settings.DraftFile))
		for _, file := range append(slices.Clone(cfg.Keys.HeadFiles), cfg.Keys.SecretFile) {
			privateKey := trusttest.Must(keyfile.LoadSM2(file, nodetest.Protector))
			ticketKey := trusttest.Must(privateKey.DeriveKey("hutong/v1/session/" + string(home)))
			sessions := session.New(session.Config{TicketKey: ticketKey, Tokens: tokens, Clock: time.Now})
			s := trusttest.Must(sessions.StartWithToken(token))
			req, _ := http.NewRequestWithContext(
				ctx,
				http.MethodGet,
				nodes[0].Client.BaseURL()+"/v1/cluster/members",
				nil,
			)
			req.Header.Set("Authorization", "Bearer "+s.Ticket)
			resp := trusttest.Must(nodes[0].HTTP.Do(req))
			resp.Body.Close()
			if refused := resp.StatusCode == http.StatusUnauthorized; refused == (file == cfg.Keys.SecretFile) {
				t.Errorf("a ticket made with %s: status %d", file, resp.StatusCode)
			}
		}
	})
}
