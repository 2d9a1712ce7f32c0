package records

import (
	"context"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
)

const (
	// drainWithin bounds a handover's wait for the database and the other provinces.
	drainWithin = 2 * time.Second
	// leavingFor is how long a node takes no records after its handover. If nobody has removed it
	// by then, it goes on.
	leavingFor = 30 * time.Second
)

// Leaving reports whether the node is about to be removed. It must then give no verdict, because
// the record would be lost with it.
func (m *Manager) Leaving() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Now().Before(m.leavingUntil)
}

// HandOver prepares the removal of the member id, whose records would otherwise be lost with it.
// The member stops taking records, delivers those of other provinces, and moves its own to the
// database if there is one. HandOver then calls remove. Unless lose is set, it instead refuses with
// trust.HoldsRecords if the member still has records or does not respond. After any failure it
// tells the member to resume.
func (m *Manager) HandOver(ctx context.Context, id string, lose bool, remove func() error) error {
	if others := m.otherIDs(); len(others) == 0 || (id != m.cfg.Node && !slices.Contains(others, id)) {
		return remove() // the last node and an unknown one are refused; one that never started has no records
	}

	left, err := call(ctx, m, id, callLeave, (*Manager).serveLeave, true)
	m.note(left)
	switch {
	case lose || (err == nil && len(left.Oldest) == 0):
		err = remove()
	case err != nil:
		err = trust.Refuse(
			trust.HoldsRecords,
			"%s does not say whether it has records of use that exist nowhere else; start it, or accept their loss with --lose-records",
			id,
		)
	case left.Oldest[m.cfg.Own] != 0 && !left.Database:
		err = trust.Refuse(
			trust.HoldsRecords,
			"only %s has some records of use, the oldest of %s; move them to PostgreSQL first (docs/operate/routine.md), or accept their loss with --lose-records",
			id,
			left.Oldest[m.cfg.Own],
		)
	default:
		err = trust.Refuse(
			trust.HoldsRecords,
			"%s has records of use that still wait for PostgreSQL or for another province; try again later, or accept their loss with --lose-records",
			id,
		)
	}

	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*announceWithin)
		defer cancel()

		left, _ = call(ctx, m, id, callLeave, (*Manager).serveLeave, false) // or else it goes on after leavingFor
		m.note(left)
	}

	return err
}

// serveLeave starts or cancels a handover, and returns the summary that the node has announced
// afterwards.
func (m *Manager) serveLeave(ctx context.Context, leave bool) (summary, error) {
	m.mu.Lock()
	m.leavingUntil = (time.Time{})
	if leave {
		m.leavingUntil = time.Now().Add(leavingFor)
	}

	m.mu.Unlock()
	if leave {
		m.drain(ctx)
	}

	m.announce(ctx)
	return m.summary(), m.store.Err()
}

// drain hurries the deliveries and the move to the database, until they have nothing left to do or
// drainWithin has passed.
func (m *Manager) drain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainWithin)
	defer cancel()
	every(ctx, 100*time.Millisecond, nil, func() { // the first pause lets running verdicts queue their records
		m.flush(true)
		for home := range m.summary().Oldest {
			if home != m.cfg.Own || m.cfg.Database != nil {
				wake(m.sendNow)
				wake(m.moveNow)
				return
			}
		}

		cancel()
	})
}
