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

// SignOuts maps each Session.UserID to the start of the newest session that the user has ended, in
// Unix nanoseconds. A sign-out also ends all older sessions of the user, so a node needs only one
// entry per user.
type SignOuts map[string]int64

// SignOut signs s out, and calls Config.BroadcastSignOuts. An error means that this node could not
// store the sign-out. The sign-out still takes effect.
func (m *Manager) SignOut(ctx context.Context, s Session) error {
	err := m.RecordSignOuts(SignOuts{s.UserID: s.claims.Started.UnixNano()})
	if m.cfg.BroadcastSignOuts != nil {
		m.cfg.BroadcastSignOuts(ctx)
	}

	return err
}

// SignOuts returns a copy of the sign-outs that this node knows.
func (m *Manager) SignOuts() SignOuts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.signOuts)
}

// LoadSignOuts applies the sign-outs in Config.SignOutFile, if that exists.
func (m *Manager) LoadSignOuts() error {
	signOuts, err := readSignOuts(m.cfg.SignOutFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading %s: %w; delete the file, and the other nodes will supply the sign-outs",
			m.cfg.SignOutFile, err)
	}

	m.mergeSignOuts(signOuts)
	return nil
}

func readSignOuts(file string) (signOuts SignOuts, _ error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return signOuts, err
	}

	err = json.Unmarshal(text, &signOuts)
	return signOuts, err
}

// RecordSignOuts applies sign-outs on this node and stores them. If it cannot store them, they
// still apply, and the next call tries again.
func (m *Manager) RecordSignOuts(newSignOuts SignOuts) error {
	m.mergeSignOuts(newSignOuts)
	m.saveMu.Lock()
	defer m.saveMu.Unlock()

	signOuts := m.SignOuts()
	if m.cfg.SignOutFile == "" || maps.Equal(signOuts, m.savedSignOuts) {
		return nil
	}

	text, _ := json.Marshal(signOuts) // never fails for this type
	validate := func(file string) error {
		_, err := readSignOuts(file)
		return err
	}

	if err := atomicfile.Replace(m.cfg.SignOutFile, text, validate); err != nil {
		return err
	}

	m.savedSignOuts = signOuts
	return nil
}

// mergeSignOuts adds newSignOuts, and drops the sign-outs of sessions that have expired.
func (m *Manager) mergeSignOuts(newSignOuts SignOuts) {
	cutoff := m.cfg.Clock().Add(-MaxLifetime).UnixNano()
	m.mu.Lock()
	defer m.mu.Unlock()

	for user, startedAt := range newSignOuts {
		m.signOuts[user] = max(m.signOuts[user], startedAt)
	}

	maps.DeleteFunc(m.signOuts, func(_ string, startedAt int64) bool { return startedAt < cutoff })
}
