package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/localnet"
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

// checkSamples checks count samples at n, spread from the first sample of the log to the last.
func (r *ageRun) checkSamples(ctx context.Context, n *localnet.Node, count int) error {
	for i := range count {
		eventIndex := i * (agedSampleCount - 1) / (count - 1) * r.Log.sampleSpacing()
		if err := r.checkSample(ctx, n, eventIndex); err != nil {
			return fmt.Errorf("querying %s about event %d: %w", n.Name, eventIndex, err)
		}
	}

	return nil
}

// sampleCode returns a code that the first event of a sample has revoked.
func (r *ageRun) sampleCode(eventIndex int) string {
	a := r.localProvince.Authorities[r.Log.signerIndex(eventIndex)]
	claims := a.Claims()
	claims.Handle = sampleHandle(eventIndex)
	return a.Encode(claims)
}

// checkSample checks that the sample's code is revoked, that a new code is valid, and that the
// sample's file is affirmed.
func (r *ageRun) checkSample(ctx context.Context, n *localnet.Node, eventIndex int) error {
	validCode, _ := r.localProvince.Authorities[r.Log.signerIndex(eventIndex)].Issue()
	err := errors.Join(
		checkVerdict(ctx, n, r.sampleCode(eventIndex), expectRevoked),
		checkVerdict(ctx, n, validCode, func(v *verdict.Verdict) error { return expectValid(v, "") }),
	)
	if err != nil {
		return err
	}

	if n == r.mirror { // the mirror has no subject key, so it cannot look up a file
		return nil
	}

	request := api.StatusRequest{Province: r.localProvince.Code, File: sampleFileDigest(eventIndex + 1)}
	status, err := n.Client.LookupStatus(ctx, r.Operator, request)
	if err != nil {
		return err
	}

	isAffirmed := len(status.Affirmations) == 1 && status.Affirmations[0].Status == statuslog.StatusValid
	return require(isAffirmed, "the file is not affirmed")
}

func (r *ageRun) measureAllSamples(ctx context.Context) error {
	for _, n := range r.servers() {
		operation := fmt.Sprint(2*agedSampleCount, " verdicts")
		if n == r.node {
			operation += fmt.Sprint(" and ", agedSampleCount, " lookups of files")
		}

		if err := r.measure(operation, n, func() error { return r.checkSamples(ctx, n, agedSampleCount) }); err != nil {
			return err
		}
	}

	return nil
}

type revokedCode struct {
	code          string
	batchPosition uint64
}

// revokeNewCode issues a code, revokes it, and waits until all servers report it as revoked.
func (r *ageRun) revokeNewCode(ctx context.Context, authority *trusttest.Authority) (revokedCode, error) {
	profile, err := r.node.Client.AuthorityProfile(ctx, authority.Token)
	if err != nil {
		return revokedCode{}, err
	}

	code, handle := authority.Issue()
	batch := authority.SignBatch(profile.LastBatch+1, trusttest.Event(handle, statuslog.StatusRevoked))
	receipt, err := r.node.Client.PushBatch(ctx, authority.Token, batch)
	if err != nil {
		return revokedCode{}, err
	}

	err = localnet.Parallel(r.servers(), func(n *localnet.Node) error {
		return awaitVerdict(ctx, n, code, expectRevoked)
	})
	return revokedCode{code, receipt.Position}, err
}

func (r *ageRun) measureRevocation(ctx context.Context) error {
	return r.measure("revocation", r.node, func() error {
		_, err := r.revokeNewCode(ctx, r.localProvince.Authorities[0])
		return err
	})
}

// getAsOperator reads from the node as its operator, for endpoints that only browsers use.
func (r *ageRun) getAsOperator(ctx context.Context, path string) ([]byte, error) {
	request := must(http.NewRequestWithContext(ctx, http.MethodGet, r.node.URL()+path, nil))
	request.Header.Set("Authorization", "Bearer "+r.Operator)
	response, err := r.node.HTTP.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	responseBody, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s: %.400s", path, response.Status, responseBody)
	}

	return responseBody, err
}

// readAuthorityBatches reads the batches of an authority that has the same small number of batches
// whatever the size of the log.
func (r *ageRun) readAuthorityBatches(ctx context.Context) error {
	authority := r.localProvince.Authorities[0]
	lastRevocation, err := r.revokeNewCode(ctx, authority)
	if err != nil {
		return err
	}

	r.awaitIdle(ctx)
	return r.measure("connector's comparison", r.node, func() error {
		var batches []api.AuthorityBatch
		for page := (api.AuthorityBatchPage{More: true}); page.More; {
			page, err = r.node.Client.AuthorityBatches(ctx, authority.Token, page.Next)
			if err != nil {
				return err
			}

			batches = append(batches, page.Batches...)
		}

		return require(len(batches) > 0 && batches[len(batches)-1].Position == lastRevocation.batchPosition,
			"the last batch is missing")
	})
}

func (r *ageRun) readConsole(ctx context.Context) error {
	province := string(r.localProvince.Code)
	paths := []string{
		"node",
		"federation",
		"cluster/members",
		"cluster/reports",
		"crls",
		"credential-types",
		"trust-lists",
		"trust-lists/" + province + "/history",
		"country",
		"country/members/" + province,
		"country/changes",
	}
	return r.measure("pages of the console", r.node, func() error {
		for _, path := range paths {
			if _, err := r.getAsOperator(ctx, "/v1/"+path); err != nil {
				return err
			}
		}

		token := r.localProvince.Authorities[0].Token
		_, profileErr := r.node.Client.AuthorityProfile(ctx, token)
		_, err := r.node.Client.History(ctx, token, api.HistoryRequest{Subject: new(randomSubject())})
		return errors.Join(profileErr, err)
	})
}

func (r *ageRun) runDoctor(ctx context.Context) error {
	return r.measure("doctor", r.node, func() error {
		err := r.measureCommand(ctx, "doctor", "doctor", "--config", r.node.ConfigFile)
		exitErr, ok := errors.AsType[*exec.ExitError](err)
		if ok && exitErr.ExitCode() == 1 { // The doctor ran and found a problem, such as an earlier restore.
			return nil
		}

		return err
	})
}
