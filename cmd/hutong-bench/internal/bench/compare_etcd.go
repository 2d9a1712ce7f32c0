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

// etcdValue is the size of an encoded event without its subject, which is the key.
const etcdValue = 21

func (p etcdProgram) run(ctx context.Context, args []string) (f figures, err error) {
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	events := flags.Int("events", 0, "")
	if args[0] != "registry" || flags.Parse(args[1:]) != nil || *events < 1000 || *events > MaxEvents {
		return nil, fmt.Errorf("etcd needs --bench 'registry --events N' with 1000 to %d events", MaxEvents)
	}

	err = withTempDir(func(dir string) error {
		ports, err := freeports.Allocate(2 * clusterNodes)
		if err != nil {
			return err
		}

		var addresses []string
		for _, port := range ports {
			addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
		}

		for i := range clusterNodes {
			cmd := exec.Command(string(p), etcdFlags(dir, i, addresses[i], addresses[clusterNodes:])...)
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
		if err = c.findLeader(ctx, addresses[:clusterNodes]); err == nil {
			f, err = c.measure(ctx, *events)
		}

		return err
	})

	return f, err
}

func etcdFlags(dir string, i int, api string, peers []string) []string {
	var members []string
	for name, address := range peers {
		members = append(members, fmt.Sprintf("%d=http://%s", name, address))
	}

	return []string{
		"--name", strconv.Itoa(i), "--data-dir", filepath.Join(dir, strconv.Itoa(i)),
		"--initial-cluster", strings.Join(members, ","), "--listen-client-urls", "http://" + api,
		"--advertise-client-urls", "http://" + api, "--listen-peer-urls", "http://" + peers[i],
		"--initial-advertise-peer-urls", "http://" + peers[i],
		"--max-txn-ops", strconv.Itoa(statuslog.MaxEvents), "--quota-backend-bytes", "8589934592",
		"--log-level", "error",
	}
}

// An etcdClient writes to the leader over gRPC. Two messages do not justify etcd's client and its
// dependencies.
type etcdClient struct {
	grpc    *http.Client
	leader  string
	written uint64
}

// query calls the JSON gateway, which is too slow for the timed writes.
func (c *etcdClient) query(ctx context.Context, path, request string, response any) error {
	r, err := http.DefaultClient.Do(
		must(http.NewRequestWithContext(ctx, "POST", "http://"+c.leader+path, strings.NewReader(request))),
	)
	if err != nil {
		return err
	}
	defer r.Body.Close()

	return json.NewDecoder(r.Body).Decode(response)
}

func (c *etcdClient) findLeader(ctx context.Context, addresses []string) error {
	return localnet.Retry(ctx, "the leader of etcd", localnet.Timeout, func(ctx context.Context) (err error) {
		for _, c.leader = range addresses {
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

		return errors.New("no node leads")
	})
}

func (c *etcdClient) measure(ctx context.Context, events int) (figures, error) {
	f := figures{}
	for _, w := range []struct {
		figure               string
		senders, total, size int
	}{
		{"bulk_events_per_s", bulkSenders, events - events/2, statuslog.MaxEvents},
		{"bulk_1000_events_per_s", bulkSenders, events / 2, smallBatch},
		{"single_events_per_s", manyWriters, manyWriters * min(100, events/200), 1},
	} {
		requests := c.plan(w.total, w.size)
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(w.senders)
		start := time.Now()
		for _, request := range requests {
			group.Go(func() error { return c.send(ctx, request) })
		}

		if err := group.Wait(); err != nil {
			return nil, err
		}

		f[w.figure] = round(float64(w.total)/time.Since(start).Seconds(), 0)
	}

	var alone latencies
	for _, request := range c.plan(min(300, events/30), 1) {
		if err := alone.time(func() error { return c.send(ctx, request) }); err != nil {
			return nil, err
		}
	}

	f["commit_p50_us"], f["commit_p99_us"] = alone.percentiles(time.Microsecond, 0)
	var all struct{ Count string }
	err := c.query(ctx, "/v3/kv/range", `{"key":"AA==","range_end":"AA==","count_only":true}`, &all)
	if err == nil && all.Count != fmt.Sprint(c.written) {
		err = fmt.Errorf("%w: etcd has %q keys, want %d", errWrongResult, all.Count, c.written)
	}

	return f, err
}

type etcdRequest struct {
	method  string
	message []byte
}

// plan encodes total events as PutRequests, or as TxnRequests of size events
// (etcdserverpb/rpc.proto). It is not timed.
func (c *etcdClient) plan(total, size int) (all []etcdRequest) {
	field := func(number byte, value []byte) []byte {
		return append(binary.AppendUvarint([]byte{number<<3 | 2}, uint64(len(value))), value...)
	}

	for left := total; left > 0; left -= size {
		r := etcdRequest{method: "Txn"}
		for _, e := range revocations(c.written, min(left, size)) {
			c.written++
			put := slices.Concat(field(1, e.Subject[:]), field(2, make([]byte, etcdValue)))
			if size == 1 {
				r = etcdRequest{"Put", put}
			} else {
				r.message = append(r.message, field(2, field(2, put))...) // success, request_put
			}
		}

		all = append(all, r)
	}

	return all
}

func (c *etcdClient) send(ctx context.Context, q etcdRequest) error {
	frame := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(q.message))), q.message...)
	request := must(http.NewRequestWithContext(
		ctx,
		"POST",
		"http://"+c.leader+"/etcdserverpb.KV/"+q.method,
		bytes.NewReader(frame),
	))
	request.Header.Set("Content-Type", "application/grpc")
	r, err := c.grpc.Do(request)
	if err != nil {
		return err
	}
	defer r.Body.Close()

	if _, err = io.Copy(io.Discard, r.Body); err == nil && r.Trailer.Get("Grpc-Status") != "0" {
		err = fmt.Errorf("writing to etcd: %s",
			cmp.Or(r.Trailer.Get("Grpc-Message"), r.Header.Get("Grpc-Message"), r.Status))
	}

	return err
}
