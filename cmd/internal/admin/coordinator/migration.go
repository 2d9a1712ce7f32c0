package coordinator

// oldestWrittenFormat is the lowest format version that a new national list may have. Format 1, which
// releases 1.0 to 1.2 wrote, is still read, because a chain of national lists may start in it.
const oldestWrittenFormat = 2

// migrateDraft raises a draft in format 1, so that the next list puts format 2 in force. It writes
// nothing: the raise reaches draft.json with the next change of the draft, and is repeated until then.
//
// A list that is already out for signing keeps its format. Its signatures would otherwise be lost, and
// the keys that made them refuse a second list with the same number.
func (c *Coordinator) migrateDraft() {
	if c.Draft.Policy.FormatVersion >= oldestWrittenFormat {
		return
	}

	if doc := c.ListInProgress(); doc == nil || doc.Policy.FormatVersion >= oldestWrittenFormat {
		c.Draft = c.Draft.migrated()
	}
}

// migrated returns a copy of d with at least oldestWrittenFormat.
func (d Draft) migrated() Draft {
	d.Policy.FormatVersion = max(d.Policy.FormatVersion, oldestWrittenFormat)
	return d
}
