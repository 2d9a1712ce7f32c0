package liststore

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"sort"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// The options are constant, so an error would fail every test.
var blockDecoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecoderMaxMemory(maxBlockBytes))

// NewSource returns the source of a list in force, whose manifest must be valid. It reads the newest
// state of db on demand, because a list outlives any view, and blocks never change.
//
// A list that could not be read once does not count any more (see list.Indexed.CorruptionErr). The
// source therefore reports each failure to db, whose owner stops the process.
func NewSource(db *store.Store, province trust.Province, manifest *Manifest) list.Source {
	r := &reader{db: db, province: province, manifest: manifest}
	return list.Source{
		Read:    r.readAll,
		Payload: r,
		Size:    func() (int, int) { return list.SizeOf(manifest.Header), manifest.CompressedBytes },
	}
}

// A reader reads one list. It is safe for concurrent use.
type reader struct {
	db       *store.Store
	province trust.Province
	manifest *Manifest

	lastBlock atomic.Pointer[decodedBlock] // serves a walk over all anchors; may be nil
}

type decodedBlock struct {
	index   int
	content []byte
}

func (r *reader) readAll() ([]byte, error) {
	compressed, err := r.manifest.Join(r.db, r.province)
	if err != nil {
		return nil, r.report(err)
	}

	return compressed, nil
}

// ReadAt implements io.ReaderAt for the payload.
func (r *reader) ReadAt(p []byte, offset int64) (n int, err error) {
	blocks := r.manifest.Blocks
	i := sort.Search(len(blocks), func(i int) bool { return int64(blocks[i].End) > offset })
	for ; n < len(p); i++ {
		if offset < 0 || i == len(blocks) {
			return n, io.EOF
		}

		content, err := r.readBlock(i)
		if err != nil {
			return n, r.report(err)
		}

		n += copy(p[n:], content[int(offset)+n-r.manifest.startOf(i):])
	}

	return n, nil
}

// readBlock returns the content of block i, after checking it against the manifest.
func (r *reader) readBlock(i int) ([]byte, error) {
	if last := r.lastBlock.Load(); last != nil && last.index == i {
		return last.content, nil
	}

	frame, err := r.manifest.loadFrame(r.db, r.province, i)
	if err != nil {
		return nil, err
	}

	ref := r.manifest.Blocks[i]
	size := ref.End - r.manifest.startOf(i)
	content, err := blockDecoder.DecodeAll(frame, nil)
	if err != nil || len(content) != size || sha256.Sum256(content) != ref.Digest {
		return nil, fmt.Errorf("%w: block %d of %s does not match its digest", errBadBlock, i, r.province)
	}

	r.lastBlock.Store(&decodedBlock{i, content})
	return content, nil
}

// report tells the database's owner that a read has failed, and returns the error.
func (r *reader) report(err error) error {
	if errors.Is(err, errBadBlock) {
		err = r.db.NewCorruptionError(err)
	}

	r.db.ReportReadFailure(err)
	return err
}
