package connector

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/tools/connector/authority"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
)

// A roster connects the authorities of a store, as its profiles say.
type roster struct {
	shared       *authority.Shared
	pools        *workers.Pools
	readProfiles func() ([]Profile, error)
	connected    atomic.Pointer[members]

	// refresh owns these. An authority stays open after its profile is removed, because one of its jobs may
	// still be running when the profile returns.
	opened       map[string]*authority.Authority // by code
	codesByToken map[string]string
}

func newRoster(c *Connector) *roster {
	r := &roster{
		shared:       c.shared,
		pools:        c.pools,
		readProfiles: c.cfg.Profiles,
		opened:       map[string]*authority.Authority{},
		codesByToken: map[string]string{},
	}
	r.connected.Store(new(members))
	return r
}

func (r *roster) members() *members { return r.connected.Load() }

// refresh reads the profiles again, and connects exactly their authorities.
func (r *roster) refresh(ctx context.Context) error {
	profiles, err := r.readProfiles()
	if err != nil {
		return err
	}

	profiles = slices.Clone(profiles)
	r.identifyProfiles(ctx, profiles)
	if err := ctx.Err(); err != nil {
		return err
	}

	after := r.connect(profiles)
	before := r.connected.Swap(after)
	for _, a := range before.authorities {
		if after.byCode[a.Code()] == nil {
			a.Disconnect()
		}
	}

	logMemberChanges(r.shared.Log, before, after)
	return nil
}

// connect gives each authority the tokens of its identified profiles, and opens those that are new. It returns these
// authorities, and the profiles that cannot be used.
func (r *roster) connect(profiles []Profile) *members {
	m := &members{byCode: map[string]*authority.Authority{}}
	tokensByCode := map[string][]string{}
	for _, p := range profiles {
		code := r.codesByToken[p.Token]
		if p.Err == nil && r.opened[code] == nil {
			r.opened[code], p.Err = authority.Open(r.shared, code)
		}

		if p.Err != nil {
			m.unusableProfiles = append(m.unusableProfiles, p)
			continue
		}

		tokensByCode[code] = append(tokensByCode[code], p.Token)
	}

	for _, code := range slices.Sorted(maps.Keys(tokensByCode)) {
		a := r.opened[code]
		a.Connect(tokensByCode[code])
		m.authorities = append(m.authorities, a)
		m.byCode[code] = a
	}

	return m
}

// identifyProfiles adds the new tokens to r.codesByToken, and sets the Err of the profiles for which that fails.
func (r *roster) identifyProfiles(ctx context.Context, profiles []Profile) {
	codes := make([]string, len(profiles))
	jobs := r.pools.NewGroup()
	for i, p := range profiles {
		if p.Err == nil && r.codesByToken[p.Token] == "" {
			jobs.Start(workers.Comparisons, func(*workers.Job) {
				codes[i], profiles[i].Err = fetchAuthorityCode(ctx, r.shared.Node, p.Token)
			})
		}
	}

	jobs.Wait()
	for i, code := range codes {
		if code != "" {
			r.codesByToken[profiles[i].Token] = code
		}
	}
}

// authorityCodePattern matches the codes that are safe as the name of a directory and the prefix of a key.
var authorityCodePattern = regexp.MustCompile(`^[0-9A-Z]{1,64}$`)

func fetchAuthorityCode(ctx context.Context, node *remote.Node, token string) (string, error) {
	profile, err := node.Profile(ctx, token)
	switch {
	case remote.IsTokenRefused(err):
		return "", fmt.Errorf("the node refuses the profile; publish its token if it is new, and remove the profile if it is outdated or not an authority's: %w",
			err)
	case err != nil:
		return "", err
	case !authorityCodePattern.MatchString(profile.Authority):
		return "", errors.New("the authority has no credit code, so it needs its own connector")
	}

	return profile.Authority, nil
}

// logMemberChanges logs the authorities that have joined or left, and the profiles that have become unusable.
func logMemberChanges(log *slog.Logger, before, after *members) {
	isStarting := len(before.authorities) == 0 // thousands of authorities may join then
	for _, a := range after.authorities {
		if !isStarting && before.byCode[a.Code()] == nil {
			a.Log().Info("the authority is now connected")
		}
	}

	for _, a := range before.authorities {
		if after.byCode[a.Code()] == nil {
			a.Log().Warn("the authority no longer has a usable profile, so this connector sends nothing for it")
		}
	}

	// A transient error is the node's failure and not the profile's, so it is not logged here.
	wasLogged := map[string]bool{}
	for _, p := range before.unusableProfiles {
		wasLogged[p.Name] = !remote.IsTransient(p.Err)
	}

	for _, p := range after.unusableProfiles {
		if !wasLogged[p.Name] && !remote.IsTransient(p.Err) {
			log.Error("cannot use a profile", "profile", p.Name, "error", p.Err)
		}
	}
}
