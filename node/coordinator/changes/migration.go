package changes

import "github.com/hutong-project/hutong/trust"

// addSummary adds the summary to a file of release 1.2 or earlier, which has only the first line, and
// returns the summary. Rebuilding the history instead would lose the times of its warnings.
func (w *Watcher) addSummary(province trust.Province) (*memberRecord, error) {
	whole, err := readWholeRecord(w.pathOf(province))
	if err != nil {
		return nil, err
	}

	if err := writeRecordFile(w.pathOf(province), whole); err != nil { // the next start tries again
		w.log.Warn("cannot write the history of a member", "province", province, "error", err)
	}

	return whole.summary(), nil
}
