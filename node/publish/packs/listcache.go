package packs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/offline/pack"
)

// compressByteCost is the cost of compressing one byte of a trust list. One request can compress
// about ten lists of 2,000 anchors.
const compressByteCost budget.Work = 30

// A cachedList is a trust list that has been compressed. The part is stored in a file named after
// its province, so that no list is held in memory. The file is only a cache: if it is missing or
// corrupt, or the disk is full, the list is compressed again.
type cachedList struct {
	listDigest trust.Digest
	ref        pack.PartRef
}

// listPart returns the part of a stored trust list. After state.ErrBusy, the next request continues.
func (m *Maker) listPart(province trust.Province, digest trust.Digest) (lazyPart, error) {
	if m.listCache[province].listDigest != digest {
		if m.requestBudget.Err() != nil {
			return lazyPart{}, fmt.Errorf(
				"%w: many new trust lists must be processed; repeat the request to continue",
				state.ErrBusy,
			)
		}

		if _, err := m.compressAndCacheList(province, digest); err != nil {
			return lazyPart{}, err
		}
	}

	ref := m.listCache[province].ref
	return lazyPart{ref, func() ([]byte, error) {
		if content, err := os.ReadFile(m.cacheFile(province)); err == nil && pack.RefOf(content) == ref {
			return content, nil
		}

		return m.compressAndCacheList(province, digest)
	}}, nil
}

func (m *Maker) cacheFile(province trust.Province) string {
	return filepath.Join(m.cfg.ListCacheDir, string(province))
}

func (m *Maker) compressAndCacheList(province trust.Province, digest trust.Digest) ([]byte, error) {
	raw, err := m.cfg.Source.ListEnvelope(province, digest)
	if err != nil {
		return nil, err
	}

	content, err := pack.MarshalListPart(raw)
	if err != nil {
		return nil, err
	}

	// Charge afterwards, which stops only the next list, so that every request makes progress.
	_ = m.requestBudget.Charge(len(raw), compressByteCost)
	m.listCache[province] = cachedList{digest, pack.RefOf(content)}
	err = errors.Join(os.MkdirAll(m.cfg.ListCacheDir, 0o700), os.WriteFile(m.cacheFile(province), content, 0o600))
	if err != nil {
		m.cfg.Logger.Warn("cannot cache a compressed trust list for offline packs", "province", province, "error", err)
	}

	return content, nil
}
