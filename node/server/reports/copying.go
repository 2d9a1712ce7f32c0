package reports

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/server/feature"
)

const (
	// maxPageReports keeps a page of reports of 8 KiB well below the 4 MiB that a call may carry.
	maxPageReports = 256
	// savePausePerReport makes a store of 10,000 reports rewrite its file about once a minute.
	savePausePerReport = 5 * time.Millisecond
	// forgetInterval is how often the obsolete reports are looked for.
	forgetInterval = 10 * time.Minute
)

// SyncInterval returns the Config.SyncInterval of a node.
func SyncInterval(host *feature.Host) time.Duration {
	return min(time.Duration(host.Config.Federation.ExchangeInterval), 5*time.Second)
}

// A Cursor says how much of a member's Store has been copied. The zero value stands for nothing.
type Cursor struct{ Instance, Version uint64 }

// A Page holds reports that changed after a Cursor.
type Page struct {
	Reports []byte // a JSON object; empty if nothing has changed
	Next    Cursor
	More    bool
}

// Members gives access to the stores of the other members.
type Members interface {
	OtherMembers() []string
	// FetchPage returns the result of PageAfter at a member.
	FetchPage(ctx context.Context, nodeID string, after Cursor) (Page, error)
}

// A ClusterCall implements Members with a call that each member answers with PageAfter.
type ClusterCall struct {
	feature.Members
	Kind string
}

// FetchPage implements Members.
func (c ClusterCall) FetchPage(ctx context.Context, nodeID string, after Cursor) (Page, error) {
	return feature.CallMember[Page](ctx, c.Members, nodeID, c.Kind, after)
}

// PageAfter returns the earliest changes after a cursor. A cursor from before a restart starts again.
func (s *Store[R]) PageAfter(after Cursor) (page Page, err error) {
	if after.Instance != s.instance {
		after.Version = 0
	}

	reports, version, hasMore := s.changesAfter(after.Version)
	page = Page{Next: Cursor{s.instance, version}, More: hasMore}
	if len(reports) > 0 {
		page.Reports, err = json.Marshal(reports)
	}

	return page, err
}

func (s *Store[R]) changesAfter(version uint64) (reports map[string]R, lastVersion uint64, hasMore bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	if version == s.version {
		return nil, version, false
	}

	type change struct {
		key     string
		version uint64
	}

	var changes []change
	for key, e := range s.entries {
		if e.version > version {
			changes = append(changes, change{key, e.version})
		}
	}

	lastVersion = s.version
	if hasMore = len(changes) > maxPageReports; hasMore {
		slices.SortFunc(changes, func(a, b change) int { return cmp.Compare(a.version, b.version) })
		changes = changes[:maxPageReports]
		lastVersion = changes[maxPageReports-1].version
	}

	reports = map[string]R{}
	for _, c := range changes {
		reports[c.key] = s.entries[c.key].report
	}

	return reports, lastVersion, hasMore
}

// Run copies the reports of the other members and saves them, until ctx is done. The owner must
// also call Save when it closes.
func (s *Store[R]) Run(ctx context.Context) error {
	var cursors map[string]Cursor
	var nextSaveAt time.Time
	forgottenAt := time.Now()
	return feature.Poll(ctx, s.cfg.SyncInterval, func(ctx context.Context) bool {
		cursors = s.copyFromMembers(ctx, cursors)
		if time.Since(forgottenAt) >= forgetInterval {
			forgottenAt = time.Now()
			s.forgetObsolete()
		}

		if !time.Now().Before(nextSaveAt) && s.Save() {
			count, _ := s.size()
			nextSaveAt = time.Now().Add(max(s.cfg.MinSavePause, time.Duration(count)*savePausePerReport))
		}

		return true
	})
}

// copyFromMembers asks all members at once, because one may hang. It returns their next cursors.
func (s *Store[R]) copyFromMembers(ctx context.Context, cursors map[string]Cursor) map[string]Cursor {
	nextCursors := map[string]Cursor{}
	var cursorsMu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range s.cfg.Members.OtherMembers() {
		wg.Go(func() {
			cursor := s.copyFrom(ctx, id, cursors[id])
			cursorsMu.Lock()
			defer cursorsMu.Unlock()

			nextCursors[id] = cursor
		})
	}

	wg.Wait()
	return nextCursors
}

func (s *Store[R]) copyFrom(ctx context.Context, nodeID string, cursor Cursor) Cursor {
	for {
		page, err := s.cfg.Members.FetchPage(ctx, nodeID, cursor)
		if err != nil {
			return cursor // the next round continues here
		}

		s.merge(page.Reports)
		cursor = page.Next
		if !page.More {
			return cursor
		}
	}
}
