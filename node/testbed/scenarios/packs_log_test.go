package scenarios_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/offline/pack/packtest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func download(n *nodetest.Node, request string) (status int, body []byte) {
	response := trusttest.Must(n.HTTP.Post(
		"http://"+n.APIAddress()+"/v1/offline-pack",
		"application/json",
		strings.NewReader(request),
	))
	defer response.Body.Close()
	return response.StatusCode, trusttest.Must(io.ReadAll(response.Body))
}

func TestPacksFollowTheLog(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		grants := []trusttest.AuthorityConfig{
			{ID: "police", Types: []string{"licence"}},
			{ID: "trade", Types: []string{"permit"}},
		}
		f := nodetest.StartReady(t, ctx, nodetest.Plan{
			Clusters: []nodetest.ClusterPlan{{Province: "310000", Authorities: grants}},
		})
		n := f.Nodes()[0]
		police := f.Provinces["310000"].Authorities[0]
		trade := f.Provinces["310000"].Authorities[1]
		push := func(a *trusttest.Authority, events ...statuslog.Event) {
			trusttest.Must(n.Client.PushBatch(ctx, a.Token, a.NextBatch(events...)))
		}

		// expect waits for a pack with the given number of subjects, and checks the status step of
		// a credential.
		request := `{"provinces":[{"province":"310000"}]}`
		expect := func(what string, subjects uint64, text string, want verdict.Finding) (p *pack.Pack) {
			t.Helper()
			check(nodetest.WaitUntil(ctx, what, func() (_ bool, err error) {
				_, raw := download(n, request)
				if p, err = packtest.Open(raw); err != nil {
					return false, fmt.Errorf("%w: %.200q", err, raw)
				}

				s := p.Summary(pack.Clock{})
				return len(s.Provinces) == 1 && s.Provinces[0].Subjects == subjects, nil
			}))

			now := trust.TimeOf(time.Now())
			v := trusttest.Must(p.Judge(verdict.Request{Credential: text}, pack.Clock{Now: now, ReceivedAt: now}))
			if v.Checks[verdict.StepStatus-1].Code != want.Reason().Code ||
				(v.Result == verdict.Valid) != (want == "") {
				t.Errorf("%s: Judge() = %s %v, want %q", what, v.Result, v.Reasons, want)
			}

			return p
		}

		text, handle := police.Issue()
		first := expect("no event", 0, text, "")
		push(trade, trusttest.Event(handle, statuslog.StatusRevoked))
		expect("revoked by another authority", 1, text, "")
		push(police, trusttest.Event(handle, statuslog.StatusSuspended))
		expect("suspended", 2, text, verdict.StatusMayHaveChanged)
		push(police, trusttest.Event(handle, statuslog.StatusValid))
		expect("reinstated", 1, text, "")
		soon := trusttest.Event(handle, statuslog.StatusRevoked)
		soon.Effective += 50
		push(police, soon)
		expect("revoked soon", 2, text, verdict.StatusMayHaveChanged)

		f.NextNational(nil)
		check(f.PublishNational(ctx))
		request = fmt.Sprintf(`{"provinces":[{"province":"310000","authorities":[%q]}],"nationalList":1}`, trade.Code)
		check(expect("authority not chosen", 1, text, verdict.NotKnownOffline).CheckFollows(first))
		permit, _ := trade.Issue()
		expect("authority chosen", 1, permit, "")
		subject := statuslog.CertificateSubject(trade.Certificate.Issuer(), trade.Certificate.SerialDER)
		push(trade, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   subject,
			Status:    statuslog.StatusRevoked,
			Effective: f.Now(),
		})
		expect("certificate revoked", 2, permit, verdict.StatusMayHaveChanged)

		// A sealing during a suspension fails for good, so a reinstated seal stays in its set.
		// Other authorities' licences may bear it.
		seal := func(id string, s statuslog.Status, at trust.Time) statuslog.Event {
			return statuslog.Event{
				Kind:      statuslog.KindSeal,
				Subject:   statuslog.SealSubject(id, "章"),
				Status:    s,
				Effective: at,
			}
		}

		push(police, seal("1", statuslog.StatusSuspended, f.Now()-9), seal("1", statuslog.StatusValid, f.Now()),
			seal("2", statuslog.StatusRevoked, f.Now()), seal("3", statuslog.StatusValid, f.Now()))
		expect("seals", 4, permit, verdict.StatusMayHaveChanged)

		checkUpdates(t, n)

		for chosen, provinces := range map[string]int{`"made up"`: 0, `"made up","` + trade.Code + `"`: 1} {
			_, raw := download(n, `{"provinces":[{"province":"310000","authorities":[`+chosen+`]}]}`)
			s := trusttest.Must(packtest.Open(raw)).Summary(pack.Clock{})
			if len(s.Provinces) != provinces || strings.Contains(string(raw), "made up") {
				t.Errorf("authorities %s: %+v, want %d provinces and no unlisted authority", chosen, s, provinces)
			}
		}

		for request, want := range map[string]int{
			`{"provinces":[{"province":"310000","authorities":[` + strings.Repeat(`"a",`, 4000) +
				`"a"]}]}`: http.StatusRequestEntityTooLarge,
			`{"provinces":[]}`: http.StatusBadRequest,
			`{"provinces":[{"province":"310000"},{"province":"310000"}]}`: http.StatusBadRequest,
			`{"provinces":[{"province":"440000"}]}`:                       http.StatusForbidden,
		} {
			if status, _ := download(n, request); status != want {
				t.Errorf("%.80s: status %d, want %d", request, status, want)
			}
		}
	})
}

// checkUpdates checks that n sends only the parts that a client lacks, also after its compressed
// trust list was damaged.
func checkUpdates(t *testing.T, n *nodetest.Node) {
	var arrived pack.Parts
	ask := func(have []trust.Digest) ([]byte, error) {
		status, raw := download(n, string(trusttest.Must(strictjson.Marshal(api.PackRequest{
			Provinces: []api.PackChoice{{Province: "310000"}},
			Have:      have,
		}))))
		if status != http.StatusOK {
			return nil, fmt.Errorf("status %d: %s", status, raw)
		}

		var err error
		_, _, arrived, err = pack.ReadResponse(raw)
		return raw, err
	}

	cached := filepath.Join(n.DataDir(), "packs", "310000")
	trustList := pack.RefOf(trusttest.Must(os.ReadFile(cached))).Digest
	_, parts, err := packtest.Download(nil, ask)
	if err != nil || arrived[trustList] == nil {
		t.Fatalf("the first download: %v, with %d bytes of the trust list", err, len(arrived[trustList]))
	}

	if _, parts, err = packtest.Download(parts, ask); err != nil || len(arrived) != 0 {
		t.Fatalf("an update without a change: %v, with %d parts, want none", err, len(arrived))
	}

	delete(parts, trustList)
	if err := os.WriteFile(cached, []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}

	if _, _, err = packtest.Download(parts, ask); err != nil || len(arrived) != 1 || arrived[trustList] == nil {
		t.Errorf("an update without the trust list: %v, with %d parts, want that one", err, len(arrived))
	}
}
