//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/keyservertest"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A signed write is accepted at either node, but cannot be replayed, even after a restart, or sent
// with a different body. Signed reads need no quorum. The officer's key is in a key server, which
// has a real socket, so the test runs on the real clock.
func TestSignedRequestsInACluster(t *testing.T) {
	nodes, _ := startWithOperator(t, nodetest.ClusterPlan{Province: home, NodeCount: 2})
	file := filepath.Join(t.TempDir(), "li.pem")
	protector := keyfile.Protector{KeyServer: keyservertest.Start(t).Client}
	certificate := trusttest.Must(login.CreateCertificate(file, "li", 1, protector))
	principal := access.Principal{Name: "li", Role: access.RoleOperator}
	if err := nodes[0].EnrolCertificate(principal, certificate); err != nil {
		t.Fatal(err)
	}

	signer := trusttest.Must(login.LoadSigner(file, home, protector))
	var first api.Challenge
	_ = json.Unmarshal(trusttest.Must(nodes[0].Client.FetchRaw(t.Context(), "/v1/session/challenge")), &first)
	const (
		writePath = "/v1/cluster/join-tokens"
		body      = `{"seconds":60}`
	)
	signedHeader := func(path string) http.Header {
		r := trusttest.Must(http.NewRequest(http.MethodPost, path, nil))
		return trusttest.Must(r.Header, signer.Sign(r, []byte(body), first.Challenge, time.Now()))
	}

	postExpecting := func(n *nodetest.Node, path string, header http.Header, body, want string) error {
		r := trusttest.Must(http.NewRequest(http.MethodPost, n.Client.BaseURL()+path, strings.NewReader(body)))
		r.Header = header
		r.Close = true
		resp := trusttest.Must(n.HTTP.Do(r))
		defer resp.Body.Close()

		if got, _ := io.ReadAll(resp.Body); !bytes.Contains(got, []byte(want)) {
			return errors.New(path + " at " + n.Name + " = " + string(got) + ", want " + want)
		}

		return nil
	}

	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}

	var usedHeader http.Header
	for _, n := range nodes { // one forwards to the leader, and one uses the other's challenge
		must(localnet.Retry(t.Context(), writePath, time.Minute, func(context.Context) error {
			usedHeader = signedHeader(writePath)
			return postExpecting(n, writePath, usedHeader, body, access.TokenPrefix)
		}))

		must(
			postExpecting(nodes[0], writePath, usedHeader, body, "replayed"),
			postExpecting(nodes[1], writePath, usedHeader, body, "replayed"),
		)
	}

	for _, path := range []string{writePath, "/v1/verify", "/v1/verify/batch", "/v1/trust-lists"} {
		must(postExpecting(nodes[0], path, signedHeader(path), `{"seconds":99}`, "wrong-signature"))
	}

	must(postExpecting(nodes[1], "/v1/session", signedHeader("/v1/session"), body, `"name":"li"`),
		postExpecting(nodes[1], "/v1/verify/batch", signedHeader("/v1/verify/batch"), body, `"line":1`),
		postExpecting(nodes[0], writePath, http.Header{api.LoginHeader: {"tlcp"}}, body, "no-certificate"))

	sendSignedRead := func(n *nodetest.Node) error {
		_, err := n.Client.Federation(client.WithSigner(t.Context(), signer), client.ByCertificate)
		return err
	}

	// without a majority
	must(
		sendSignedRead(nodes[0]),
		nodes[0].Stop(),
		postExpecting(nodes[1], writePath, usedHeader, body, "stale-challenge"),
		sendSignedRead(nodes[1]),
	)
	must(
		nodes[0].Start(),
		postExpecting(nodes[0], writePath, usedHeader, body, "stale-challenge"),
		sendSignedRead(nodes[0]),
	)
}
