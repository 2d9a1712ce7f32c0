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
	// indexFolder is the subdirectory of the data directory for an authorityIndex.
	indexFolder = "batch-index"

	// A segment is a perfect subtree of the log. Reading its metadata takes about 15 ms.
	segmentLevel  = 14
	segmentLeaves = 1 << segmentLevel
	tagBytes      = crc32.Size

	// A search ends after it has read the metadata of maxSearchWork leaves. A file of the index
	// counts as fileWork leaves.
	maxSearchWork = 1 << 15
	fileWork      = 64

	// The background work looks for new segments every indexPause. After each, it pauses for
	// indexShare times as long as it worked.
	indexPause = time.Second
	indexShare = 4
)

// An authorityIndex finds the leaves of one authority in the province's own log. The state has no
// key for that, so an authority would otherwise wait for the metadata of all others to be read.
//
// Each complete segment has a file: for each leaf a tag, the CRC-32 of its authority; then the
// segment's Merkle root; then a CRC-32 of both. The files are derived data outside the Raft state.
// One that is missing, torn, or from before a truncation is made again when it is read, so writes
// need neither a lock nor fsync. It is safe for concurrent use.
type authorityIndex struct {
	dir string
	log *slog.Logger
}

// An indexedLog is a status log in one snapshot.
type indexedLog interface {
	size() uint64
	segmentRoot(segment uint64) (trust.Digest, error)
	eachAuthority(from, to uint64, f func(index uint64, authority string) error) error
}

// search calls f with the index of each of the authority's leaves, from an index on, until f
// returns errFull or maxSearchWork is spent. It returns the index at which to continue, which after
// errFull is the one that f refused.
func (x *authorityIndex) search(
	log indexedLog,
	authority string,
	from uint64,
	f func(index uint64) error,
) (next uint64, _ error) {
	next = from
	for work := 0; next < log.size() && work < maxSearchWork; {
		segment := next / segmentLeaves
		rest := leafRange{next, min((segment+1)*segmentLeaves, log.size())}
		candidates, cost, err := x.candidates(log, authority, rest)
		if err != nil {
			return 0, err
		}

		work += cost
		for _, r := range candidates {
			err := log.eachAuthority(r.from, r.to, func(index uint64, found string) error {
				work++
				next = index
				if found != authority { // two authorities may have the same tag
					return nil
				}

				return f(index)
			})
			if errors.Is(err, errFull) {
				return next, nil
			}

			if err != nil {
				return 0, err
			}
		}

		next = rest.to
	}

	return next, nil
}

// searchBackward is search in descending order, over the indexes below before. It returns the value of
// before with which to continue, which is zero at the start of the log.
func (x *authorityIndex) searchBackward(
	log indexedLog,
	authority string,
	before uint64,
	f func(index uint64) error,
) (next uint64, _ error) {
	next = min(before, log.size())
	for work := 0; next > 0 && work < maxSearchWork; {
		rest := leafRange{(next - 1) / segmentLeaves * segmentLeaves, next}
		candidates, cost, err := x.candidates(log, authority, rest)
		if err != nil {
			return 0, err
		}

		work += cost
		var matches []uint64
		for _, r := range candidates {
			err := log.eachAuthority(r.from, r.to, func(index uint64, found string) error {
				work++
				if found == authority {
					matches = append(matches, index)
				}

				return nil
			})
			if err != nil {
				return 0, err
			}
		}

		for _, index := range slices.Backward(matches) {
			err := f(index)
			if errors.Is(err, errFull) {
				return index + 1, nil
			}

			if err != nil {
				return 0, err
			}
		}

		next = rest.from
	}

	return next, nil
}

// candidates returns the parts of r that may have the authority's leaves, and the cost of finding them
// in the unit of maxSearchWork.
func (x *authorityIndex) candidates(log indexedLog, authority string, r leafRange) (_ []leafRange, work int, _ error) {
	segment := r.from / segmentLeaves
	if (segment+1)*segmentLeaves > log.size() { // an incomplete segment has no file
		return []leafRange{r}, 0, nil
	}

	tags, work, err := x.tags(log, segment)
	if err != nil {
		return nil, 0, err
	}

	return r.tagged(tags, tagOf(authority)), work, nil
}

