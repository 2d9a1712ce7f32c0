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
	progressFile = "audit.json"
	maxProgress  = 16 << 10
	saveEvery    = 10 * time.Second
	logEvery     = 10 * time.Minute
)

// progress is the position of a pass: the tree of the verified leaves of Province. All earlier
// provinces are done.
type progress struct {
	Province trust.Province `json:"province,omitzero"` // empty at the start of a pass
	Epoch    uint64         `json:"epoch"`
	Tree     []byte         `json:"tree"`

	tree  *statuslog.Tree
	total uint64 // leaves in the log
}

// follow restarts the province's audit if its log was replaced.
func (p *progress) follow(log state.StoredLog) {
	p.total = log.Tree.Size()

	if p.tree == nil && len(p.Tree) > 0 {
		if tree, err := statuslog.UnmarshalTree(p.Tree); err == nil {
			p.tree = tree
		}
	}

	if p.tree == nil || p.Epoch != log.Epoch || p.tree.Size() > log.Tree.Size() {
		p.Epoch = log.Epoch
		p.tree = statuslog.NewTree()
	}
}

// load returns the saved progress. It starts over if the file is missing or damaged, because a
// corrupt tree would cause a false alarm.
func (a *Auditor) load() progress {
	raw, err := store.ReadChecked(a.cfg.FS, a.cfg.FS.PathJoin(a.cfg.Dir, progressFile), maxProgress)
	if errors.Is(err, fs.ErrNotExist) {
		return progress{}
	}

	var p progress
	if err == nil {
		err = strictjson.Unmarshal(raw, &p)
	}

	if err != nil {
		a.cfg.Logger.Warn("the audit starts over: its progress cannot be read", "error", err)
		return progress{}
	}

	return p
}

// record saves and logs the progress of a background pass when either is due.
func (a *Auditor) record(done, total uint64) {
	if time.Since(a.saved) >= saveEvery {
		a.save()
	}

	if time.Since(a.logged) >= logEvery {
		a.logged = time.Now()
		a.cfg.Logger.Info("auditing a status log", "log", a.at.Province, "leaves", done, "of", total)
	}
}

// save writes the progress. A failure only causes repeated work.
func (a *Auditor) save() {
	a.saved = time.Now()
	p := a.at

	// Until the audit resumes, only the loaded Tree has the position.
	if p.tree != nil {
		if tree, err := p.tree.MarshalBinary(); err == nil {
			p.Tree = tree
		}
	}

	raw, err := strictjson.Marshal(p)
	if err == nil {
		err = store.WriteChecked(a.cfg.FS, a.cfg.Dir, progressFile, raw)
	}

	if err != nil {
		a.cfg.Logger.Warn("the audit's progress was not saved", "error", err)
	}
}
