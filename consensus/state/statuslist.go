package state

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
)

// KeepStatusList puts a copy of a status list that a province's trust list names in the place of the one that is held. The leader has
// found out that it may.
type KeepStatusList struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	List     trust.Digest // the trust list under which the leader judged
	Address  string
	Before   trust.Digest // SM3 of the copy that is held; zero: none
	Digest   trust.Digest // SM3 of Raw
	Raw      []byte       // as its issuer signed it; empty: none is kept any more
}

// A StatusList is a copy of a status list, as it is held.
type StatusList struct {
	Digest trust.Digest // SM3 of Raw; zero: none is held
	Raw    []byte       // as its issuer signed it
}

// keepStatusList compares and stores. The digest stands before the copy, so that nothing is summed up here.
func (p *province) keepStatusList(b *store.Batch, c *KeepStatusList) error {
	held, err := StatusListAt(b, c.Province, c.Address)
	if err != nil {
		return err
	}
	if p.list == nil || p.list.Digest != c.List || held.Digest != c.Before {
		return errMoved
	}
	key := store.StatusListKey(c.Province, c.Address)
	if len(c.Raw) == 0 {
		b.Delete(key)
		return nil
	}
	b.Set(key, append(c.Digest[:len(c.Digest):len(c.Digest)], c.Raw...))
	return nil
}

// StatusListAt returns the copy that is held of a province's status list.
func StatusListAt(r store.Reader, p trust.Province, address string) (l StatusList, err error) {
	value, err := r.Load(store.StatusListKey(p, address))
	if err != nil || value == nil {
		return l, err
	}
	if len(value) <= len(l.Digest) {
		return l, fault(fmt.Errorf("a status list of %d bytes", len(value)))
	}
	copy(l.Digest[:], value)
	l.Raw = value[len(l.Digest):]
	return l, nil
}

// StatusListAddresses returns the addresses of a province's status lists of which a copy is held, in ascending order.
func StatusListAddresses(r store.Reader, p trust.Province) (all []string, err error) {
	lower, upper := store.StatusLists(p)
	err = r.Scan(lower, upper, func(key, _ []byte) error {
		all = append(all, store.StatusListAddress(key))
		return nil
	})
	return all, err
}
