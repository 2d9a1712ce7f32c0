// Package folder verifies credentials inside another Go program, without a node, by reading the
// data directory of a mirror. `hutong node run` keeps that directory up to date, and Open takes a
// snapshot of it, even while the mirror is running.
//
// The mirror has verified the data before it stored it. Opening is therefore fast, but the caller
// must trust whoever can write to the directory. The verdicts are those that the mirror would give
// from the same data. A snapshot does not see later revocations: open a new one for that. The
// package writes nothing and uses no network.
//
// It is public, but provisional (docs/reference/stability.md).
package folder

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Config configures Open. Its zero value is usable.
type Config struct {
	Pin         trust.Digest         // the national list from which the mirror must have started; zero accepts any
	SubjectKeys registry.SubjectKeys // for credentials that have only an identifier; may be nil
}

// A Registry is a snapshot of a mirror's data. It is safe for concurrent use.
type Registry struct {
	db          *standalone.Registry
	tx          *state.ReadTx
	subjectKeys registry.SubjectKeys
}

// Open takes a snapshot of the folder that was given to a mirror as --dir, even while that mirror
// is running. It fails if the mirror has no data yet. The caller must call Close.
func Open(dir string, cfg Config) (*Registry, error) {
	if info, err := os.Stat(dir); err != nil {
		return nil, err
	} else if !info.IsDir() {
		return nil, fmt.Errorf("%s is a file, expected the folder of a mirror; create one with `hutong node run --once --upstream URL --national DIGEST --dir DIR`",
			dir)
	}

	db, err := standalone.OpenReadOnly(dir, standalone.Config{Pin: cfg.Pin})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, notMirrorError(dir)
	} else if err != nil {
		return nil, err
	}

	r := &Registry{db: db, tx: db.ReadTx(), subjectKeys: cfg.SubjectKeys}
	if r.View().National == nil {
		return nil, errors.Join(
			fmt.Errorf("the mirror in %s has no data yet; check its upstream and its national digest", dir),
			r.Close(),
		)
	}

	return r, nil
}

// notMirrorError returns an error that says what to do with a directory that has no registry.
func notMirrorError(dir string) error {
	if bases, _ := fs.Glob(os.DirFS(filepath.Clean(dir)), "*.base"); len(bases) > 0 { // the pattern is well-formed
		return fmt.Errorf("%s contains unverified bases and deltas; read them into a folder with `hutong node run --once --upstream %s --national DIGEST --dir DIR`",
			dir, dir)
	}

	return fmt.Errorf("%s is not the folder of a mirror; create one with `hutong node run --once --upstream URL --national DIGEST --dir DIR`",
		dir)
}

// Judge returns the verdict on a credential, given as text or file content. Unreadable input also
// gets a verdict. If input.Now is zero, the current time is used. input.Credential is ignored, and
// input.SubjectKeys is replaced by the keys in the Config.
func (r *Registry) Judge(credential string, input verdict.Input) *verdict.Verdict {
	input.Now = cmp.Or(input.Now, trust.TimeOf(time.Now()))
	input.SubjectKeys = r.subjectKeys
	parsedCredential, err := formats.ReadAs(credential, input.As, input.Budget)
	if err != nil {
		return verdict.JudgeReadError(r.View(), err, input)
	}

	return verdict.Judge(r.View(), r.tx, parsedCredential, input)
}

// View returns the lists and heads of the snapshot. The caller must not modify them.
func (r *Registry) View() *registry.View { return r.tx.View }

// Status returns the status logs of the snapshot.
func (r *Registry) Status() registry.StatusReader { return r.tx }

// HeadTimes returns when the oldest and the newest of the provinces' heads were signed. Both are
// zero if there are no heads.
func (r *Registry) HeadTimes() (oldest, newest trust.Time) {
	for _, p := range r.View().Provinces {
		if p.Head != nil {
			oldest = min(cmp.Or(oldest, p.Head.Issued), p.Head.Issued)
			newest = max(newest, p.Head.Issued)
		}
	}

	return oldest, newest
}

// Close releases the snapshot. It is idempotent.
func (r *Registry) Close() error { return errors.Join(r.tx.Close(), r.db.Close()) }
