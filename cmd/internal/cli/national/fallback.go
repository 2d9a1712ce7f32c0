package national

import (
	"cmp"
	"context"
	"path/filepath"
	"sync"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// pilotProfile returns the nodes and the CA of the pilot whose key directory contains the
// coordinator's. The national list does not name the nodes that the pilot has added since. Outside
// a pilot, the profile is empty.
func (w *workspace) pilotProfile() *profile.Profile {
	pilotDir := filepath.Join(*w.dir, "..")
	if w.coord == nil || !province.IsKeyDir(pilotDir) {
		return new(profile.Profile)
	}

	operatorProfile, err := profile.Read(filepath.Join(pilotDir, profile.FileName))
	if err != nil { // the listed addresses remain
		return new(profile.Profile)
	}

	return &profile.Profile{Name: operatorProfile.Name, Nodes: operatorProfile.Nodes, CA: operatorProfile.CA}
}

func admittedNodes(members []national.Province) (addresses []string) {
	for _, m := range members {
		if m.API != nil && m.Status == national.Admitted {
			addresses = append(addresses, m.API.URLs...)
		}
	}

	return addresses
}

// findRespondingNode returns preferred, unless it is down and one of the fallbacks responds.
func (w *workspace) findRespondingNode(preferred string, fallbacks []string) string {
	if len(fallbacks) < 2 || w.firstToRespond([]string{preferred}) != "" { // the fallbacks include preferred
		return preferred
	}

	return cmp.Or(w.firstToRespond(fallbacks), preferred)
}

// firstToRespond asks all addresses at once. It returns "" if none responds within probeTimeout.
func (w *workspace) firstToRespond(addresses []string) (firstAddress string) {
	ctx, cancel := context.WithTimeout(w.cmd.Context(), probeTimeout)
	defer cancel()

	var once sync.Once
	var wg sync.WaitGroup
	for _, address := range addresses {
		wg.Go(func() {
			if _, err := cli.FetchNodeState(ctx, address); err == nil {
				once.Do(func() { firstAddress = address })
				cancel()
			}
		})
	}

	wg.Wait()
	return firstAddress
}
