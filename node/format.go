package node

import (
	"cmp"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// provinceFormatVersion returns the newest format version that all nodes and admitted mirrors of the
// local province are known to read. The coordinator relies on it before raising the version, so a
// node or mirror that has not reported is assumed to read only the version in force.
func (n *Node) provinceFormatVersion(mirrors []api.AdmittedMirror) uint64 {
	view := n.server.Registry.View()
	versionInForce := uint64(1)
	if view.National != nil {
		versionInForce = uint64(view.National.Policy.FormatVersion)
	}

	reportedVersions := n.server.Registry.Cluster().FormatVersions()
	for _, mirror := range mirrors {
		reportedVersions = append(reportedVersions, mirror.FormatVersion)
	}

	lowest := uint64(cmp.Or(view.MaxFormatVersion, national.NewestFormatVersion))
	for _, version := range reportedVersions {
		lowest = min(lowest, cmp.Or(version, versionInForce))
	}

	return lowest
}
