package model_test

import (
	"strings"
	"testing"
)

// shrunkHistories are the histories with which TestRules has found bugs. To add one, paste the steps
// that it printed.
var shrunkHistories = map[string]string{
	"a row that returns keeps a backdated suspension": `
		row licence valid
		delete-row licence
		officer licence suspended backdated
		row licence valid`,

	"a row does not lift a suspension of the same second": `
		row licence suspended
		row licence valid
		officer licence suspended same-second
		sync`,

	"reinstating a file keeps a backdated suspension of its licence": `
		row licence-pdf valid
		officer licence-pdf suspended
		officer licence suspended backdated
		officer licence-pdf valid`,

	"reinstating a file keeps an earlier suspension of its licence": `
		row licence-pdf valid
		officer licence suspended
		officer licence-pdf other
		officer licence-pdf valid`,

	"a deleted row keeps a suspension under a new subject key": `
		row licence valid
		rotate-subject-key
		officer licence suspended
		delete-row licence
		row licence valid`,
}

func TestShrunkHistories(t *testing.T) {
	for name, text := range shrunkHistories {
		t.Run(name, func(t *testing.T) {
			var history []ruleStep
			for line := range strings.Lines(strings.TrimSpace(text)) {
				history = append(history, must(parseStep(line)))
			}

			if stepCount, err := runRules(t, history, new(outcomes)); err != nil {
				t.Errorf("this history fails:\n%s\n%v", formatHistory(history[:stepCount]), err)
			}
		})
	}
}
