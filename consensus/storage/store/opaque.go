package store

import "github.com/cockroachdb/pebble/v2"

// A pebbleValue holds a value of one of Pebble's types. No field or method signature of this
// package names such a type: the compiler would instantiate Pebble's generic code again in every
// package that can reach it, which adds seconds to the build of each. The accessors are not inlined
// for the same reason.
type pebbleValue any

//go:noinline
func dbOf(h *dbHandle) *pebble.DB { return h.db.(*pebble.DB) }

//go:noinline
func batchOf(b *Batch) *pebble.Batch { return b.batch.(*pebble.Batch) }

//go:noinline
func snapshotOf(v *View) *pebble.Snapshot { return v.snapshot.(*pebble.Snapshot) }
