package route

import (
	"context"
	"encoding/base64"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/base/slots"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	// largestFileResponseBytes is the size of the largest licence file in base64.
	largestFileResponseBytes = (query.MaxFileBytes + 2) / 3 * 4

	// The limits of Shared.FileQuota. The garbage collector lets the process grow to about twice as
	// much.
	sharedFileBytes = 16 * largestFileResponseBytes
	maxFileBytes    = 26 * largestFileResponseBytes

	// An office leaves room for one file from elsewhere for every so many that it awaits from one province.
	fetchesPerSparePlace = 7

	// maxFileWait is the longest time that a request waits before its file is fetched. A hall's clerks ask at once,
	// and their files come from a slow store in several rounds. The wait leaves 15 s of the query's time.
	maxFileWait = 10 * time.Second
)

// fetchLimits bounds the files that have been requested but have not arrived. Each store takes the
// place of a province in the pool, so that a store that hangs does not delay the others.
var fetchLimits = slots.Limits{ReservedSlots: 1, SharedSlots: 32, MaxSlots: 16, MaxWaiters: 512, MaxWait: maxFileWait}

// A FileQuota limits the memory of the licence files that a node fetches for offices, until the
// offices have read them. It is safe for concurrent use.
//
// Fetching a file may spend a holder's code, and records the file as delivered. So unlike a
// BodyQuota, a FileQuota decides before the size is known, and never evicts or refuses afterwards.
// It counts by office, because offices may share an address.
type FileQuota struct {
	sharedBytes, maxBytes int
	fetchSlots            *slots.Pool

	mu          sync.Mutex
	unreadBytes int                     // of all offices
	offices     map[string]*officeFiles // only the offices that have a file on its way
}

// A FileSource stands for the store that has a file. A wrong guess affects only which requests share a queue.
type FileSource struct {
	Home trust.Province
	Type string // the code of the licence's type
}

// officeFiles is one office's use of a FileQuota.
type officeFiles struct {
	fetchCount  int           // files that have not arrived at the node
	unreadBytes int           // files that have arrived, and whose responses have not ended
	changedCh   chan struct{} // closed and replaced whenever a count falls

	fetchCountsByHome map[trust.Province]int
}

// NewFileQuota returns an unused quota. An office gets one file at a time while less than maxBytes
// are unread, and several only while less than sharedBytes are. The files that are being fetched
// when a limit is reached still arrive, and may exceed it.
func NewFileQuota(sharedBytes, maxBytes int) *FileQuota {
	return &FileQuota{
		sharedBytes: sharedBytes,
		maxBytes:    maxBytes,
		fetchSlots:  slots.New(fetchLimits),
		offices:     map[string]*officeFiles{},
	}
}

// hasRoomFor reports whether an office may fetch another file from home. The caller holds mu.
func (q *FileQuota) hasRoomFor(office *officeFiles, home trust.Province) bool {
	if office == nil {
		return q.unreadBytes < q.maxBytes
	}

	// One store often serves all of a province's types. If it hangs, it must not take all of the office's room.
	sparePlaces := (office.fetchCountsByHome[home] + fetchesPerSparePlace - 1) / fetchesPerSparePlace

	// An office may use only as much as is still free, which leaves room for the others.
	neededBytes := office.unreadBytes + (office.fetchCount+1+sparePlaces)*largestFileResponseBytes
	return neededBytes <= q.sharedBytes-q.unreadBytes
}

// tryStartFetch counts a new fetch if there is room for it. Otherwise it returns a channel that is
// closed when it is worth trying again, or nil if only the reading of files can make room.
func (q *FileQuota) tryStartFetch(name string, home trust.Province) (isStarted bool, retryCh <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()

	office := q.offices[name]
	switch {
	case q.hasRoomFor(office, home):
	case office != nil && office.fetchCount > 0: // most files are much smaller than assumed
		return false, office.changedCh
	default:
		return false, nil
	}

	if office == nil {
		office = &officeFiles{changedCh: make(chan struct{}), fetchCountsByHome: map[trust.Province]int{}}
		q.offices[name] = office
	}

	office.fetchCount++
	office.fetchCountsByHome[home]++
	return true, nil
}

// startFetch is like tryStartFetch, but waits for the office's other fetches until ctx is done.
func (q *FileQuota) startFetch(ctx context.Context, name string, home trust.Province) bool {
	for {
		isStarted, retryCh := q.tryStartFetch(name, home)
		if retryCh == nil {
			return isStarted
		}

		select {
		case <-retryCh:
		case <-ctx.Done():
			return false
		}
	}
}

// update adds to the counts of an office that has a file on its way.
func (q *FileQuota) update(name string, home trust.Province, fetchCount, unreadBytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()

	office := q.offices[name]
	office.fetchCount += fetchCount
	office.fetchCountsByHome[home] += fetchCount
	if office.fetchCountsByHome[home] == 0 { // a client chooses the name
		delete(office.fetchCountsByHome, home)
	}

	office.unreadBytes += unreadBytes
	q.unreadBytes += unreadBytes

	close(office.changedCh)
	office.changedCh = make(chan struct{})
	if office.fetchCount == 0 && office.unreadBytes == 0 {
		delete(q.offices, name)
	}
}

// A fetchedFile is a call's part of a FileQuota.
type fetchedFile struct {
	office string
	home   trust.Province
	bytes  int
}

// FetchFile calls fetch if the node has room for a licence file, and reports whether it did. It
// may first wait up to 10 s for other fetches. office is the requester. fetch returns the file's
// size in bytes, or zero if it got none.
//
// The file is charged to Shared.FileQuota until the handler returns, and Write sends it without an
// overall time limit. A handler calls FetchFile at most once.
func (c *Call) FetchFile(
	ctx context.Context,
	source FileSource,
	office string,
	fetch func() (fileBytes int),
) (hadRoom bool) {
	// The time that the node takes does not count against the client.
	controller := http.NewResponseController(c.W)
	_ = controller.SetWriteDeadline(time.Time{}) // fails only without a real connection
	defer func() { _ = controller.SetWriteDeadline(time.Now().Add(WriteTimeout)) }()

	ctx, cancel := context.WithTimeout(ctx, maxFileWait)
	defer cancel()

	// The slot comes first, so that the room is checked just before the fetch, and not before a wait.
	store := source.Home + " " + trust.Province(source.Type)
	releaseSlot := c.fileQuota.fetchSlots.Acquire(ctx, slots.Lane{Province: store, Name: office})
	if releaseSlot == nil {
		return false
	}

	defer releaseSlot()

	if !c.fileQuota.startFetch(ctx, office, source.Home) {
		return false
	}

	defer func() { c.fileQuota.update(office, source.Home, -1, c.file.bytes) }() // even if fetch panics
	c.file = fetchedFile{office: office, home: source.Home, bytes: base64.StdEncoding.EncodedLen(fetch())}
	return true
}

func (c *Call) hasFile() bool { return c.file.bytes > 0 }

// writeFile sends the response that contains the file from FetchFile.
func (c *Call) writeFile(contentType string, body []byte) {
	c.W.Header().Set("Content-Type", contentType)
	c.W.Header().Set("Content-Length", strconv.Itoa(len(body))) // so that the client notices a truncation
	_, _ = NewProgressWriter(c.W).Write(body)                   // there is no client to report to
}

// releaseFile returns the call's file, if it has one, to the quota.
func (c *Call) releaseFile() {
	if c.hasFile() {
		c.fileQuota.update(c.file.office, c.file.home, 0, -c.file.bytes)
	}
}
