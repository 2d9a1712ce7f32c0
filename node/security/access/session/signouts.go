package session

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"

	"github.com/hutong-project/hutong/node/base/atomicfile"
)

// SignOuts maps each Session.User to the start of the newest session that the user has ended, in
// Unix nanoseconds. A sign-out also ends all older sessions of the user, so a node needs only one
// entry per user.
type SignOuts map[string]int64

// End signs s out, and calls Config.Announce. An error means that this node could not store the
// sign-out. It applies nevertheless.
func (m *Manager) End(ctx context.Context, s Session) error {
	err := m.Record(SignOuts{s.User: s.claims.Started.UnixNano()})
	if m.cfg.Announce != nil {
		m.cfg.Announce(ctx)
	}

	return err
}

// SignOuts returns a copy of the sign-outs that this node knows.
func (m *Manager) SignOuts() SignOuts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.signedOut)
}

// Load applies the sign-outs in Config.File, if that exists.
func (m *Manager) Load() error {
	stored, err := readSignOuts(m.cfg.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading %s: %w; delete it, and the other nodes supply the sign-outs", m.cfg.File, err)
	}

	m.merge(stored)
	return nil
}

func readSignOuts(file string) (all SignOuts, _ error) {
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &all)
	}

	return all, err
}

// Record applies sign-outs on this node and stores them. If it cannot store them, they still apply,
// and the next call tries again.
func (m *Manager) Record(more SignOuts) error {
	m.merge(more)
	m.saving.Lock()
	defer m.saving.Unlock()

	all := m.SignOuts()
	if m.cfg.File == "" || maps.Equal(all, m.saved) {
		return nil
	}

	text, _ := json.Marshal(all) // never fails for this type
	read := func(file string) error {
		_, err := readSignOuts(file)
		return err
	}

	if err := atomicfile.Replace(m.cfg.File, text, read); err != nil {
		return err
	}

	m.saved = all
	return nil
}

// merge also forgets the sign-outs of sessions that have expired.
func (m *Manager) merge(more SignOuts) {
	expired := m.cfg.Clock().Add(-MaxLifetime).UnixNano()
	m.mu.Lock()
	defer m.mu.Unlock()

	for user, started := range more {
		m.signedOut[user] = max(m.signedOut[user], started)
	}

	maps.DeleteFunc(m.signedOut, func(_ string, started int64) bool { return started < expired })
}
