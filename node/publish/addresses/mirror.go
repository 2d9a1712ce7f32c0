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
	// cacheFile is the file in a mirror's folder that holds its copy of the list.
	cacheFile = "addresses.json"
	// expirySlack is how far a list's expiry may exceed the normal lifetime, and how far the expiry
	// in the file may lag behind.
	expirySlack  = time.Hour
	fetchTimeout = 5 * time.Second
)

type mirrorService struct {
	host        *feature.Host
	sources     []*client.Client
	currentList atomic.Pointer[api.AddressList]
	savedList   api.AddressList // the content of the file; owned by Run
}

// MirrorFeature returns the feature of a mirror. It keeps the list on disk, and serves it until it
// expires. sources returns the nodes or mirrors that have the list, if any. The sources function is
// called after the earlier features have opened.
func MirrorFeature(sources func() ([]*client.Client, error)) feature.Feature {
	m := new(mirrorService)
	return feature.Feature{
		Step: "setting up the address list",
		Open: func(host *feature.Host) (err error) {
			m.loadCachedList(host)
			m.sources, err = sources()
			return err
		},
		Routes: func(s *route.Shared) []route.Route { return routes(s, m.addressList) },
		Run:    func(ctx context.Context) error { return feature.Poll(ctx, refreshInterval, m.refreshList) },
	}
}

func (m *mirrorService) loadCachedList(host *feature.Host) {
	m.host = host
	if raw, err := os.ReadFile(m.cachePath()); err != nil || strictjson.Unmarshal(raw, &m.savedList) != nil {
		m.savedList = api.AddressList{} // the next fetch replaces a corrupt file
	}

	m.currentList.Store(new(m.savedList))
}

func (m *mirrorService) cachePath() string { return filepath.Join(m.host.Config.DataDir, cacheFile) }

// hasValidExpiry reports whether a list has not expired. It rejects an expiry further ahead than
// any node would set, because such a list would displace all others.
func (m *mirrorService) hasValidExpiry(list *api.AddressList) bool {
	now := m.host.Clock()
	return list.Expires > trust.TimeOf(now) &&
		list.Expires <= trust.TimeOf(now.Add(api.AddressListLifetime+expirySlack))
}

// refreshList adopts the newest list that the sources have, and reports whether there is one.
func (m *mirrorService) refreshList(ctx context.Context) bool {
	var newestList api.AddressList
	for _, source := range m.sources {
		ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
		list, err := source.Addresses(ctx)
		if err == nil && m.hasValidExpiry(&list) && list.Expires > newestList.Expires {
			newestList = api.AddressList{Expires: list.Expires, Addresses: list.Addresses}
		}

		cancel()
	}

	currentList := m.currentList.Load()
	if newestList.Expires.IsZero() || (m.hasValidExpiry(currentList) && newestList.Expires < currentList.Expires) {
		return len(m.sources) == 0
	}

	m.saveCachedList(newestList)
	m.currentList.Store(&newestList)
	return true
}

func (m *mirrorService) saveCachedList(list api.AddressList) {
	if slices.Equal(list.Addresses, m.savedList.Addresses) &&
		m.hasValidExpiry(&m.savedList) &&
		list.Expires-m.savedList.Expires < trust.Time(expirySlack/time.Second) {
		return
	}

	raw, err := strictjson.Marshal(list)
	if err == nil {
		err = atomicfile.Replace(m.cachePath(), raw, func(string) error { return nil })
	}

	if err != nil {
		m.host.Log.Warn("saving the address list", "error", err)
		return
	}

	m.savedList = list
}

func (m *mirrorService) addressList() (list api.AddressList) {
	if currentList := m.currentList.Load(); m.hasValidExpiry(currentList) {
		list = *currentList
	}

	list.Self = api.Responder{Mirror: true, Region: m.host.Config.API.Region}
	return list
}
