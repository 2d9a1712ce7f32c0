package bench

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	uploadThreadCount = 128
	clerkRetryDelay   = time.Second
	linkLatency       = 10 * time.Millisecond // of each link, so a round trip takes 40 ms
)

// A FilesResult describes the retrieval of files over a slow link by one number of clerks.
type FilesResult struct {
	Clerks    int     `json:"clerks"`
	Delivered int64   `json:"delivered"`
	Deferred  int64   `json:"try_later"`
	LinkShare float64 `json:"link_share"` // the delivered files' bits, over the link's capacity

	// Identity checks and revocations cross the same link meanwhile.
	IdentityP50   float64 `json:"identity_check_p50_ms"`
	RevocationP50 float64 `json:"revocation_p50_ms"`
	RevocationP99 float64 `json:"revocation_p99_ms"`
}

// measureFiles limits the provinces' links, and lets clerks fetch files. It fails if an identity check
// fails meanwhile.
func (f *servicesFixture) measureFiles(ctx context.Context, clerks int, opts ServicesOptions) (*FilesResult, error) {
	link := memnet.Link{BitsPerSecond: int64(opts.LinkMbits) * 1e6, Latency: linkLatency}
	for _, node := range f.Nodes() {
		node.Host.SetLink(link)
	}

	group, ctx := errgroup.WithContext(ctx)
	var delivered, deferred atomic.Int64
	fetches := newSharedWorkload(clerks, func() error {
		answer, err := f.officeNode.Client.Query(ctx, f.officeToken, api.Query{
			Operation:  query.OpCopy,
			Identifier: f.store.fileIdentifier,
			Purpose:    servicesPurpose,
		})
		if err != nil {
			return err
		}

		if answer.Outcome == query.TryLater {
			deferred.Add(1)
			return delay.Sleep(ctx, clerkRetryDelay)
		}

		delivered.Add(1)
		return require(bytes.Equal(answer.File, f.store.file), fmt.Sprint("copy: ", answer.Outcome, " ", answer.Reason))
	})

	var checkTimes, revocationTimes latencies
	checks := newSharedWorkload(1, func() error {
		if err := delay.Sleep(ctx, samplePause); err != nil {
			return err
		}

		return checkTimes.measure(func() error { return f.checkNewPerson(ctx) })
	})
	revocations := newSharedWorkload(1, func() error {
		if err := delay.Sleep(ctx, samplePause); err != nil {
			return err
		}

		elapsed, err := timeRevocation(ctx, f.Federation, f.home)
		revocationTimes = append(revocationTimes, elapsed)
		return err
	})

	start := time.Now()
	for _, load := range []*workload{fetches, checks, revocations} {
		group.Go(func() error { return load.runTurn(opts.Duration) })
	}

	if err := group.Wait(); err != nil {
		return nil, err
	}

	result := &FilesResult{Clerks: clerks, Delivered: delivered.Load(), Deferred: deferred.Load()}
	deliveredBits := float64(result.Delivered) * float64(len(f.store.file)) * 8
	result.LinkShare = round(deliveredBits/time.Since(start).Seconds()/float64(link.BitsPerSecond), 2)
	result.IdentityP50, _ = checkTimes.percentiles(time.Millisecond, 0)
	result.RevocationP50, result.RevocationP99 = revocationTimes.percentiles(time.Millisecond, 0)
	return result, nil
}

// An upload is a request to verify a file.
type upload struct {
	path        string
	contentType string
	body        []byte
	validMarker string // part of the response if the file is valid
}

// send returns the response, and reports whether the node found the file valid.
func (u upload) send(ctx context.Context, f *servicesFixture) (isValid bool, response []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, f.officeNode.URL()+u.path, bytes.NewReader(u.body))
	if err != nil {
		return false, nil, err
	}

	request.Header.Set("Content-Type", u.contentType)
	resp, err := f.HTTP.Do(request)
	if err != nil {
		return false, nil, err
	}
	defer resp.Body.Close()

	response, err = io.ReadAll(resp.Body)
	return bytes.Contains(response, []byte(u.validMarker)), response, err
}

// measure returns the verdicts per second of a batch job, and the number of uploads that got none.
func (u upload) measure(ctx context.Context, f *servicesFixture, duration time.Duration) (float64, int64, error) {
	isValid, response, err := u.send(ctx, f)
	if err != nil {
		return 0, 0, err
	}

	if err := require(isValid, fmt.Sprintf("%s: %.300s", u.path, response)); err != nil {
		return 0, 0, err
	}

	var verdicts, refusals atomic.Int64
	job := newSharedWorkload(uploadThreadCount, func() error {
		isValid, _, err := u.send(ctx, f)
		if isValid {
			verdicts.Add(1)
		} else {
			refusals.Add(1)
		}

		return err
	})

	start := time.Now()
	err = job.runTurn(duration)
	return round(float64(verdicts.Load())/time.Since(start).Seconds(), 0), refusals.Load(), err
}

func (r *ServicesReport) measureUploads(ctx context.Context, f *servicesFixture, duration time.Duration) error {
	native := upload{
		path:        "/v1/verify",
		contentType: "application/ofd",
		body:        f.store.file,
		validMarker: `{"result":"valid"`,
	}
	dialect := upload{
		path:        "/license/national/verifyfile",
		contentType: "application/json",
		body: must(json.Marshal(map[string]map[string]string{
			"head": {"accessToken": f.officeToken},
			"data": {"certificate": base64.StdEncoding.EncodeToString(f.store.file)},
		})),
		validMarker: `"result":"0"`,
	}

	nativeRate, nativeRefusals, err := native.measure(ctx, f, duration)
	if err != nil {
		return err
	}

	dialectRate, dialectRefusals, err := dialect.measure(ctx, f, duration)
	r.Figures.Uploads = nativeRate
	r.Figures.DialectUploads = dialectRate
	r.Figures.RefusedUploads = nativeRefusals + dialectRefusals
	return err
}
