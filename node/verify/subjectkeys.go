package verify

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/verify/subjectkeys"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// callSubjectKey asks another node for a subject key.
const callSubjectKey = "subject-key"

// SubjectKeysConfig holds the dependencies of a SubjectKeyService.
type SubjectKeysConfig struct {
	Federation subjectkeys.Fetcher
}

// A SubjectKeyService holds the subject keys of a node: its own, and those that it has fetched. The
// zero value is ready for Feature.
type SubjectKeyService struct {
	host  *feature.Host
	cache *subjectkeys.Cache
}

// Feature returns a feature that opens k, fetches missing keys, and serves listed keys to the other
// nodes.
func (k *SubjectKeyService) Feature(cfg SubjectKeysConfig) feature.Feature {
	return feature.Feature{
		Step:  "setting up the caches",
		Open:  k.open,
		Calls: []feature.CallHandler{feature.NewCallHandler(callSubjectKey, k.ListedKeyBytes)},
		Run: func(ctx context.Context) error {
			return k.cache.Run(ctx, peerKeyFetcher{cfg.Federation, k.host.Members})
		},
	}
}

func (k *SubjectKeyService) open(host *feature.Host) (err error) {
	k.host = host
	k.cache, err = subjectkeys.Open(subjectkeys.Config{
		Dir:       filepath.Join(host.Config.DataDir, subjectkeys.DirName),
		Protector: host.Protector,
		LocalKeys: host.Keys.Subject,
		Registry:  host.PublishedRegistry,
		Logger:    host.Log.With("part", "subjectkeys"),
	})
	if err != nil {
		return err
	}

	return host.Metrics.Register(k.cache.Collector())
}

// SubjectKey returns the key with the given SM3, or nil.
func (k *SubjectKeyService) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	return k.cache.SubjectKey(digest)
}

// ListedKeyBytes returns the bytes of a key, or nil unless the node holds it and an accepted trust
// list names it. It never fails.
func (k *SubjectKeyService) ListedKeyBytes(_ context.Context, digest trust.Digest) ([]byte, error) {
	key := k.SubjectKey(digest)
	if key == nil {
		return nil, nil
	}

	view := k.host.PublishedRegistry.View()
	for _, p := range view.Provinces {
		if p.List != nil && slices.Contains(p.List.SubjectKeyDigests(), digest) {
			return key.Bytes(), nil
		}
	}

	return nil, nil
}

type peerKeyFetcher struct {
	federation subjectkeys.Fetcher
	members    feature.Members
}

// FetchSubjectKey implements subjectkeys.Fetcher. It asks other provinces first, then the other
// members.
func (f peerKeyFetcher) FetchSubjectKey(
	ctx context.Context,
	province trust.Province,
	digest trust.Digest,
) (*statuslog.SubjectKey, error) {
	key, err := f.federation.FetchSubjectKey(ctx, province, digest)
	if err == nil {
		return key, nil
	}

	for _, id := range f.members.OtherMembers() {
		raw, callErr := feature.CallMember[[]byte](ctx, f.members, id, callSubjectKey, digest)
		if key, err := statuslog.ReadSubjectKey(raw); err == nil && key.Digest() == digest {
			return key, nil
		}

		err = errors.Join(err, callErr)
	}

	return nil, err
}
