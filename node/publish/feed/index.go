package feed

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	// indexDirName is the subdirectory of the data directory for an authorityIndex.
	indexDirName = "batch-index"

	// A segment is a perfect subtree of the log. Reading its metadata takes about 15 ms.
	segmentLevel     = 14
	leavesPerSegment = 1 << segmentLevel
	tagBytes         = crc32.Size

	// A search ends after it has read the metadata of maxSearchWork leaves. A file of the index
	// counts as segmentFileWork leaves.
	maxSearchWork   = 1 << 15
	segmentFileWork = 64

	// The background loop looks for new segments every indexPollInterval. After indexing a segment,
	// it pauses for indexPauseFactor times as long as it worked.
	indexPollInterval = time.Second
	indexPauseFactor  = 4
)

// An authorityIndex finds the leaves of one authority in the province's own log. The state has no
// key for that, so an authority would otherwise wait for the metadata of all others to be read.
//
// Each complete segment has a file. The file holds a tag for each leaf (the CRC-32 of its
// authority), then the segment's Merkle root, and then a CRC-32 of both. The files are derived data
// outside the Raft state. A file that is missing, torn or older than a truncation is rebuilt when
// it is read, so writes need neither a lock nor fsync. An authorityIndex is safe for concurrent
// use.
type authorityIndex struct {
	dir    string
	logger *slog.Logger
}

// An indexedLog is a status log in one snapshot.
type indexedLog interface {
	size() uint64
	segmentRoot(segment uint64) (trust.Digest, error)
	eachAuthority(start, end uint64, f func(index uint64, authority string) error) error
}

// searchForward calls visit with the index of each of the authority's leaves, from startIndex
// onwards, until visit returns errPageFull or maxSearchWork is spent. It returns the index at which
// to continue, which after errPageFull is the one that visit refused.
func (a *authorityIndex) searchForward(
	log indexedLog,
	authority string,
	startIndex uint64,
	visit func(index uint64) error,
) (nextIndex uint64, _ error) {
	nextIndex = startIndex
	for work := 0; nextIndex < log.size() && work < maxSearchWork; {
		segment := nextIndex / leavesPerSegment
		segmentRange := leafRange{nextIndex, min((segment+1)*leavesPerSegment, log.size())}
		candidates, cost, err := a.candidateRanges(log, authority, segmentRange)
		if err != nil {
			return 0, err
		}

		work += cost
		for _, r := range candidates {
			err := log.eachAuthority(r.start, r.end, func(index uint64, leafAuthority string) error {
				work++
				nextIndex = index
				if leafAuthority != authority { // two authorities may have the same tag
					return nil
				}

				return visit(index)
			})
			if errors.Is(err, errPageFull) {
				return nextIndex, nil
			}

			if err != nil {
				return 0, err
			}
		}

		nextIndex = segmentRange.end
	}

	return nextIndex, nil
}

// searchBackward is like searchForward, but visits the indexes below endIndex in descending order.
// It returns the endIndex with which to continue, which is zero at the start of the log.
func (a *authorityIndex) searchBackward(
	log indexedLog,
	authority string,
	endIndex uint64,
	visit func(index uint64) error,
) (nextEndIndex uint64, _ error) {
	nextEndIndex = min(endIndex, log.size())
	for work := 0; nextEndIndex > 0 && work < maxSearchWork; {
		segmentRange := leafRange{(nextEndIndex - 1) / leavesPerSegment * leavesPerSegment, nextEndIndex}
		candidates, cost, err := a.candidateRanges(log, authority, segmentRange)
		if err != nil {
			return 0, err
		}

		work += cost
		var matches []uint64
		for _, r := range candidates {
			err := log.eachAuthority(r.start, r.end, func(index uint64, leafAuthority string) error {
				work++
				if leafAuthority == authority {
					matches = append(matches, index)
				}

				return nil
			})
			if err != nil {
				return 0, err
			}
		}

		for _, index := range slices.Backward(matches) {
			err := visit(index)
			if errors.Is(err, errPageFull) {
				return index + 1, nil
			}

			if err != nil {
				return 0, err
			}
		}

		nextEndIndex = segmentRange.start
	}

	return nextEndIndex, nil
}

// candidateRanges returns the parts of r that may have the authority's leaves, and the cost of
// finding them in the unit of maxSearchWork.
func (a *authorityIndex) candidateRanges(
	log indexedLog,
	authority string,
	r leafRange,
) (_ []leafRange, work int, _ error) {
	segment := r.start / leavesPerSegment
	if (segment+1)*leavesPerSegment > log.size() { // an incomplete segment has no file
		return []leafRange{r}, 0, nil
	}

	tags, work, err := a.loadOrBuildTags(log, segment)
	if err != nil {
		return nil, 0, err
	}

	return r.filterByTag(tags, authorityTag(authority)), work, nil
}

