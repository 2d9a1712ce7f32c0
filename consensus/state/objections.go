package state

import (
	"bytes"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// MaxObjectionBytes limits the value of an objection.
const MaxObjectionBytes = 32 << 10

// QuotaUsed refuses a new objection when its province or its filer has too many.
const QuotaUsed trust.RefusalCode = "quota-used"

var objectionWritesKey = store.MetaKey("objection-writes")

// An Objection is one revision of an objection. Its value is opaque to the registry.
type Objection struct {
	_        struct{} `cbor:",toarray"`
	ID       trust.Digest
	Revision uint64 // starts at 1
	From     trust.Province
	Filer    string
	Refused  bool // it does not count towards the quota
	Value    []byte
}

// weight returns what o counts towards the quota.
func (o *Objection) weight() int {
	if o.Refused || len(o.Value) == 0 {
		return 0
	}

	return 1
}

// PutObjection stores the next revision of an objection. Repeating it has no effect. An empty value
// deletes the objection.
type PutObjection struct {
	_         struct{} `cbor:",toarray"`
	Objection Objection
	Quota     int // objections per filing province; one filer may use half
}

func putObjection(_ *Machine, b *store.Batch, c *PutObjection) error {
	o := c.Objection
	held, err := ObjectionOf(b, o.ID)
	if err != nil {
		return err
	}

	namesFiler := o.From.Valid() && o.Filer != "" && len(o.Filer) <= 64
	changesFiler := held.Revision > 0 && (o.From != held.From || o.Filer != held.Filer)
	switch {
	case !namesFiler || len(o.Value) > MaxObjectionBytes:
		return trust.Refuse(trust.Malformed, "an objection needs a province, a filer and at most %d bytes",
			MaxObjectionBytes)
	case bytes.Equal(held.Value, o.Value):
		return nil
	case o.Revision != held.Revision+1 || changesFiler:
		return trust.Refuse(Conflict, "the objection has changed; read it again")
	}

	if err := countObjection(b, c, o.weight()-held.weight()); err != nil {
		return err
	}

	if len(o.Value) == 0 {
		b.Delete(store.ObjectionKey(o.ID))
	} else {
		b.Set(store.ObjectionKey(o.ID), encode(o))
	}

	writes, err := ObjectionWrites(b)
	b.Set(objectionWritesKey, encode(writes+1))
	return err
}

// countObjection changes the counts of the province and of the filer, or neither.
func countObjection(b *store.Batch, c *PutObjection, change int) error {
	o := c.Objection
	keys := [2][]byte{store.ObjectionCountKey(o.From, ""), store.ObjectionCountKey(o.From, o.Filer)}
	var counts [2]int
	for i, limit := range [2]int{c.Quota, c.Quota / 2} {
		if _, err := loadOptional(b, keys[i], &counts[i]); err != nil {
			return err
		}

		counts[i] += change
		if change > 0 && counts[i] > limit {
			return trust.Refuse(QuotaUsed, "the filer or its province has %d stored objections; see objections.quota",
				limit)
		}
	}

	for i, key := range keys {
		if counts[i] == 0 {
			b.Delete(key)
		} else {
			b.Set(key, encode(counts[i]))
		}
	}

	return nil
}

// ObjectionOf returns an objection. Its revision is 0 if there is none.
func ObjectionOf(r store.Reader, id trust.Digest) (o Objection, err error) {
	_, err = loadOptional(r, store.ObjectionKey(id), &o)
	return o, err
}

// ObjectionWrites returns a number that rises with every change of an objection.
func ObjectionWrites(r store.Reader) (n uint64, err error) {
	_, err = loadOptional(r, objectionWritesKey, &n)
	return n, err
}

// Objections calls f with every objection until f fails.
func Objections(r store.Reader, f func(Objection) error) error {
	return r.Scan(store.ObjectionKey(trust.Digest{}), store.ObjectionCountKey("", ""), func(_, value []byte) error {
		var o Objection
		if err := decode(value, &o); err != nil {
			return err
		}

		return f(o)
	})
}