// A leafRange is the leaves at the indexes [from, to) within one segment.
type leafRange struct{ from, to uint64 }

// tagged returns the parts of r that have the tag want. tags are those of its segment.
func (r leafRange) tagged(tags []byte, want uint32) (parts []leafRange) {
	for index := r.from; index < r.to; index++ {
		if binary.BigEndian.Uint32(tags[index%segmentLeaves*tagBytes:]) != want {
			continue
		}

		if last := len(parts) - 1; last >= 0 && parts[last].to == index {
			parts[last].to++
		} else {
			parts = append(parts, leafRange{index, index + 1})
		}
	}

	return parts
}

func tagOf(authority string) uint32 { return crc32.ChecksumIEEE([]byte(authority)) }

func (x *authorityIndex) path(segment uint64) string {
	return filepath.Join(x.dir, strconv.FormatUint(segment, 10))
}

// tags returns the tags of a complete segment, and their cost in the unit of maxSearchWork.
func (x *authorityIndex) tags(log indexedLog, segment uint64) (tags []byte, work int, _ error) {
	const size = segmentLeaves * tagBytes

	root, err := log.segmentRoot(segment)
	if err != nil {
		return nil, 0, err
	}

	file, err := os.ReadFile(x.path(segment))
	usable := err == nil && len(file) > size && bytes.Equal(file[size:], trailer(file[:size], root))
	if usable {
		return file[:size], fileWork, nil
	}

	err = log.eachAuthority(segment*segmentLeaves, (segment+1)*segmentLeaves, func(_ uint64, authority string) error {
		tags = binary.BigEndian.AppendUint32(tags, tagOf(authority))
		return nil
	})
	if err != nil {
		return nil, 0, err
	}

	err = x.save(segment, append(tags, trailer(tags, root)...))
	if err != nil { // a full disk only makes searches slower
		x.log.Warn("indexing the batches by authority", "error", err)
	}

	return tags, segmentLeaves, nil
}

// trailer returns what follows the tags in a file.
func trailer(tags []byte, root trust.Digest) []byte {
	sum := crc32.Update(crc32.ChecksumIEEE(tags), crc32.IEEETable, root[:])
	return binary.BigEndian.AppendUint32(root[:], sum)
}

func (x *authorityIndex) save(segment uint64, file []byte) error {
	if err := os.MkdirAll(x.dir, 0o700); err != nil {
		return err
	}

	return os.WriteFile(x.path(segment), file, 0o600)
}

// run writes the file of each segment once it is complete, so that no request has to.
func (x *authorityIndex) run(ctx context.Context, h *feature.Host) error {
	for segment := uint64(0); ; {
		start := time.Now()
		pause := indexPause

		tx := h.Source.ReadTx()
		p := tx.View.Provinces[trust.Province(h.Config.Province)]
		if p != nil && segment < p.Log.Size/segmentLeaves {
			x.prepare(stored{r: tx, p: p}, segment)
			segment++
			pause = indexShare * time.Since(start)
		}

		_ = tx.Close()

		if delay.Sleep(ctx, pause) != nil {
			return nil
		}
	}
}

// prepare writes the file of a complete segment unless it exists, so a restart reads no leaves.
func (x *authorityIndex) prepare(log indexedLog, segment uint64) {
	if _, err := os.Stat(x.path(segment)); err == nil {
		return
	}

	if _, _, err := x.tags(log, segment); err != nil {
		x.log.Warn("indexing the batches by authority", "error", err)
	}
}

func (s stored) size() uint64 { return s.p.Log.Size }

func (s stored) segmentRoot(segment uint64) (trust.Digest, error) {
	return s.r.SubtreeRoot(s.p.Code, segmentLevel, segment)
}

func (s stored) eachAuthority(from, to uint64, f func(index uint64, authority string) error) error {
	return state.EachLeafMeta(s.r.Store(), s.p, from, to, func(index uint64, m statuslog.LeafMeta, _ bool) error {
		return f(index, m.Authority)
	})
}
