package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An etcdProgram is the path of etcd. It runs the writes of the registry benchmark on three
// processes, with fsync and without TLS.
type etcdProgram string

// etcdValueSize is the size of an encoded event without its subject, which is the key.
const etcdValueSize = 21

func (p etcdProgram) run(ctx context.Context, args []string) (results figures, err error) {
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	events := flags.Int("events", 0, "")
	if args[0] != "registry" || flags.Parse(args[1:]) != nil || *events < 1000 || *events > MaxEvents {
		return nil, fmt.Errorf("etcd supports only --bench 'registry --events N', with 1000 to %d events", MaxEvents)
	}

	err = withTempDir(func(dir string) error {
		ports, err := freeports.Allocate(2 * clusterSize)
		if err != nil {
			return err
		}

		var addresses []string
		for _, port := range ports {
			addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
		}

		for i := range clusterSize {
			cmd := exec.Command(string(p), etcdFlags(dir, i, addresses[i], addresses[clusterSize:])...)
			if err := cmd.Start(); err != nil {
				return err
			}

			defer func() {
				_ = cmd.Process.Kill()
				_ = cmd.Wait()
			}()
		}

		var h2c http.Protocols
		h2c.SetUnencryptedHTTP2(true)
		c := &etcdClient{grpc: &http.Client{Transport: &http.Transport{Protocols: &h2c}, Timeout: localnet.Timeout}}
		if err := c.findLeader(ctx, addresses[:clusterSize]); err != nil {
			return err
		}

		results, err = c.measure(ctx, *events)
		return err
	})

	return results, err
}

func etcdFlags(dir string, memberIndex int, clientAddress string, peerAddresses []string) []string {
	var members []string
	for name, address := range peerAddresses {
		members = append(members, fmt.Sprintf("%d=http://%s", name, address))
	}

	return []string{
		"--name",
		strconv.Itoa(memberIndex),
		"--data-dir",
		filepath.Join(dir, strconv.Itoa(memberIndex)),
		"--initial-cluster",
		strings.Join(members, ","),
		"--listen-client-urls",
		"http://" + clientAddress,
		"--advertise-client-urls",
		"http://" + clientAddress,
		"--listen-peer-urls",
		"http://" + peerAddresses[memberIndex],
		"--initial-advertise-peer-urls",
		"http://" + peerAddresses[memberIndex],
		"--max-txn-ops",
		strconv.Itoa(statuslog.MaxEvents),
		"--quota-backend-bytes",
		"8589934592",
		"--log-level",
		"error",
	}
}

// An etcdClient writes to the leader over gRPC. Two messages do not justify etcd's client and its
// dependencies.
type etcdClient struct {
	grpc          *http.Client
	leaderAddress string
	keyCount      uint64
}

// query calls the JSON gateway, which is too slow for the timed writes.
func (c *etcdClient) query(ctx context.Context, path, request string, response any) error {
	r, err := http.DefaultClient.Do(
		must(http.NewRequestWithContext(ctx, "POST", "http://"+c.leaderAddress+path, strings.NewReader(request))),
	)
	if err != nil {
		return err
	}
	defer r.Body.Close()

	return json.NewDecoder(r.Body).Decode(response)
}

func (c *etcdClient) findLeader(ctx context.Context, addresses []string) error {
	return localnet.Retry(ctx, "the leader of etcd", localnet.Timeout, func(ctx context.Context) (err error) {
		for _, c.leaderAddress = range addresses {
			var status struct {
				Header map[string]string
				Leader string
			}
			err = c.query(ctx, "/v3/maintenance/status", "{}", &status)
			if status.Leader != "" && status.Leader == status.Header["member_id"] {
				return nil
			}
		}

		if err != nil {
			return err
		}

		return errors.New("no etcd node is the leader")
	})
}

func (c *etcdClient) measure(ctx context.Context, events int) (figures, error) {
	results := figures{}
	for _, w := range []struct {
		figure                         string
		senders, eventCount, batchSize int
	}{
		{"bulk_events_per_s", bulkSenders, events - events/2, statuslog.MaxEvents},
		{"bulk_1000_events_per_s", bulkSenders, events / 2, smallBatchSize},
		{"single_events_per_s", concurrentWriters, concurrentWriters * min(100, events/200), 1},
	} {
		requests := c.encodeRequests(w.eventCount, w.batchSize)
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(w.senders)
		start := time.Now()
		for _, request := range requests {
			group.Go(func() error { return c.send(ctx, request) })
		}

		if err := group.Wait(); err != nil {
			return nil, err
		}

		results[w.figure] = round(float64(w.eventCount)/time.Since(start).Seconds(), 0)
	}

	var commitLatencies latencies
	for _, request := range c.encodeRequests(min(300, events/30), 1) {
		if err := commitLatencies.measure(func() error { return c.send(ctx, request) }); err != nil {
			return nil, err
		}
	}

	results["commit_p50_us"], results["commit_p99_us"] = commitLatencies.percentiles(time.Microsecond, 0)
	var rangeResponse struct{ Count string }
	err := c.query(ctx, "/v3/kv/range", `{"key":"AA==","range_end":"AA==","count_only":true}`, &rangeResponse)
	if err != nil {
		return results, err
	}

	if rangeResponse.Count != fmt.Sprint(c.keyCount) {
		return results, fmt.Errorf("%w: etcd has %q keys, expected %d", errWrongResult, rangeResponse.Count, c.keyCount)
	}

	return results, nil
}

type etcdRequest struct {
	method  string
	message []byte
}

// encodeRequests encodes eventCount events as PutRequests, or as TxnRequests of batchSize events
// (etcdserverpb/rpc.proto). It is not timed.
func (c *etcdClient) encodeRequests(eventCount, batchSize int) (requests []etcdRequest) {
	encodeField := func(number byte, value []byte) []byte {
		return append(binary.AppendUvarint([]byte{number<<3 | 2}, uint64(len(value))), value...)
	}

	for remaining := eventCount; remaining > 0; remaining -= batchSize {
		r := etcdRequest{method: "Txn"}
		for _, e := range newRevocations(c.keyCount, min(remaining, batchSize)) {
			c.keyCount++
			put := slices.Concat(encodeField(1, e.Subject[:]), encodeField(2, make([]byte, etcdValueSize)))
			if batchSize == 1 {
				r = etcdRequest{"Put", put}
			} else {
				r.message = append(r.message, encodeField(2, encodeField(2, put))...) // success, request_put
			}
		}

		requests = append(requests, r)
	}

	return requests
}

func (c *etcdClient) send(ctx context.Context, call etcdRequest) error {
	frame := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(call.message))), call.message...)
	request := must(http.NewRequestWithContext(ctx, "POST", "http://"+c.leaderAddress+"/etcdserverpb.KV/"+call.method,
		bytes.NewReader(frame)))
	request.Header.Set("Content-Type", "application/grpc")
	response, err := c.grpc.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return err
	}

	if response.Trailer.Get("Grpc-Status") != "0" {
		return fmt.Errorf("writing to etcd: %s",
			cmp.Or(response.Trailer.Get("Grpc-Message"), response.Header.Get("Grpc-Message"), response.Status))
	}

	return nil
}
