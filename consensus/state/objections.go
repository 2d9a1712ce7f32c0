package state

import (
	"bytes"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// MaxObjectionBytes limits the value of an objection.
const MaxObjectionBytes = 32 << 10

// QuotaUsed is the refusal code for a new objection whose province or filer already has too many
// objections.
const QuotaUsed trust.RefusalCode = "quota-used"

var objectionWriteCountKey = store.MetaKey("objection-writes")

// An Objection is one revision of an objection. Its value is opaque to the registry.
type Objection struct {
	_             struct{} `cbor:",toarray"`
	ID            trust.Digest
	Revision      uint64 // starts at 1
	FilerProvince trust.Province
	Filer         string
	Refused       bool // a refused objection does not count towards the quota
	Value         []byte
}

// quotaCost returns how much o counts towards the quota.
func (o *Objection) quotaCost() int {
	if o.Refused || len(o.Value) == 0 {
		return 0
	}

	return 1
}

// PutObjection stores the next revision of an objection. Repeating the command has no effect. An
// empty value deletes the objection.
type PutObjection struct {
	_         struct{} `cbor:",toarray"`
	Objection Objection
	Quota     int // objections per filing province; one filer may use half
}

func putObjection(_ *Machine, b *store.Batch, cmd *PutObjection) error {
	objection := cmd.Objection
	storedObjection, err := LoadObjection(b, objection.ID)
	if err != nil {
		return err
	}

	hasFiler := objection.FilerProvince.Valid() && objection.Filer != "" && len(objection.Filer) <= 64
	changesFiler := storedObjection.Revision > 0 &&
		(objection.FilerProvince != storedObjection.FilerProvince || objection.Filer != storedObjection.Filer)
	switch {
	case !hasFiler || len(objection.Value) > MaxObjectionBytes:
		return trust.Refuse(trust.Malformed,
			"an objection must have a province, a filer and a size of at most %d bytes", MaxObjectionBytes)
	case bytes.Equal(storedObjection.Value, objection.Value):
		return nil
	case objection.Revision != storedObjection.Revision+1 || changesFiler:
		return trust.Refuse(Conflict, "the objection has changed; read it again")
	}

	if err := updateObjectionCounts(b, cmd, objection.quotaCost()-storedObjection.quotaCost()); err != nil {
		return err
	}

	if len(objection.Value) == 0 {
		b.Delete(store.ObjectionKey(objection.ID))
	} else {
		b.Set(store.ObjectionKey(objection.ID), encode(objection))
	}

	writeCount, err := ObjectionWriteCount(b)
	b.Set(objectionWriteCountKey, encode(writeCount+1))
	return err
}

// updateObjectionCounts adds delta to the counts of both the province and the filer, or to neither.
func updateObjectionCounts(b *store.Batch, cmd *PutObjection, delta int) error {
	o := cmd.Objection
	keys := [2][]byte{store.ObjectionCountKey(o.FilerProvince, ""), store.ObjectionCountKey(o.FilerProvince, o.Filer)}
	var counts [2]int
	for i, limit := range [2]int{cmd.Quota, cmd.Quota / 2} {
		if _, err := loadOptional(b, keys[i], &counts[i]); err != nil {
			return err
		}

		counts[i] += delta
		if delta > 0 && counts[i] > limit {
			return trust.Refuse(QuotaUsed,
				"quota reached: the filer or its province already has %d stored objections; see objections.quota",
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

// LoadObjection returns an objection. Its revision is 0 if there is none.
func LoadObjection(r store.Reader, id trust.Digest) (o Objection, err error) {
	_, err = loadOptional(r, store.ObjectionKey(id), &o)
	return o, err
}

// ObjectionWriteCount returns a number that rises with every change of an objection.
func ObjectionWriteCount(r store.Reader) (n uint64, err error) {
	_, err = loadOptional(r, objectionWriteCountKey, &n)
	return n, err
}

// EachObjection calls f with every objection until f fails.
func EachObjection(r store.Reader, f func(Objection) error) error {
	return r.Scan(store.ObjectionKey(trust.Digest{}), store.ObjectionCountKey("", ""), func(_, value []byte) error {
		var o Objection
		if err := decode(value, &o); err != nil {
			return err
		}

		return f(o)
	})
}