// A leafRange covers the leaves at the indexes [start, end) within one segment.
type leafRange struct{ start, end uint64 }

// filterByTag returns the parts of r that have the given tag. tags holds the tags of r's segment.
func (r leafRange) filterByTag(tags []byte, tag uint32) (parts []leafRange) {
	for index := r.start; index < r.end; index++ {
		if binary.BigEndian.Uint32(tags[index%leavesPerSegment*tagBytes:]) != tag {
			continue
		}

		if last := len(parts) - 1; last >= 0 && parts[last].end == index {
			parts[last].end++
		} else {
			parts = append(parts, leafRange{index, index + 1})
		}
	}

	return parts
}

func authorityTag(authority string) uint32 { return crc32.ChecksumIEEE([]byte(authority)) }

func (a *authorityIndex) segmentPath(segment uint64) string {
	return filepath.Join(a.dir, strconv.FormatUint(segment, 10))
}

// loadOrBuildTags returns the tags of a complete segment, and their cost in the unit of
// maxSearchWork.
func (a *authorityIndex) loadOrBuildTags(log indexedLog, segment uint64) (tags []byte, work int, _ error) {
	const tagsSize = leavesPerSegment * tagBytes

	root, err := log.segmentRoot(segment)
	if err != nil {
		return nil, 0, err
	}

	content, err := os.ReadFile(a.segmentPath(segment))
	isUsable := err == nil && len(content) > tagsSize &&
		bytes.Equal(content[tagsSize:], segmentTrailer(content[:tagsSize], root))
	if isUsable {
		return content[:tagsSize], segmentFileWork, nil
	}

	err = log.eachAuthority(
		segment*leavesPerSegment,
		(segment+1)*leavesPerSegment,
		func(_ uint64, authority string) error {
			tags = binary.BigEndian.AppendUint32(tags, authorityTag(authority))
			return nil
		},
	)
	if err != nil {
		return nil, 0, err
	}

	err = a.saveSegment(segment, append(tags, segmentTrailer(tags, root)...))
	if err != nil { // a full disk only makes searches slower
		a.logger.Warn("indexing the batches by authority", "error", err)
	}

	return tags, leavesPerSegment, nil
}

// segmentTrailer returns what follows the tags in a file.
func segmentTrailer(tags []byte, root trust.Digest) []byte {
	sum := crc32.Update(crc32.ChecksumIEEE(tags), crc32.IEEETable, root[:])
	return binary.BigEndian.AppendUint32(root[:], sum)
}

func (a *authorityIndex) saveSegment(segment uint64, content []byte) error {
	if err := os.MkdirAll(a.dir, 0o700); err != nil {
		return err
	}

	return os.WriteFile(a.segmentPath(segment), content, 0o600)
}

// run writes the file of each segment once it is complete, so that no request has to.
func (a *authorityIndex) run(ctx context.Context, h *feature.Host) error {
	for segment := uint64(0); ; {
		start := time.Now()
		pause := indexPollInterval

		tx := h.RegistryReader.ReadTx()
		p := tx.View.Provinces[trust.Province(h.Config.Province)]
		if p != nil && segment < p.Log.Size/leavesPerSegment {
			a.ensureSegmentFile(storedLog{tx: tx, province: p}, segment)
			segment++
			pause = indexPauseFactor * time.Since(start)
		}

		_ = tx.Close()

		if delay.Sleep(ctx, pause) != nil {
			return nil
		}
	}
}

// ensureSegmentFile writes the file of a complete segment unless it exists, so a restart reads no
// leaves.
func (a *authorityIndex) ensureSegmentFile(log indexedLog, segment uint64) {
	if _, err := os.Stat(a.segmentPath(segment)); err == nil {
		return
	}

	if _, _, err := a.loadOrBuildTags(log, segment); err != nil {
		a.logger.Warn("indexing the batches by authority", "error", err)
	}
}

func (s storedLog) size() uint64 { return s.province.Log.Size }

func (s storedLog) segmentRoot(segment uint64) (trust.Digest, error) {
	return s.tx.SubtreeRoot(s.province.Code, segmentLevel, segment)
}

func (s storedLog) eachAuthority(start, end uint64, f func(index uint64, authority string) error) error {
	return state.EachLeafMeta(
		s.tx.StoreReader(),
		s.province,
		start,
		end,
		func(index uint64, m statuslog.LeafMeta, _ bool) error {
			return f(index, m.Authority)
		},
	)
}
