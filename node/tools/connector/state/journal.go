package state

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
)

// The journal tells a comparison under which subjects anything was written since the last one. Every Batch adds its
// own entry to the same atomic write, so neither a crash nor a new kind of write can leave a change out.
//
// Entries have consecutive numbers, of which Record.JournalNumber is the last. A gap in the numbers means that
// anything may have changed.

// noteInJournal adds the subject of a row key to the entry of the next commit.
func (b *Batch) noteInJournal(k rules.RowKey) {
	subject := k[:shortSubjectBytes]
	if !bytes.HasSuffix(b.journalEntry, subject) { // a row's writes usually follow each other, and one note is enough
		b.journalEntry = append(b.journalEntry, subject...)
	}
}

// addJournalEntry adds the subjects that have been noted to the batch, under the next number.
func (b *Batch) addJournalEntry() {
	if len(b.journalEntry) == 0 {
		return
	}

	b.store.JournalNumber++
	b.set(tableJournal, numberKey(b.store.JournalNumber), b.journalEntry)
	b.journalEntry = b.journalEntry[:0]
}

// breakJournal leaves a gap in the journal, which the next commit stores.
func (s *Store) breakJournal() { s.JournalNumber++ }

// startJournal gives a store without a journal its first number. A release up to 1.3 writes no entries, and drops
// the number from the Record. The time is above all numbers before such a downgrade, and so leaves a gap.
func (s *Store) startJournal() error {
	if s.JournalNumber != 0 {
		return nil
	}

	s.JournalNumber = uint64(time.Now().UnixMicro())
	return s.NewBatch().Commit(false)
}

// JournalNumber returns the Record.JournalNumber of the view's snapshot.
func (v *View) JournalNumber() uint64 {
	var record struct{ JournalNumber uint64 }
	v.recordError(json.Unmarshal(v.singleValue(tableState), &record))
	return record.JournalNumber
}

// ReadJournal calls visit with the subjects of the entries after first, up to and including last. A subject may
// repeat. It reports false if anything else may have changed too.
func (v *View) ReadJournal(first, last uint64, visit func(ShortSubject)) (isComplete bool) {
	number := first
	for entryNumber, entry := range v.numberedValues(tableJournal, first+1) {
		number++
		if entryNumber != number {
			return false
		}

		for ; len(entry) >= shortSubjectBytes; entry = entry[shortSubjectBytes:] {
			visit(ShortSubject(binary.BigEndian.Uint64(entry)))
		}
	}

	return number == last
}
