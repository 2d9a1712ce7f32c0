package audit

import (
	"errors"
	"io/fs"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	progressFile     = "audit.json"
	maxProgressBytes = 16 << 10
	saveInterval     = 10 * time.Second
	logInterval      = 10 * time.Minute
)

// progress is the position of a pass: the tree of the verified leaves of Province. All earlier
// provinces are done.
type progress struct {
	Province trust.Province `json:"province,omitzero"` // empty at the start of a pass
	Epoch    uint64         `json:"epoch"`
	Tree     []byte         `json:"tree"`

	verifiedTree *statuslog.Tree
	logSize      uint64
}

// syncWithLog restarts the province's audit if its log was replaced.
func (p *progress) syncWithLog(log state.StoredLog) {
	p.logSize = log.Tree.Size()

	if p.verifiedTree == nil && len(p.Tree) > 0 {
		if tree, err := statuslog.UnmarshalTree(p.Tree); err == nil {
			p.verifiedTree = tree
		}
	}

	if p.verifiedTree == nil || p.Epoch != log.Epoch || p.verifiedTree.Size() > log.Tree.Size() {
		p.Epoch = log.Epoch
		p.verifiedTree = statuslog.NewTree()
	}
}

// loadProgress returns the saved progress. It starts over if the file is missing or corrupt,
// because a corrupt tree would cause a false alarm.
func (a *Auditor) loadProgress() progress {
	p, err := a.readProgress()
	if errors.Is(err, fs.ErrNotExist) {
		return progress{}
	}

	if err != nil {
		a.cfg.Logger.Warn("cannot read the audit progress; restarting the audit", "error", err)
		return progress{}
	}

	return p
}

func (a *Auditor) readProgress() (progress, error) {
	var p progress
	raw, err := store.ReadChecksummed(a.cfg.FS, a.cfg.FS.PathJoin(a.cfg.Dir, progressFile), maxProgressBytes)
	if err != nil {
		return p, err
	}

	err = strictjson.Unmarshal(raw, &p)
	return p, err
}

// recordProgress saves and logs the progress of a background pass when either is due.
func (a *Auditor) recordProgress(done, total uint64) {
	if time.Since(a.progressSavedAt) >= saveInterval {
		a.saveProgress()
	}

	if time.Since(a.progressLoggedAt) >= logInterval {
		a.progressLoggedAt = time.Now()
		a.cfg.Logger.Info("auditing a status log", "log", a.progress.Province, "leaves", done, "of", total)
	}
}

// saveProgress writes the progress. A failure only causes repeated work.
func (a *Auditor) saveProgress() {
	a.progressSavedAt = time.Now()
	p := a.progress

	// Until the audit resumes, only the loaded Tree has the position.
	if p.verifiedTree != nil {
		if tree, err := p.verifiedTree.MarshalBinary(); err == nil {
			p.Tree = tree
		}
	}

	if err := a.writeProgress(p); err != nil {
		a.cfg.Logger.Warn("cannot save the audit progress", "error", err)
	}
}

func (a *Auditor) writeProgress(p progress) error {
	raw, err := strictjson.Marshal(p)
	if err != nil {
		return err
	}

	return store.WriteChecksummed(a.cfg.FS, a.cfg.Dir, progressFile, raw)
}
