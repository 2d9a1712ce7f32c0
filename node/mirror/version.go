package mirror

import (
	"sync"
	"time"
)

// versionRetryInterval is the pause after a failure to raise the cluster version. Each attempt reads
// all trust lists in force.
const versionRetryInterval = time.Minute

// A versionFollower holds the state of Mirror.followClusterVersion.
type versionFollower struct {
	mu       sync.Mutex
	lastErr  error
	failedAt time.Time
}

// followClusterVersion raises the cluster version of the folder once an upstream has finalized its
// upgrade. It runs before each update, so a new mirror never stores a list in an outdated form.
// After a failure the mirror keeps its present version, and goes on giving verdicts.
func (m *Mirror) followClusterVersion() {
	f := &m.versionFollower
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.lastErr != nil && time.Since(f.failedAt) < versionRetryInterval {
		return
	}

	err := m.registry.FollowClusterVersion(m.follower.UpstreamClusterVersion())
	if err != nil && f.lastErr == nil {
		m.server.Log.Warn("the mirror keeps its cluster version for now", "error", err)
	}

	f.lastErr = err
	f.failedAt = time.Now()
}

// err returns why the last attempt to raise the cluster version failed, or nil.
func (f *versionFollower) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.lastErr
}
