package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func Example() {
	n := startNode()
	defer n.stop()

	c, err := client.New(n.address, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	for _, credential := range []string{n.credential, "a shopping list"} {
		v, err := c.Verify(context.Background(), verdict.Request{Credential: credential})
		if err != nil {
			log.Fatal(err) // no verdict
		}

		fmt.Println(v.Result)
	}

	// Output:
	// valid
	// not-read
}

// An authority revokes a credential. The key makes it safe to repeat the call, and the receipt's
// index makes the node answer from a state that includes the revocation.
func ExampleClient_PushEventsOnce() {
	n := startNode()
	ctx := context.Background()
	defer n.stop()

	c, err := client.New(n.address, client.Config{HTTP: &http.Client{Timeout: time.Minute}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	key := client.NewIdempotencyKey()
	events := api.Events{Authority: n.authority, Events: []api.Event{{Handle: n.handle, Status: "revoked"}}}
	receipt, err := client.RetryWhileBusy(ctx, func() (api.Receipt, error) {
		return c.PushEventsOnce(ctx, n.token, key, events)
	})
	if err != nil {
		log.Fatal(err)
	}

	v, err := c.Verify(ctx, verdict.Request{Credential: n.credential, Index: receipt.Index})
	if err != nil {
		log.Fatal(err)
	}

	fmt.Println(v.Result, v.HasCode("credential-revoked"))
	// Output: invalid true
}

func ExampleProblemError() {
	n := startNode()
	defer n.stop()

	c, err := client.New(n.address, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	_, err = c.PushEvents(context.Background(), "ht_guessed", api.Events{})
	if p, refused := errors.AsType[*client.ProblemError](err); refused {
		fmt.Println(p.Status, p.Code)
	}

	// Output: 401 unauthorized
}

// An exampleNode serves a province with one authority, which has issued one credential.
type exampleNode struct {
	address            string
	credential, handle string
	authority, token   string
	operatorToken      string
	stop               func()
}

func startNode() exampleNode {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()

	dir := trusttest.Must(os.MkdirTemp("", "client"))
	p := trusttest.Must(sample.Open(ctx, sample.Config{Dir: filepath.Join(dir, "data"), IssuerCount: 1}))
	issuer := p.Issuers[0]
	tokens := filepath.Join(dir, "access.yaml")
	credential, handle := issuer.Issue()
	n := exampleNode{
		credential:    credential,
		handle:        fmt.Sprintf("%x", handle),
		authority:     issuer.Code,
		token:         trusttest.Must(access.AddToken(tokens, issuer.ID, issuer.Code)),
		operatorToken: trusttest.Must(access.AddOperatorToken(tokens, "operator")),
	}
	server := httptest.NewServer(apitest.NewAPIServer(p, trusttest.Must(access.OpenTokens(tokens))))
	n.address = server.URL
	n.stop = func() {
		server.Close()
		if err := errors.Join(p.Close(), os.RemoveAll(dir)); err != nil {
			log.Fatal(err)
		}
	}

	return n
}
