package counts

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/config/atomicfile"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const (
	// saveEvery bounds the counts that a crash loses.
	saveEvery = 10 * time.Second
	// keptFiles covers all days whose reports are kept. Files go by number, not by age, so that a wrong clock deletes none.
	keptFiles = maxDays + 5
)

// A share is one node's counts of one day, unmerged. It is the content of the day's file. A node that ran on a day has one, even if it
// gave no verdict.
type share struct {
	Damaged bool  `json:"damaged,omitzero"` // an earlier file of the day was unreadable
	Rows    []row `json:"rows"`
}

func (c *Counter) file(day Day) string { return filepath.Join(c.dir, day.String()+".json") }

// Save adds the new counts to their files. After an error, the next call tries again.
func (c *Counter) Save() (err error) {
	c.saving.Lock()
	defer c.saving.Unlock()
	today := dayOf(c.now())
	c.mu.Lock()
	c.day(today)
	unsaved := c.days
	c.days = map[Day]*tally{}
	c.mu.Unlock()
	for day, t := range unsaved {
		rows := t.rows()
		if failure := c.extend(day, rows); failure != nil {
			err = fmt.Errorf("saving the counts of %s: %w", day, failure)
			c.mu.Lock()
			for _, r := range rows {
				c.day(day).add(r.Key, r.Count)
			}
			c.mu.Unlock()
		}
	}
	return errors.Join(err, c.prune())
}

// extend adds rows to the file of a day. The caller holds c.saving.
func (c *Counter) extend(day Day, rows []row) error {
	if _, err := os.Stat(c.file(day)); err == nil && len(rows) == 0 {
		return nil
	}
	s, _, err := c.read(day)
	if err != nil {
		return err
	}
	raw, err := s.with(rows)
	if err != nil {
		return err
	}
	return atomicfile.Replace(c.file(day), raw, func(string) error { return nil })
}

// with returns the JSON of s with more rows.
func (s share) with(more []row) ([]byte, error) {
	t := newTally()
	for _, r := range append(s.Rows, more...) {
		t.add(r.Key, r.Count)
	}
	s.Rows = t.rows()
	return strictjson.Marshal(s)
}

// read returns the file of a day. The caller holds c.saving.
func (c *Counter) read(day Day) (s share, exists bool, _ error) {
	raw, err := os.ReadFile(c.file(day))
	if errors.Is(err, fs.ErrNotExist) {
		return s, false, nil
	} else if err != nil {
		return s, false, err
	}
	if err := strictjson.Unmarshal(raw, &s); err != nil {
		c.log.Warn("the counts of a day are damaged; its report will say so", "day", day, "error", err)
		s.Damaged = true
	}
	return s, true, nil
}

// share returns the JSON of this node's share of a day, or nil if it has none.
func (c *Counter) share(day Day) ([]byte, error) {
	c.saving.Lock()
	defer c.saving.Unlock()
	s, exists, err := c.read(day)
	if err != nil {
		return nil, err
	}
	var unsaved []row
	c.mu.Lock()
	if t := c.days[day]; t != nil {
		for k, n := range t.counts {
			unsaved = append(unsaved, row{k, *n})
		}
	}
	c.mu.Unlock()
	if !exists && unsaved == nil && day != dayOf(c.now()) {
		return nil, nil
	}
	return s.with(unsaved)
}

// prune deletes the oldest files. The caller holds c.saving.
func (c *Counter) prune() error {
	files, err := fs.Glob(os.DirFS(c.dir), "????-??-??.json") // in ascending order
	for _, name := range files[:max(len(files)-keptFiles, 0)] {
		err = errors.Join(err, os.Remove(filepath.Join(c.dir, name)))
	}
	return err
}
