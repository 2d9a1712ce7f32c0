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
	clients     = 16
	each        = 5000
	credentials = 4000
)

func (r *Report) measureVerdicts(ctx context.Context, o Options, dir string) (err error) {
	rounds := make([]float64, o.Rounds)
	for i := 0; i < o.Rounds && err == nil; i++ {
		o.Progress(fmt.Sprintf("verdicts, round %d of %d", i+1, o.Rounds))
		rounds[i], err = verdictMicroseconds(ctx, dir)
	}

	r.Verdict = median(rounds)
	return err
}

// verdictMicroseconds returns the microseconds for each verdict, while three nodes and their HTTP
// clients share this process. They keep records of use and audit logs in a new directory below parent.
func verdictMicroseconds(ctx context.Context, parent string) (float64, error) {
	dir, err := os.MkdirTemp(parent, "")
	if err != nil {
		return 0, err
	}

	key := filepath.Join(dir, "audit.pem")
	if err := keyfile.SaveSM2(key, keyclient.RoleAudit, trusttest.NewKey(), nodetest.Protector); err != nil {
		return 0, err
	}

	f, err := nodetest.Start(ctx, nodetest.Plan{
		UseSockets: true,
		Dir:        dir,
		Clusters: []nodetest.ClusterPlan{{
			Province:    "310000",
			NodeCount:   3,
			Authorities: []trusttest.AuthorityConfig{{ID: "issuer", Types: []string{"11100000000013127D001"}}},
			Configure: func(c *config.Config) {
				c.Keys.AuditFile = key
				c.Audit.Readers = []string{string(trusttest.Must(trusttest.NewKey().Public().MarshalText()))}
			},
		}},
	})
	if err != nil {
		return 0, err
	}
	defer f.Close()

	err = f.PublishAll(ctx)
	for _, n := range f.Nodes() {
		err = errors.Join(err, f.WaitForLists(ctx, n))
	}

	if err != nil {
		return 0, err
	}

	issuer := f.Provinces["310000"].Authorities[0]
	texts := make([]string, credentials)
	for i := range texts {
		texts[i] = issuer.Encode(issuer.Claims())
	}

	var group errgroup.Group
	start := time.Now()
	for c := range clients {
		group.Go(func() (err error) {
			// A shared transport dials spare connections. The node closes one that stays unused,
			// and a POST that meets this is not repeated.
			link := &http.Transport{MaxConnsPerHost: 1}
			defer link.CloseIdleConnections()

			url := "http://" + f.Nodes()[c%3].APIAddress() + "/v1/verify"
			for i := 0; i < each && err == nil; i++ {
				request := trusttest.Must(http.NewRequestWithContext(
					ctx,
					http.MethodPost,
					url,
					strings.NewReader(texts[(c*each+i)%credentials]),
				))
				request.Header = http.Header{
					"Authorization": {"Bearer " + issuer.Token},
					"Content-Type":  {"text/plain"},
				}
				err = wantValid(link.RoundTrip(request))
			}

			return err
		})
	}

	err = group.Wait()
	return float64(time.Since(start).Microseconds()) / (clients * each), err
}

func wantValid(response *http.Response, err error) error {
	if err != nil {
		return err
	}

	defer response.Body.Close()

	if body, err := io.ReadAll(response.Body); err != nil || !bytes.Contains(body, []byte(`"result":"valid"`)) {
		return fmt.Errorf("the verdict is %.300s, %v, want valid", body, err)
	}

	return nil
}
