package records

import (
	"sync"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

const (
	// intakeShare is the part of MaxBytes that one province may hand over between two tidyings, which alone remove what is
	// too much: its flood must not fill the disk before.
	intakeShare = 16
	// plainSize is what a record has in bytes, with its key, without the texts of which others choose the length.
	plainSize = 160
)

// An intake counts the bytes that each province handed over since the last tidying. The zero value is ready.
type intake struct {
	mu    sync.Mutex
	bytes map[trust.Province]int64
}

// admit counts records, unless one of the provinces that tell them has handed over most bytes before.
func (i *intake) admit(told []wire.Use, most int64) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	for n := range told {
		if i.bytes[told[n].Verifier] >= most {
			return false
		}
	}
	if i.bytes == nil {
		i.bytes = map[trust.Province]int64{}
	}
	for n := range told {
		i.bytes[told[n].Verifier] += size(&told[n])
	}
	return true
}

func (i *intake) reset() {
	i.mu.Lock()
	defer i.mu.Unlock()
	clear(i.bytes)
}

// size returns about how many bytes a record has before they are compressed.
func size(u *wire.Use) int64 {
	n := plainSize + len(u.Asker) + len(u.Authority)
	for _, reason := range u.Reasons {
		n += len(reason)
	}
	return int64(n)
}
