// Package summaries keeps the summaries in which connectors count their licences in force, and
// compares them with the trust list. Package tasks words the result.
//
// A summary stays until it is replaced or its source is retired. It is a report in the sense of
// package reports: every node has a copy, and no verdict depends on it.
package summaries

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
	"weak"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/reports"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// callSummaries asks another node for a page of summaries.
const callSummaries = "summaries"

const (
	// retiredLifetime keeps the summary of a source that this node may merely not know yet.
	retiredLifetime = time.Hour
	// unannouncedLifetime ends the summary of a source that nobody can retire.
	unannouncedLifetime = 30 * 24 * time.Hour
)

// A Service holds the summaries. The zero value is ready for Feature. It is safe for concurrent use.
type Service struct {
	store *reports.Store[*record]
	clock func() time.Time

	mu           sync.Mutex // guards the following fields, and the cache in each record
	comparedList weak.Pointer[list.Indexed]
	listVersion  uint32 // increases whenever comparedList changes
}

// Feature opens s, and takes the connectors' summaries.
func (s *Service) Feature() feature.Feature {
	return feature.Feature{
		Step: "reading the connectors' summaries",
		Open: func(host *feature.Host) error {
			s.clock = host.Clock
			s.store = reports.Open(reports.Config[*record]{
				File: filepath.Join(host.Config.DataDir, "summaries.json"),
				IsObsolete: func(key string, r *record) bool {
					return host.Registry.HasCaughtUp() && isObsolete(host.Registry.View(), key, r, host.Now())
				},
				Members:      reports.ClusterCall{Members: host.Members, Kind: callSummaries},
				SyncInterval: reports.SyncInterval(host),
				Now:          host.Now,
				Logger:       host.Log,
			})
			return nil
		},
		Routes: func(shared *route.Shared) []route.Route { return handler{shared, s}.routes() },
		Calls: []feature.CallHandler{
			feature.NewCallHandler(callSummaries, func(_ context.Context, after reports.Cursor) (reports.Page, error) {
				return s.store.PageAfter(after)
			}),
		},
		Run: func(ctx context.Context) error { return s.store.Run(ctx) },
		Close: func() error {
			s.store.Save()
			return nil
		},
	}
}

// keyOf returns the key of a source's summary. All sources that the cluster does not know share the
// key with the empty name, so an authority cannot fill the store by inventing names.
func keyOf(authority, source string) string { return authority + "/" + source }

func splitKey(key string) (authority, source string) {
	authority, source, _ = strings.Cut(key, "/")
	return authority, source
}

// sourcesOf returns the sources that the cluster knows of an authority. An authority without a
// heartbeat interval has none.
func sourcesOf(view *registry.View, authority string) (sources []registry.HeartbeatSource, hasInterval bool) {
	province := view.Provinces[view.LocalProvince]
	if province == nil || province.LocalHeartbeats == nil {
		return nil, false
	}

	i, hasInterval := province.List.HeartbeatIndex(authority)
	if !hasInterval {
		return nil, false
	}

	return province.LocalHeartbeats[i].Sources, true
}

func hasSource(view *registry.View, authority, source string) bool {
	sources, _ := sourcesOf(view, authority)
	return slices.ContainsFunc(sources, func(s registry.HeartbeatSource) bool { return s.Name == source })
}

func isObsolete(view *registry.View, key string, r *record, now trust.Time) bool {
	authority, source := splitKey(key)
	if source == "" {
		return r.ReceivedAt().Add(unannouncedLifetime) < now
	}

	return r.ReceivedAt().Add(retiredLifetime) < now && !hasSource(view, authority, source)
}

// put stores a summary that has passed its Check.
func (s *Service) put(view *registry.View, authority string, summary *api.SourceSummary) *record {
	key := keyOf(authority, "")
	if hasSource(view, authority, summary.Source) {
		key = keyOf(authority, summary.Source)
	}

	// The previous summary may have come through a node whose clock is slightly ahead.
	r := newRecord(summary, s.clock())
	if previous := s.latest(authority, summary.Source); previous != nil {
		r.UnixMilli = max(r.UnixMilli, previous.UnixMilli+1)
	}

	s.store.Put(key, r)
	return r
}

// latest returns the summary of a source, or nil. The summary may have arrived before its node knew
// the source.
func (s *Service) latest(authority, source string) *record {
	r, _ := s.store.Lookup(keyOf(authority, source))
	early, isFound := s.store.Lookup(keyOf(authority, ""))
	if !isFound || early.Source != source {
		return r
	}

	if r == nil || early.IsNewerThan(r) {
		return early
	}

	return r
}
