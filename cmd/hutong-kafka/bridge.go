package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config/atomicfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
)

const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 30 * time.Second
)

// A bridge delivers each change at least once: it stores a cursor only after Kafka has acknowledged the whole page.
type bridge struct {
	node              *client.Client
	kafka             *kgo.Client
	token, dir, topic string
	log               *slog.Logger
}

// A message is the value of a record. It has either Reset, Change or Standing.
type message struct {
	Province trust.Province    `json:"province"`
	Reset    api.Reset         `json:"reset,omitzero"`
	Change   *api.Change       `json:"change,omitzero"`
	Standing registry.Standing `json:"standing,omitzero"` // marks the current end of the log
	Silent   []string          `json:"silent,omitzero"`   // with Standing
}

// run follows the provinces until ctx ends or the node rejects a request. It closes the Kafka client.
func (b *bridge) run(ctx context.Context, provinces []trust.Province) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	errs := make([]error, len(provinces))
	for i, code := range provinces {
		wg.Go(func() {
			errs[i] = b.follow(ctx, code)
			cancel()
		})
	}
	<-ctx.Done()
	b.kafka.Close() // a record in flight ignores its context
	wg.Wait()
	return errors.Join(errs...)
}

func (b *bridge) follow(ctx context.Context, code trust.Province) error {
	for backoff := minBackoff; ; {
		err := b.copyPage(ctx, code)
		problem, rejected := errors.AsType[*client.ProblemError](err)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			backoff = minBackoff
			continue
		case rejected && problem.Status < 500 && problem.Status != http.StatusTooManyRequests:
			return fmt.Errorf("following %s: %w", code, err)
		}
		b.log.Warn("copying a page", "province", code, "error", err, "retry", backoff)
		select {
		case <-time.After(backoff):
			backoff = min(2*backoff, maxBackoff)
		case <-ctx.Done():
		}
	}
}

func (b *bridge) copyPage(ctx context.Context, code trust.Province) error {
	path := filepath.Join(b.dir, fmt.Sprintf("%s.%s.cursor", b.topic, code))
	source := client.Feed{Client: b.node, Token: b.token, Province: code}
	after, err := resume(ctx, source, path)
	if err != nil {
		return err
	}
	page, err := source.Page(ctx, after, api.MaxFeedWait)
	if err != nil {
		return err
	}
	var messages []message
	if page.Reset != "" {
		b.log.Info("copying the log from its start", "province", code, "cause", page.Reset)
		messages = append(messages, message{Reset: page.Reset})
		after = ""
	}
	for i := range page.Changes {
		messages = append(messages, message{Change: &page.Changes[i]})
	}
	if len(messages) > 0 {
		if err := storeCursor(path, after+" "+page.Next); err != nil {
			return err
		}
	}
	if err := b.produce(ctx, code, messages...); err != nil {
		return err
	}
	if page.Next != after {
		err = storeCursor(path, page.Next)
	}
	if err != nil || page.More {
		return err
	}
	return b.produce(ctx, code, message{Standing: page.Standing, Silent: page.Silent})
}

// resume returns the stored cursor. While a page is unacknowledged, the file also has a space and that page's end. Consumers may have
// applied the page, so if the log has since withdrawn it, resume returns the start.
func resume(ctx context.Context, source client.Feed, path string) (string, error) {
	stored, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	after, attempted, _ := strings.Cut(string(stored), " ")
	if after != "" && attempted != "" {
		if page, err := source.Page(ctx, attempted, 0); err != nil || page.Reset != "" {
			return "", err
		}
	}
	return after, nil
}

func storeCursor(path, text string) error {
	return atomicfile.Replace(path, []byte(text), func(string) error { return nil })
}

// produce uses the province as the key, so that a reset and the changes around it keep their order in one partition.
func (b *bridge) produce(ctx context.Context, code trust.Province, messages ...message) error {
	records := make([]*kgo.Record, len(messages))
	for i, m := range messages {
		m.Province = code
		value, err := strictjson.Marshal(m)
		if err != nil {
			return err
		}
		records[i] = &kgo.Record{Topic: b.topic, Key: []byte(code), Value: value}
	}
	if err := b.kafka.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("writing to Kafka: %w", err)
	}
	return nil
}
