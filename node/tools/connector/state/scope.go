package state

import (
	"encoding/binary"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/trust"
)

// A ShortSubject is the start of a subject, and sorts like it. It stands for all row keys that start that way.
type ShortSubject uint64

const shortSubjectBytes = 8

// Shorten returns the start of s.
func Shorten(s trust.Subject) ShortSubject { return ShortSubject(binary.BigEndian.Uint64(s[:])) }

// A Scope selects row keys.
type Scope struct {
	IsEverything bool
	Subjects     []ShortSubject // otherwise these, in ascending order
}

// Everything is the Scope of all row keys.
var Everything = Scope{IsEverything: true}

// skipToScope moves an iterator over a table of rows or events forward until its key is in the scope. It reports false
// if no such key is left.
func (v *View) skipToScope(it *pebble.Iterator, table Table, scope Scope) bool {
	if scope.IsEverything {
		return it.Valid()
	}

	for it.Valid() {
		i, isInScope := slices.BinarySearch(scope.Subjects, Shorten(v.rowKeyOf(it.Key()).Subject()))
		if isInScope {
			return true
		}

		if i == len(scope.Subjects) {
			return false
		}

		it.SeekGE(appendKey(nil, v.prefix, table, numberKey(uint64(scope.Subjects[i]))))
	}

	return false
}
