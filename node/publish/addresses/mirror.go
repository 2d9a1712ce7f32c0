package addresses

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const (
	// file in a mirror's folder has its copy of the list.
	file = "addresses.json"
	// slack is by how much an expiry may be too late, and by how much the file's may trail.
	slack      = time.Hour
	fetchLimit = 5 * time.Second
)

type mirror struct {
	host    *feature.Host
	sources []*client.Client
	held    atomic.Pointer[api.AddressList]
	saved   api.AddressList // what the file has; Run owns it
}

// OfMirror returns the feature of a mirror. It keeps the list on disk, and serves it until it
// expires. sources returns the nodes or mirrors that have the list, if any. It is called after the
// earlier features have opened.
func OfMirror(sources func() ([]*client.Client, error)) feature.Feature {
	m := new(mirror)
	return feature.Feature{
		Step: "setting up the address list",
		Open: func(host *feature.Host) (err error) {
			m.load(host)
			m.sources, err = sources()
			return err
		},
		Routes: func(s *route.Shared) []route.Route { return routes(s, m.list) },
		Run:    func(ctx context.Context) error { return feature.Poll(ctx, refresh, m.fetch) },
	}
}

func (m *mirror) load(host *feature.Host) {
	m.host = host
	if raw, err := os.ReadFile(m.path()); err != nil || strictjson.Unmarshal(raw, &m.saved) != nil {
		m.saved = api.AddressList{} // the next fetch replaces a damaged file
	}

	m.held.Store(new(m.saved))
}

func (m *mirror) path() string { return filepath.Join(m.host.Config.DataDir, file) }

// current reports whether a list has not expired. An expiry that no node would set does not count,
// because it would displace all others.
func (m *mirror) current(list *api.AddressList) bool {
	now := m.host.Clock()
	return list.Expires > trust.TimeOf(now) && list.Expires <= trust.TimeOf(now.Add(api.AddressListLifetime+slack))
}

// fetch takes the newest list that the sources have, and reports whether there is one.
func (m *mirror) fetch(ctx context.Context) bool {
	var newest api.AddressList
	for _, source := range m.sources {
		ctx, cancel := context.WithTimeout(ctx, fetchLimit)
		if list, err := source.Addresses(ctx); err == nil && m.current(&list) && list.Expires > newest.Expires {
			newest = api.AddressList{Expires: list.Expires, Addresses: list.Addresses}
		}

		cancel()
	}

	if held := m.held.Load(); newest.Expires.IsZero() || (m.current(held) && newest.Expires < held.Expires) {
		return len(m.sources) == 0
	}

	m.save(newest)
	m.held.Store(&newest)
	return true
}

func (m *mirror) save(list api.AddressList) {
	if slices.Equal(list.Addresses, m.saved.Addresses) &&
		m.current(&m.saved) &&
		list.Expires-m.saved.Expires < trust.Time(slack/time.Second) {
		return
	}

	raw, err := strictjson.Marshal(list)
	if err == nil {
		err = atomicfile.Replace(m.path(), raw, func(string) error { return nil })
	}

	if err != nil {
		m.host.Log.Warn("saving the address list", "error", err)
		return
	}

	m.saved = list
}

func (m *mirror) list() (list api.AddressList) {
	if held := m.held.Load(); m.current(held) {
		list = *held
	}

	list.Self = api.Responder{Mirror: true, Region: m.host.Config.API.Region}
	return list
}
