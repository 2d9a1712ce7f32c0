package route

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
)

// fetchUnread fetches a file that nobody reads. It returns the call, or nil if there was no room.
// store is a province, optionally followed by a slash and a type.
func fetchUnread(ctx context.Context, quota *FileQuota, store, office string, fetch func() int) *Call {
	home, licenceType, _ := strings.Cut(store, "/")
	c := &Call{W: httptest.NewRecorder(), fileQuota: quota}
	if !c.FetchFile(ctx, FileSource{Home: trust.Province(home), Type: licenceType}, office, fetch) {
		return nil
	}

	return c
}

// slowStore returns a fetch that takes 100 ms.
func slowStore(fileBytes int) func() int {
	return func() int {
		time.Sleep(100 * time.Millisecond) // fake time
		return fileBytes
	}
}

func TestUnreadFilesLeaveRoomForAnotherOffice(t *testing.T) {
	for name, c := range map[string]struct{ offices, stores, fileBytes int }{
		"one office":                      {offices: 1, stores: 1, fileBytes: 4_000_000},
		"the largest files of ten stores": {offices: 1, stores: 10, fileBytes: query.MaxFileBytes},
		"twenty offices":                  {offices: 20, stores: 1, fileBytes: 4_000_000},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				quota := NewFileQuota(sharedFileBytes, maxFileBytes)
				fetch := slowStore(c.fileBytes)
				calls := make([]*Call, 300)
				var requests sync.WaitGroup
				for i := range calls {
					store := fmt.Sprint(i % c.stores)
					office := fmt.Sprint("office ", i%c.offices)
					requests.Go(func() { calls[i] = fetchUnread(t.Context(), quota, store, office, fetch) })
				}

				requests.Wait()
				if quota.unreadBytes > maxFileBytes {
					t.Errorf("unread bytes = %d, want at most %d", quota.unreadBytes, maxFileBytes)
				}

				other := fetchUnread(t.Context(), quota, "0", "other", fetch)
				if other == nil {
					t.Error("another office has no room")
				}

				for _, call := range append(calls, other) {
					if call != nil {
						call.releaseFile()
					}
				}

				if quota.unreadBytes != 0 || len(quota.offices) != 0 {
					t.Errorf("%d bytes of %d offices are held at the end, want none",
						quota.unreadBytes, len(quota.offices))
				}
			})
		})
	}
}

func TestManyOfficesCannotExceedTheFileQuota(t *testing.T) {
	quota := NewFileQuota(sharedFileBytes, maxFileBytes)
	for i := range 300 {
		fetchUnread(t.Context(), quota, "store", fmt.Sprint(i), func() int { return query.MaxFileBytes })
	}

	if quota.unreadBytes != maxFileBytes {
		t.Errorf("unread bytes = %d, want %d", quota.unreadBytes, maxFileBytes)
	}
}

// The quota assumes the largest size until a file arrives. That must only delay an office that reads
// its files.
func TestBatchOfFilesWaitsForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quota := NewFileQuota(sharedFileBytes, maxFileBytes)
		var refusals atomic.Int32
		var requests sync.WaitGroup
		for i := range 100 {
			requests.Go(func() {
				store := fmt.Sprint(i % 3)
				office := "portal"
				if c := fetchUnread(t.Context(), quota, store, office, slowStore(1_300_000)); c != nil {
					c.releaseFile()
				} else {
					refusals.Add(1)
				}
			})
		}

		requests.Wait()
		if got := refusals.Load(); got != 0 {
			t.Errorf("%d of 100 requests found no room, want none", got)
		}
	})
}

// An office gets 14 files from one province at once, so these clerks need three rounds.
func TestHallGetsSmallFilesFromASlowStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quota := NewFileQuota(sharedFileBytes, maxFileBytes)
		fetch := func() int {
			time.Sleep(3 * time.Second)
			return 20_000
		}

		var requests sync.WaitGroup
		for clerk := range 40 {
			requests.Go(func() {
				if c := fetchUnread(t.Context(), quota, "store", "hall", fetch); c != nil {
					c.releaseFile()
				} else {
					t.Errorf("clerk %d has found no room", clerk)
				}
			})
		}

		requests.Wait()
	})
}

func TestHangingStoreLeavesRoomForOtherStores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quota := NewFileQuota(sharedFileBytes, maxFileBytes)
		hang := func() int {
			<-t.Context().Done()
			return 0
		}

		for i := range 300 {
			go fetchUnread(t.Context(), quota, "hanging", fmt.Sprint(i%3), hang)
		}

		synctest.Wait()
		if fetchUnread(t.Context(), quota, "working", "0", slowStore(1)) == nil {
			t.Error("a file from another store has no room")
		}
	})
}

// A portal is one office that fetches files of many types from many provinces.
func TestHangingProvinceLeavesAnOfficeRoomForOtherProvinces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quota := NewFileQuota(sharedFileBytes, maxFileBytes)
		hang := func() int {
			<-t.Context().Done()
			return 0
		}

		for i := range 20 {
			go fetchUnread(t.Context(), quota, fmt.Sprint("hanging/", i%4), "portal", hang)
		}

		synctest.Wait()
		if fetchUnread(t.Context(), quota, "working/0", "portal", slowStore(1)) == nil {
			t.Error("a file from another province has no room")
		}
	})
}
