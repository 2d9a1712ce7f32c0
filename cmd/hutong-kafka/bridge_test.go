package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// rejectFirstWrite makes the broker reject one write with an error that the library does not retry.
func rejectFirstWrite(c *kfake.Cluster) {
	c.ControlKey(kmsg.Produce.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		topic, resp := r.(*kmsg.ProduceRequest).Topics[0], r.ResponseKind().(*kmsg.ProduceResponse)
		resp.Topics = []kmsg.ProduceResponseTopic{{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.ProduceResponseTopicPartition{
			{Partition: topic.Partitions[0].Partition, ErrorCode: kerr.InvalidRecord.Code},
		}}}
		return resp, nil, true
	})
}

func TestBridgeSurvivesFailuresAndRestarts(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	kafka := trusttest.Must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "hutong.status"),
		kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", "bridge", "secret")))
	defer kafka.Close()
	rejectFirstWrite(kafka)
	at := func(position uint64) []api.Change {
		return []api.Change{{Province: "310000", Position: position, Subject: trust.Subject{1}, Event: statuslog.StatusRevoked, Effective: 1, Recorded: 1}}
	}
	pages := map[string]api.Page{
		"":  {Changes: at(1), Next: "a", More: true},
		"a": {Changes: at(2), Next: "b"},
		"b": {Reset: api.ResetSession, Changes: at(1), Next: "c"},
	}
	var requests atomic.Int32
	var stopAt atomic.Value
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		after := r.URL.Query().Get("after")
		switch page := pages[after]; {
		case requests.Add(1) == 1:
			w.WriteHeader(http.StatusBadGateway)
		case after == stopAt.Load() || r.Header.Get("Authorization") != "Bearer secret":
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = w.Write(trusttest.Must(strictjson.Marshal(api.Problem{Status: http.StatusUnauthorized, Code: "unauthorized"})))
		default:
			page.Province, page.Standing = "310000", "fresh"
			_, _ = w.Write(trusttest.Must(strictjson.Marshal(page)))
		}
	}))
	defer node.Close()
	dir := t.TempDir()
	secret := filepath.Join(dir, "secret")
	if err := keyfile.Write(secret, []byte("secret\n")); err != nil {
		t.Fatal(err)
	}
	for _, cursor := range []string{"b", "c"} {
		stopAt.Store(cursor)
		c := command()
		c.SetErr(io.Discard)
		c.SetArgs([]string{
			"310000", "--node", node.URL, "--token-file", secret, "--dir", dir,
			"--brokers", kafka.ListenAddrs()[0], "--user", "bridge", "--password-file", secret,
		})
		if err := c.ExecuteContext(ctx); err == nil || !strings.Contains(err.Error(), "unauthorized") {
			t.Fatalf("the bridge ended with %v, want the node's rejection", err)
		}
	}

	consumer := trusttest.Must((&options{brokers: kafka.ListenAddrs(), user: "bridge", passwordFile: secret}).connect())
	defer consumer.Close()
	consumer.AddConsumeTopics("hutong.status")
	got, want := []string{}, []string{"1", "2", "fresh", "new-session", "1", "fresh"}
	for len(got) < len(want) && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			var m message
			if err := strictjson.Unmarshal(r.Value, &m); err != nil || string(r.Key) != "310000" {
				t.Errorf("record %s %s: %v", r.Key, r.Value, err)
			}
			if m.Change != nil {
				got = append(got, fmt.Sprint(m.Change.Position))
			} else {
				got = append(got, string(m.Reset)+string(m.Standing))
			}
		})
	}
	if !slices.Equal(got, want) {
		t.Errorf("the topic has %q, want %q", got, want)
	}
}

func TestResumeAfterAnUnacknowledgedPage(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page := api.Page{Province: "310000", Standing: "fresh", Changes: []api.Change{}, Next: "z"}
		if r.URL.Query().Get("after") == "withdrawn" {
			page.Reset = api.ResetRewritten
		}
		_, _ = w.Write(trusttest.Must(strictjson.Marshal(page)))
	}))
	defer node.Close()
	source := client.Feed{Client: trusttest.Must(client.New(node.URL, client.Config{})), Province: "310000"}
	defer source.Client.Close()
	path := filepath.Join(t.TempDir(), "cursor")
	for stored, want := range map[string]string{"a": "a", "a b": "a", "a withdrawn": "", " b": ""} {
		if err := storeCursor(path, stored); err != nil {
			t.Fatal(err)
		}
		if got, err := resume(t.Context(), source, path); got != want || err != nil {
			t.Errorf("resume(%q) = %q, %v, want %q", stored, got, err, want)
		}
	}
}
