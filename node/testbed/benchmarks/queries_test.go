//go:build release

package benchmarks

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	queryCallerCount  = 150
	uploadThreadCount = 128
	clerkRetryDelay   = time.Second
)

// queryTurnDuration returns the length of one iteration. It is long, because in short turns the
// callers would mostly wait for the last calls to finish.
func queryTurnDuration() time.Duration { return shortOr(500*time.Millisecond, 12*time.Second) }

// BenchmarkQueries measures the queries per second that 150 callers in one province make to the store
// of another. query/direct is that rate over the rate at which they can call the store directly. The
// store's maxCalls limits both figures; 64 is its default.
func BenchmarkQueries(b *testing.B) {
	for _, maxCalls := range selectSizes(64, 256) {
		b.Run(fmt.Sprint("maxCalls=", maxCalls), func(b *testing.B) {
			o := startOffice(b, maxCalls)
			b.Run("operation=identity", func(b *testing.B) { o.measureQueries(b, o.checkIdentity) })
			b.Run("operation=search", func(b *testing.B) { o.measureQueries(b, o.search) })
		})
	}
}

func (o *office) measureQueries(b *testing.B, ask func(context.Context, query.Holder) error) {
	queries := newSharedWorkload(queryCallerCount, func() error { return ask(b.Context(), o.store.newPerson()) })
	directCalls := newSharedWorkload(queryCallerCount, func() error {
		_, err := o.store.Find(b.Context(), adapter.FindRequest{Holder: o.store.newPerson()})
		return err
	})

	runLongTurns(b, queryTurnDuration(), directCalls, queries)
	b.ReportMetric(queries.rate(), "queries/s")
	b.ReportMetric(queries.ratioTo(directCalls), "query/direct")
}

// BenchmarkQueriesForFiles lets clerks fetch files of 1.3 MB from another province, over a link of
// 10 Mbit/s with a round trip of 40 ms. delivered/link is the share of the link that carries delivered
// files. Meanwhile, it times identity checks and revocations, in seconds. No check may fail.
func BenchmarkQueriesForFiles(b *testing.B) {
	link := memnet.Link{BitsPerSecond: 10e6, Latency: 10 * time.Millisecond} // a path consists of two links
	for _, clerkCount := range selectSizes(2, 8, 48) {
		b.Run(fmt.Sprint("clerks=", clerkCount), func(b *testing.B) {
			o := startOffice(b, 0)
			for _, node := range o.Nodes() {
				node.Host.SetLink(link)
			}

			o.measureFiles(b, clerkCount, link)
		})
	}
}

