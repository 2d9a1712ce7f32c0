package browsertest

import (
	"context"
	"net/http"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

// SignIn waits for the sign-in form, submits an access token, and waits until the form has gone.
func (p *Page) SignIn(token string) {
	p.t.Helper()
	p.Fill("#signin-token", token)
	p.SendKeys(kb.Enter)
	p.WaitFor(`!document.querySelector("#signin-token")`)
}

// EndSession ends the session without telling the page. The node then responds as it does after the
// session has expired.
func (p *Page) EndSession() {
	p.t.Helper()
	p.Eval(`import("/console/lib/session.js").then((session) => session.signOut())`, nil)
}

// AsOperator takes the place of an authority's code in AddToken, to request an operator's token.
const AsOperator = ""

// AddToken adds an access token for authority, which is a code or AsOperator, to the cluster of n
// and returns it. AddToken waits until n and otherNodes accept the token.
func AddToken(t testing.TB, n *nodetest.Node, name, authority string, otherNodes ...*nodetest.Node) (token string) {
	t.Helper()
	var err error
	if authority == AsOperator {
		token, err = n.AddOperator(name)
	} else {
		token, err = n.AddToken(access.Principal{Name: name, Authority: authority})
	}

	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), *waitTimeout)
	defer cancel()

	for _, n := range append(otherNodes, n) {
		err := nodetest.WaitFor(ctx, "the node accepts the token",
			func() (bool, error) { return acceptsToken(ctx, n, token) })
		if err != nil {
			t.Fatal(err)
		}
	}

	return token
}

func acceptsToken(ctx context.Context, n *nodetest.Node, token string) (bool, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, n.Client.BaseURL()+"/v1/session", nil)
	if err != nil {
		return false, err
	}

	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return false, err
	}

	return resp.StatusCode == http.StatusOK, resp.Body.Close()
}
