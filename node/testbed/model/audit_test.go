package model_test

import (
	"fmt"
	"sync"

	"github.com/hutong-project/hutong/node/tools/connector/compare"
)

// An auditor checks that skipping unchanged rows never changes the result of a comparison, and so what is sent.
type auditor struct {
	mu          sync.Mutex
	skippedRows int
	err         error // about the first comparison with a wrong result
}

// add is for connector.Config.OnAudit.
func (a *auditor) add(audit compare.Audit) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.skippedRows += audit.SkippedRows
	if audit.Got != audit.Want && a.err == nil {
		a.err = fmt.Errorf("a comparison that skips %d rows finds\n%sbut one that skips none finds\n%s",
			audit.SkippedRows, audit.Got, audit.Want)
	}
}

// take returns what has been found since the last call.
func (a *auditor) take() (skippedRows int, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	skippedRows, err = a.skippedRows, a.err
	a.skippedRows, a.err = 0, nil
	return skippedRows, err
}