func (o *office) measureFiles(b *testing.B, clerkCount int, link memnet.Link) {
	ctx := b.Context()
	var deliveredBytes atomic.Int64
	fetches := newSharedWorkload(clerkCount, func() error {
		isDelivered, err := o.fetchFile(ctx)
		if err != nil {
			return err
		}

		if !isDelivered {
			return delay.Sleep(ctx, clerkRetryDelay)
		}

		deliveredBytes.Add(int64(len(o.store.file)))
		return nil
	})

	var checkTimes, revocationTimes latencies
	checks := newSharedWorkload(1, func() error {
		time.Sleep(samplePause)
		return checkTimes.measure(func() error { return o.checkIdentity(ctx, o.store.newPerson()) })
	})

	for b.Loop() {
		var group errgroup.Group
		group.Go(func() error { return fetches.runTurn(queryTurnDuration()) })
		group.Go(func() error { return checks.runTurn(queryTurnDuration()) })
		for start := time.Now(); time.Since(start) < queryTurnDuration(); {
			time.Sleep(samplePause)
			revocationTimes = append(revocationTimes, timeRevocation(b, o.Federation, o.home))
		}

		if err := group.Wait(); err != nil {
			b.Fatal(err)
		}
	}

	if deliveredBytes.Load() == 0 {
		b.Fatalf("%v: no file was delivered", errWrongResult)
	}

	linkBytes := float64(link.BitsPerSecond) / 8 * b.Elapsed().Seconds()
	b.ReportMetric(float64(deliveredBytes.Load())/linkBytes, "delivered/link")
	b.ReportMetric(median(checkTimes).Seconds(), "identity-sec")
	b.ReportMetric(median(revocationTimes).Seconds(), "revocation-sec")
	b.ReportMetric(slices.Max(revocationTimes).Seconds(), "slowest-revocation-sec")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkVerdictOnUploads measures verdicts per second on sealed files of 1.3 MB that 128 threads
// upload to a node. A refused upload fails the benchmark.
func BenchmarkVerdictOnUploads(b *testing.B) {
	o := startOffice(b, 0)
	for _, u := range o.newUploads(o.store.file) {
		b.Run("api="+u.apiName, func(b *testing.B) {
			// The file is valid only once the node has fetched the other province's subject key.
			send := func(ctx context.Context) error { return o.send(ctx, u) }
			if err := localnet.Retry(b.Context(), "a valid verdict", localnet.Timeout, send); err != nil {
				b.Fatal(err)
			}

			uploads := newSharedWorkload(uploadThreadCount, func() error { return send(b.Context()) })
			runLongTurns(b, queryTurnDuration(), uploads)
			b.ReportMetric(uploads.rate(), "verdicts/s")
		})
	}
}

// An upload is a request to verify a file.
type upload struct {
	apiName     string
	path        string
	contentType string
	body        []byte
	validMarker string // part of the response if the file is valid
}

// newUploads returns an upload of file for each API.
func (o *office) newUploads(file []byte) []upload {
	native := upload{
		apiName:     "v1",
		path:        "/v1/verify",
		contentType: "application/ofd",
		body:        file,
		validMarker: `{"result":"valid"`,
	}
	national := upload{
		apiName:     "gbt36906",
		path:        "/license/national/verifyfile",
		contentType: "application/json",
		body: trusttest.Must(json.Marshal(map[string]map[string]string{
			"head": {"accessToken": o.token},
			"data": {"certificate": base64.StdEncoding.EncodeToString(file)},
		})),
		validMarker: `"result":"0"`,
	}

	return []upload{native, national}
}

// send uploads a file, which must be valid.
func (o *office) send(ctx context.Context, u upload) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, o.node.URL()+u.path, bytes.NewReader(u.body))
	if err != nil {
		return err
	}

	request.Header.Set("Content-Type", u.contentType)
	resp, err := o.HTTP.Do(request)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}

	if !bytes.Contains(body, []byte(u.validMarker)) {
		return fmt.Errorf("%w: POST %s = %.300s, want a valid verdict", errWrongResult, u.path, body)
	}

	return nil
}

func TestOfficeChecksAnswers(t *testing.T) {
	o := startOffice(t, 0)
	wronglyNamed := query.Holder{Name: "示例乙", Number: o.store.newPerson().Number}
	if err := o.checkIdentity(t.Context(), wronglyNamed); !errors.Is(err, errWrongResult) {
		t.Errorf("checkIdentity(a wrong name) = %v, want %v", err, errWrongResult)
	}

	wronglyNamed.Number = o.store.newPerson().Number
	if err := o.search(t.Context(), wronglyNamed); !errors.Is(err, errWrongResult) {
		t.Errorf("search(a wrong name) = %v, want %v", err, errWrongResult)
	}

	o.store.file = o.store.file[:1000]
	if _, err := o.fetchFile(t.Context()); !errors.Is(err, errWrongResult) {
		t.Errorf("fetchFile() of a truncated file = %v, want %v", err, errWrongResult)
	}

	for _, u := range o.newUploads(o.store.file) {
		if err := o.send(t.Context(), u); !errors.Is(err, errWrongResult) {
			t.Errorf("send(a truncated file to %s) = %v, want %v", u.path, err, errWrongResult)
		}
	}
}
