package workers

import (
	"slices"
	"sync"
)

// A Mailbox runs the steps that are given to it one at a time. Whoever finds it idle becomes its owner for one step.
// Nobody waits for it. The zero value is idle.
type Mailbox struct {
	mu      sync.Mutex
	isBusy  bool
	letters []letter // the oldest first
}

// A letter is a step that a job has left for later. It counts as a job of the same group.
type letter struct {
	group *Group
	kind  Kind
	step  func(*Job)
}

// IsBusy reports whether a step is running or waiting.
func (m *Mailbox) IsBusy() bool {
	m.mu.Lock()
	defer m.mu.Unlock()

	return m.isBusy
}

// Offer runs step if the mailbox is idle, and reports whether it has.
func (m *Mailbox) Offer(step func()) (hasRun bool) {
	m.mu.Lock()
	wasBusy := m.isBusy
	m.isBusy = true
	m.mu.Unlock()

	if wasBusy {
		return false
	}

	step()
	m.handOver()
	return true
}

// Post runs step as part of j if the mailbox is idle. Otherwise it returns at once, and step runs after the earlier
// ones, on a worker of the same kind.
func (m *Mailbox) Post(j *Job, step func(*Job)) {
	m.mu.Lock()
	wasBusy := m.isBusy
	m.isBusy = true
	if wasBusy {
		j.group.jobs.Add(1) // the group lasts until handOver has started the letter
		m.letters = append(m.letters, letter{group: j.group, kind: j.kind, step: step})
	}

	m.mu.Unlock()
	if !wasBusy {
		step(j)
		m.handOver()
	}
}

// handOver passes the mailbox to its oldest letter, or else makes it idle. The letter gets its own goroutine,
// because the present owner may have more urgent work.
func (m *Mailbox) handOver() {
	m.mu.Lock()
	defer m.mu.Unlock()

	if len(m.letters) == 0 {
		m.isBusy = false
		return
	}

	next := m.letters[0]
	m.letters = slices.Delete(m.letters, 0, 1)
	go func() {
		defer next.group.jobs.Done()

		next.group.Start(next.kind, func(j *Job) {
			next.step(j)
			m.handOver()
		})
	}()
}
