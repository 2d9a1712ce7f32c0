//go:build integration

package verify

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// `verify receipt` confirms a genuine receipt and refuses an altered one, through a node or a
// mirror's folder. It does neither once the signing key is no longer listed, or the national list
// is outdated.
func TestVerifyReceipt(t *testing.T) {
	f := trusttest.Must(nodetest.New(nodetest.Plan{
		UseSockets: true,
		Dir:        t.TempDir(),
		Clusters:   []nodetest.ClusterPlan{{Province: "310000"}},
	}))
	t.Cleanup(func() { _ = f.Close() })
	if err := errors.Join(f.Start(), f.PublishNational(t.Context())); err != nil {
		t.Fatal(err)
	}

	url := f.Nodes()[0].Client.BaseURL()
	requestReceipt := func(want int) (signed api.SignedVerdict) {
		response := trusttest.Must(http.Post(url+"/v1/verify/receipt", "text/plain",
			strings.NewReader("no credential")))
		defer response.Body.Close()

		if err := json.NewDecoder(response.Body).Decode(&signed); err != nil || response.StatusCode != want {
			t.Fatalf("asking for a receipt: %s, %v, want %d", response.Status, err, want)
		}

		return signed
	}

	sourceFlags := []string{"--node", url}
	assertVerifyReceipt := func(input []byte, wantCode int, wantText string) {
		t.Helper()
		var out bytes.Buffer
		code := clitest.Run(
			Command(),
			append([]string{"verify", "receipt", "-"}, sourceFlags...),
			bytes.NewReader(input),
			&out,
			&out,
		)
		if code != wantCode || !strings.Contains(out.String(), wantText) {
			t.Errorf("exit code %d, want %d and %q in:\n%s", code, wantCode, wantText, &out)
		}
	}

	signed := requestReceipt(http.StatusOK)
	genuine := []byte(signed.Envelope)
	envelope := trusttest.Must(dsse.Parse(genuine, len(genuine)))
	envelope.Payload = bytes.Replace(envelope.Payload, []byte("not-read"), []byte("valid"), 1)
	altered := trusttest.Must(envelope.Marshal())
	assertVerifyReceipt(genuine, cli.ExitOK, "NOT READ")
	assertVerifyReceipt(signed.PNG, cli.ExitOK, "node-1 of 310000")
	assertVerifyReceipt(altered, cli.ExitRefused, "bad-signature")
	assertVerifyReceipt(genuine[:100], cli.ExitNotRead, "RECEIPT NOT READ")

	dir := t.TempDir()
	err := errors.Join(
		f.PublishAll(t.Context()),
		nodetest.WaitFor(t.Context(), "the folder has a head", func() (bool, error) {
			return f.RunMirrorOnce(t.Context(), url, f.NationalLists[0].Digest, dir) == nil, nil
		}),
	)
	if err != nil {
		t.Fatal(err)
	}

	listed := f.NationalLists[0].Provinces[0].HeadKeys
	f.NextNational(func(l *national.List) {
		l.Provinces[0].HeadKeys = []national.Key{
			trusttest.Must(national.NewKey(trusttest.NewKey(), national.RoleHead, "310000")),
		}
	})

	if err := f.PublishNational(t.Context()); err != nil {
		t.Fatal(err)
	}

	assertVerifyReceipt(genuine, cli.ExitIndeterminate, "unknown-key")
	assertVerifyReceipt(altered, cli.ExitIndeterminate, "unknown-key")
	requestReceipt(http.StatusServiceUnavailable)

	sourceFlags = []string{"--registry", dir, "--national", f.NationalLists[0].Digest.String()}
	assertVerifyReceipt(genuine, cli.ExitOK, "RECEIPT CONFIRMED")
	assertVerifyReceipt(altered, cli.ExitRefused, "bad-signature")

	// A list that is past its next update may be missing a theft.
	f.NextNational(func(l *national.List) {
		l.Provinces[0].HeadKeys = listed
		l.NextUpdate = l.Issued + 1
	})

	err = errors.Join(
		f.PublishNational(t.Context()),
		nodetest.WaitFor(t.Context(), "the folder has the outdated list", func() (bool, error) {
			return cli.Now() > f.NationalLists[2].NextUpdate &&
				f.RunMirrorOnce(t.Context(), url, f.NationalLists[0].Digest, dir) == nil, nil
		}),
	)
	if err != nil {
		t.Fatal(err)
	}

	assertVerifyReceipt(genuine, cli.ExitCouldNotRun, "may not be the newest")
	sourceFlags = []string{"--node", url}
	assertVerifyReceipt(genuine, cli.ExitCouldNotRun, "may not be the newest")
}
