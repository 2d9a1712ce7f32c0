package verdict

import "testing"

// TestConcludeFailsClosed checks that a skipped step does not count as passed.
func TestConcludeFailsClosed(t *testing.T) {
	newPassedVerdict := func() *Verdict {
		v := newVerdict(Input{})
		for step := StepStructure; int(step) <= stepCount; step++ {
			v.markPassed(step)
		}

		return v
	}

	if got := newPassedVerdict().conclude().Result; got != Valid {
		t.Fatalf("all steps passed: %s, want valid", got)
	}

	for step := StepStructure; int(step) <= stepCount; step++ {
		v := newPassedVerdict()
		v.Checks[step-1].Outcome = Skipped
		want := Indeterminate
		if step == StepFormat {
			want = Valid
		}

		if got := v.conclude().Result; got != want {
			t.Errorf("step %s skipped: %s, want %s", step, got, want)
		}

		v.Checks[step-1].Outcome = Unknown
		if got := v.conclude().Result; got != Indeterminate {
			t.Errorf("step %s unknown: %s, want indeterminate", step, got)
		}

		v.Checks[step-1].Outcome = Failed
		if got := v.conclude().Result; got != Invalid {
			t.Errorf("step %s failed: %s, want invalid", step, got)
		}
	}
}

// TestUnreadableInputIsNeverInvalid checks that unreadable input is never reported as invalid.
func TestUnreadableInputIsNeverInvalid(t *testing.T) {
	for code, m := range reasonsByFinding {
		if (m.Step == StepStructure && m.Outcome == Failed) || (m.Step != StepStructure && m.Outcome == Unread) {
			t.Errorf("%s ends step %s %s", code, m.Step, m.Outcome)
		}
	}
}
