package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/offline/pack/packtest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func checkVerdict(ctx context.Context, n *localnet.Node, code string, check func(*verdict.Verdict) error) error {
	v, err := n.Client.Verify(ctx, verdict.Request{Credential: code})
	if err != nil {
		return err
	}

	return check(v)
}

// checkSamples asks n about count samples, from the first one of the log to the last.
func (r *ageRun) checkSamples(ctx context.Context, n *localnet.Node, count int) error {
	for i := range count {
		event := i * (agedSamples - 1) / (count - 1) * r.Log.spacing()
		if err := r.checkSample(ctx, n, event); err != nil {
			return fmt.Errorf("asking %s about event %d: %w", n.Name, event, err)
		}
	}

	return nil
}

// sampleCode returns a code that the first event of a sample has revoked.
func (r *ageRun) sampleCode(event int) string {
	a := r.own.Authorities[r.Log.signer(event)]
	claims := a.Claims()
	claims.Handle = sampleHandle(event)
	return a.Encode(claims)
}

// checkSample expects that the sample's code is revoked, another code valid, and the file affirmed.
func (r *ageRun) checkSample(ctx context.Context, n *localnet.Node, event int) error {
	good, _ := r.own.Authorities[r.Log.signer(event)].Issue()
	err := errors.Join(
		checkVerdict(ctx, n, r.sampleCode(event), expectRevoked),
		checkVerdict(ctx, n, good, func(v *verdict.Verdict) error { return expectValid(v, "") }),
	)
	if err != nil || n == r.mirror { // the mirror has no subject key, so it cannot look up a file
		return err
	}

	file := api.StatusRequest{Province: r.own.Code, File: sampleFile(event + 1)}
	status, err := n.Client.LookupStatus(ctx, r.Operator, file)
	if err != nil {
		return err
	}

	affirmed := len(status.Affirmations) == 1 && status.Affirmations[0].Status == statuslog.StatusValid
	return require(affirmed, "the file is not affirmed")
}

func (r *ageRun) askAllSamples(ctx context.Context) error {
	for _, n := range r.verifiers() {
		operation := fmt.Sprint(2*agedSamples, " verdicts")
		if n == r.node {
			operation += fmt.Sprint(" and ", agedSamples, " look-ups of files")
		}

		if err := r.measure(operation, n, func() error { return r.checkSamples(ctx, n, agedSamples) }); err != nil {
			return err
		}
	}

	return nil
}

type revokedCode struct {
	code     string
	position uint64 // of the batch
}

// revoke issues a code, revokes it, and waits until all verifiers say so.
func (r *ageRun) revoke(ctx context.Context, a *trusttest.Authority) (revokedCode, error) {
	profile, err := r.node.Client.Profile(ctx, a.Token)
	if err != nil {
		return revokedCode{}, err
	}

	code, handle := a.Issue()
	batch := a.SignBatch(profile.LastBatch+1, trusttest.Event(handle, statuslog.StatusRevoked))
	receipt, err := r.node.Client.PushBatch(ctx, a.Token, batch)
	if err != nil {
		return revokedCode{}, err
	}

	err = localnet.Parallel(r.verifiers(), func(n *localnet.Node) error {
		return awaitVerdict(ctx, n, code, expectRevoked)
	})
	return revokedCode{code, receipt.Position}, err
}

func (r *ageRun) revokeOne(ctx context.Context) error {
	return r.measure("revocation", r.node, func() error {
		_, err := r.revoke(ctx, r.own.Authorities[0])
		return err
	})
}

// updatePack measures a revocation too, since a node may start on the pack as soon as the log changes.
func (r *ageRun) updatePack(ctx context.Context) error {
	if r.parts == nil {
		err := r.measure("first pack (linear)", r.node, func() error {
			return r.awaitPack(ctx, r.sampleCode(0))
		})
		if err != nil {
			return err
		}

		r.settle(ctx)
	}

	return r.measure("revocation and updated pack", r.node, func() error {
		revoked, err := r.revoke(ctx, r.own.Authorities[0])
		if err != nil {
			return err
		}

		return r.awaitPack(ctx, revoked.code)
	})
}

// awaitPack downloads packs, as a phone does, until one doubts a revoked code and accepts another.
// A pack never calls the code invalid, because its sets have false hits.
func (r *ageRun) awaitPack(ctx context.Context, revoked string) error {
	good, _ := r.own.Authorities[0].Issue()
	ask := func(have []trust.Digest) ([]byte, error) {
		body := must(json.Marshal(api.PackRequest{Provinces: []api.PackChoice{{Province: r.own.Code}}, Have: have}))
		return r.request(ctx, http.MethodPost, "/v1/offline-pack", bytes.NewReader(body))
	}

	return r.await(ctx, "a pack", r.node, func() error {
		verified, parts, err := packtest.Download(r.parts, ask)
		if err != nil {
			return err
		}

		r.parts = parts
		at := now()
		for code, want := range map[string]verdict.Result{revoked: verdict.Indeterminate, good: verdict.Valid} {
			v, err := verified.Judge(verdict.Request{Credential: code}, pack.Clock{Now: at, ReceivedAt: at, HighWaterMark: at})
			if err != nil {
				return err
			}

			if v.Result != want {
				return fmt.Errorf("the pack says %s %v, want %s", v.Result, v.Reasons, want)
			}
		}

		return nil
	})
}

// request calls the node as its operator, for endpoints that only browsers use.
func (r *ageRun) request(ctx context.Context, method, path string, body io.Reader) ([]byte, error) {
	request := must(http.NewRequestWithContext(ctx, method, r.node.URL()+path, body))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+r.Operator)
	response, err := r.node.HTTP.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	answer, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s: %.400s", method, path, response.Status, answer)
	}

	return answer, err
}

// readOwnBatches reads the batches of an authority that has equally few in logs of all sizes.
func (r *ageRun) readOwnBatches(ctx context.Context) error {
	a := r.own.Authorities[0]
	last, err := r.revoke(ctx, a)
	if err != nil {
		return err
	}

	r.settle(ctx)
	return r.measure("connector's comparison", r.node, func() error {
		var all []api.OwnBatch
		for page := (api.OwnBatches{More: true}); page.More; {
			page, err = r.node.Client.OwnBatches(ctx, a.Token, page.Next)
			if err != nil {
				return err
			}

			all = append(all, page.Batches...)
		}

		return require(len(all) > 0 && all[len(all)-1].Position == last.position, "the last batch is missing")
	})
}

func (r *ageRun) readConsole(ctx context.Context) error {
	own := string(r.own.Code)
	paths := []string{
		"node", "federation", "cluster/members", "cluster/reports", "crls", "credential-types",
		"trust-lists", "trust-lists/" + own + "/history", "country", "country/members/" + own, "country/changes",
	}
	return r.measure("pages of the console", r.node, func() error {
		for _, path := range paths {
			if _, err := r.request(ctx, http.MethodGet, "/v1/"+path, nil); err != nil {
				return err
			}
		}

		token := r.own.Authorities[0].Token
		_, profileErr := r.node.Client.Profile(ctx, token)
		_, err := r.node.Client.History(ctx, token, api.HistoryRequest{Subject: new(anySubject())})
		return errors.Join(profileErr, err)
	})
}

func (r *ageRun) runDoctor(ctx context.Context) error {
	return r.measure("doctor", r.node, func() error {
		err := r.command(ctx, "doctor", "doctor", "--config", r.node.ConfigFile)
		exit, ok := errors.AsType[*exec.ExitError](err)
		if ok && exit.ExitCode() == 1 { // it has run, and has found a problem, such as an earlier restore
			return nil
		}

		return err
	})
}
