package state

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
)

// MaxClusterVersion is the highest cluster version that this build supports. It supports all lower
// ones too.
//
// The cluster version selects everything that the nodes of a cluster must share: the commands and their
// effects, the calls, and the formats in the data directory. Code that changes one of them must keep
// the old behavior until the version in force is high enough. It is raised by a command in the Raft
// log, so all nodes switch at the same entry.
const MaxClusterVersion = 2

// VersionListBlocks is the cluster version from which trust lists are stored as shared blocks (see
// package liststore). A cluster or mirror in version 1 raises itself to this version.
const VersionListBlocks = 2

// ErrNeedsNewerRelease is returned for data that only a later build supports.
var ErrNeedsNewerRelease = errors.New("the data needs a newer release of hutong")

var clusterVersionKey = store.MetaKey("version")

// RaiseClusterVersion puts a cluster version in force from the next entry on. It never lowers the
// version. Its encoding and its key must stay the same in all releases, so that an old node can
// tell why it must stop.
type RaiseClusterVersion struct {
	_       struct{} `cbor:",toarray"`
	Version uint64
}

func (m *Machine) raiseClusterVersion(b *store.Batch, c *RaiseClusterVersion) error {
	if c.Version > m.clusterVersion {
		m.clusterVersion = c.Version
		b.Set(clusterVersionKey, encode(c.Version))
	}

	return nil
}

// ClusterVersion returns the cluster version for the next entry.
func (m *Machine) ClusterVersion() uint64 { return m.clusterVersion }

// IsUnused reports whether a state has never had a national list. A pilot that is moving to a
// different federation has no national list either, but has kept its log.
func IsUnused(r store.Reader) (bool, error) {
	isUnused := true
	lower, upper := store.ProvinceRange()
	err := r.Scan(lower, upper, func(_, _ []byte) error {
		isUnused = false
		return nil
	})

	return isUnused, err
}

// ClusterVersion returns the cluster version of a stored state. An empty state has version 1.
func ClusterVersion(r store.Reader) (uint64, error) {
	version := uint64(1)
	_, err := loadOptional(r, clusterVersionKey, &version)
	return version, err
}

// CheckClusterVersion returns an error that wraps ErrNeedsNewerRelease if version is above
// maxVersion.
func CheckClusterVersion(version, maxVersion uint64) error {
	if version > maxVersion {
		return fmt.Errorf("%w: the cluster version is %d, but this build supports at most %d",
			ErrNeedsNewerRelease, version, maxVersion)
	}

	return nil
}
