package records

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	clientCount       = 16
	requestsPerClient = 5000
	credentialCount   = 4000
)

func (r *Report) measureVerdicts(ctx context.Context, opts Options, dir string) (err error) {
	rounds := make([]float64, opts.Rounds)
	for i := 0; i < opts.Rounds && err == nil; i++ {
		opts.Progress(fmt.Sprintf("verdicts, round %d of %d", i+1, opts.Rounds))
		rounds[i], err = measureVerdictTime(ctx, dir)
	}

	r.Verdict = median(rounds)
	return err
}

// measureVerdictTime returns the microseconds for each verdict, while three nodes and their HTTP
// clients share this process. The nodes keep usage records and audit logs in a new directory below
// parent.
func measureVerdictTime(ctx context.Context, parent string) (float64, error) {
	dir, err := os.MkdirTemp(parent, "")
	if err != nil {
		return 0, err
	}

	keyFile := filepath.Join(dir, "audit.pem")
	if err := keyfile.SaveSM2(keyFile, keyclient.RoleAudit, trusttest.NewKey(), nodetest.Protector); err != nil {
		return 0, err
	}

	federation, err := nodetest.Start(ctx, nodetest.Plan{
		UseSockets: true,
		Dir:        dir,
		Clusters: []nodetest.ClusterPlan{{
			Province:    "310000",
			NodeCount:   3,
			Authorities: []trusttest.AuthorityConfig{{ID: "issuer", Types: []string{"11100000000013127D001"}}},
			Configure: func(c *config.Config) {
				c.Keys.AuditFile = keyFile
				c.Audit.Readers = []string{string(trusttest.Must(trusttest.NewKey().Public().MarshalText()))}
			},
		}},
	})
	if err != nil {
		return 0, err
	}
	defer federation.Close()

	err = federation.PublishAll(ctx)
	for _, n := range federation.Nodes() {
		err = errors.Join(err, federation.WaitForLists(ctx, n))
	}

	if err != nil {
		return 0, err
	}

	issuer := federation.Provinces["310000"].Authorities[0]
	texts := make([]string, credentialCount)
	for i := range texts {
		texts[i] = issuer.Encode(issuer.Claims())
	}

	var group errgroup.Group
	start := time.Now()
	for clientIndex := range clientCount {
		group.Go(func() (err error) {
			// Each client has its own transport, because a shared transport dials spare
			// connections. The node closes a connection that stays unused, and a POST that hits a
			// closed connection is not retried.
			transport := &http.Transport{MaxConnsPerHost: 1}
			defer transport.CloseIdleConnections()

			url := "http://" + federation.Nodes()[clientIndex%3].APIAddress() + "/v1/verify"
			for i := 0; i < requestsPerClient && err == nil; i++ {
				request := trusttest.Must(http.NewRequestWithContext(
					ctx,
					http.MethodPost,
					url,
					strings.NewReader(texts[(clientIndex*requestsPerClient+i)%credentialCount]),
				))
				request.Header = http.Header{
					"Authorization": {"Bearer " + issuer.Token},
					"Content-Type":  {"text/plain"},
				}
				err = checkValidResponse(transport.RoundTrip(request))
			}

			return err
		})
	}

	err = group.Wait()
	return float64(time.Since(start).Microseconds()) / (clientCount * requestsPerClient), err
}

func checkValidResponse(response *http.Response, err error) error {
	if err != nil {
		return err
	}

	defer response.Body.Close()

	if body, err := io.ReadAll(response.Body); err != nil || !bytes.Contains(body, []byte(`"result":"valid"`)) {
		return fmt.Errorf("expected a valid verdict, got %.300s (read error: %v)", body, err)
	}

	return nil
}
