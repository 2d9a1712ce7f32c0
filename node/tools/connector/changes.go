package connector

import (
	"cmp"
	"context"
	"errors"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Apply treats the source as a list of changes that a person states. It sends those that the log
// lacks, so it may be repeated. It leaves other licences alone, and sends no issuer heartbeat.
func (c *Connector) Apply(ctx context.Context) (out Outcome, _ error) {
	err := retryIfLogChanged(func() error {
		if _, err := c.catchUp(ctx); err != nil {
			return err
		}

		in, err := c.read(ctx, c.authority, time.Time{}, false)
		if err != nil {
			return err
		}
		defer in.rows.close()

		firstLoad := c.store.Rows == 0 && !c.store.Applied
		if firstLoad && len(in.unmapped) > 0 {
			return unmappedError(in.unmapped)
		}

		out, err = c.apply(ctx, in)
		return err
	})

	out.Sent = c.total
	out.Statuses = c.statuses
	out.Overdue = c.authority != nil && c.authority.Overdue
	return out, err
}

func (c *Connector) apply(ctx context.Context, in *reading) (out Outcome, err error) {
	o, err := c.newOutbox(ctx)
	if err != nil {
		return out, err
	}

	o.view = c.store.view()
	out.Rows = in.count
	defer func() { err = errors.Join(err, o.view.close()) }()

	now := trust.TimeOf(time.Now())
	written := min(now, trust.TimeOf(in.AsOf))
	var h history // of the row that each passes on
	each := func(f func(r *row, e *statuslog.Event, p Problem) error) error {
		for group, err := range in.rows.groups(ctx) {
			if err != nil {
				return err
			}

			group = prevailing(group)
			h = o.view.history(&group[0])
			for _, r := range statements(group) {
				o.view.keepSuperseded(&r, in.authority.keys)
				aboutEnd := o.view.resolveEnd(&r, h, written, now)
				e, problem := decideChange(&r, &h, written, now)
				problem = cmp.Or(problem, aboutEnd)
				adverseByDigest := r.byDigest && r.status != statuslog.StatusValid
				if adverseByDigest && o.view.historyOf(statuslog.KindAffirmation, r.allSubjects()...).entries == nil {
					problem = cmp.Or(problem, Unaffirmed) // the digest may be wrong
				}

				if o.view.err != nil {
					return o.view.err
				}

				if err := f(&r, e, problem); err != nil {
					return err
				}
			}
		}

		return nil
	}

	if out.Hold, err = c.limitStatedChanges(in, each); err != nil {
		return out, err
	}

	out.Reported, err = o.writeReport(func(report reporter) error {
		o.done = func(it *item, held Problem) error {
			if held != 0 {
				out.Waiting++
			}

			p := cmp.Or(held, it.problem)
			if p != 0 && (it.standsForRow() || held != 0) {
				report(it.row, p)
			}

			return nil
		}

		err := each(func(r *row, e *statuslog.Event, p Problem) error {
			if out.Hold == nil {
				r.since = math.MaxUint64 // a person may propose again what was rejected
				return o.addRow(ctx, r, h, e, p, now)
			}

			if e != nil {
				p = cmp.Or(p, Unconfirmed)
			}

			return o.done(&item{row: r, problem: p}, 0)
		})
		if err != nil {
			return err
		}

		return o.flush(ctx)
	})
	if err == nil && out.Hold == nil {
		err = c.release()
	}

	return out, err
}

// limitStatedChanges applies the mass-change limit to a list of changes. It returns the change that
// must wait for a person's confirmation, or nil. Unlike a table, the list does not change while the
// person reads the report, so the confirmation code is a digest of its rows. It stays the same if
// the command is interrupted and repeated.
func (c *Connector) limitStatedChanges(
	in *reading,
	each func(func(*row, *statuslog.Event, Problem) error) error,
) (*Hold, error) {
	var t pendingCounts
	var encoded []byte
	sum := sm3.New()
	err := each(func(r *row, e *statuslog.Event, p Problem) error {
		encoded = r.appendTo(encoded[:0])
		sum.Write(encoded)
		r.since = 1 // a pass that the empty budget has not cleared
		if r.key.kind() != statuslog.KindIssuance && (e != nil || r.key.kind() == 0) {
			t.add(r, effectOf(r, e), p, &ChangeBudget{})
		}

		return nil
	})
	if err != nil {
		return nil, err
	}

	hold := &Hold{Code: c.code(string(sum.Sum(nil))), Rows: in.count, Counts: t.Counts}
	code, err := c.confirmed()
	if err != nil || code == hold.Code {
		return nil, err
	}

	limits := c.limits(100 * maxLimit) // the size of the table is not known
	limits.Flawed = c.limits(in.count).Flawed
	if c.store.exceeds(t.Counts, limits, time.Now()) {
		return hold, errors.Join(c.store.change().commit(true), c.publish(hold))
	}

	c.store.use(t.Counts)
	c.store.Applied = true
	return nil, c.store.change().commit(true)
}

// statements returns the rows about one subject that matter: each with a link or a correction, and
// of the others the one that the fold would let decide. Two of those that differ in status and not
// in time leave the status unknown.
func statements(group []row) []row {
	when := func(r row) int64 { return cmp.Or(int64(r.effective)*1e6, r.at, math.MaxInt64) }
	slices.SortStableFunc(group, func(a, b row) int { return cmp.Compare(when(a), when(b)) })
	var all, plain []row
	for _, r := range group {
		if r.links != "" {
			all = append(all, r)
		} else {
			plain = append(plain, r)
		}
	}

	if len(plain) == 0 {
		return all
	}

	r := plain[len(plain)-1]
	if i := slices.IndexFunc(plain, func(r row) bool { return r.status.Final() }); i >= 0 {
		r = plain[i]
	}

	r.takeFileTerms(plain)

	contradicts := func(other row) bool { return when(other) == when(r) && other.status != r.status }
	if r.key.kind() != 0 && slices.ContainsFunc(plain, contradicts) {
		r = row{key: r.key, subjects: r.subjects, name: r.name, status: statuslog.StatusOther, flaw: Twice}
	}

	i, _ := slices.BinarySearchFunc(all, r, func(a, b row) int { return cmp.Compare(when(a), when(b)) })
	return slices.Insert(all, i, r)
}

// resolveEnd sets the end of a valid row in a list of changes, whose history is h. 长期 becomes
// statuslog.NoEnd if the log has an end to lift. An end that is older than the one in the log is
// removed, and the result is Older.
func (v *view) resolveEnd(r *row, h history, written, now trust.Time) Problem {
	if r.status != statuslog.StatusValid {
		return 0
	}

	if r.affirms {
		_, h = v.lastAffirmed(r)
	}

	s := h.state()
	if !s.Expires.IsZero() {
		r.expires = r.statedEnd()
	}

	sameEnd := r.expires == s.Expires || (ended(r.expires, now) && ended(s.Expires, now))
	namesEvent := r.links != "" || r.bySubject // a correction, or a row that settles a doubt
	if r.expires.IsZero() || sameEnd || namesEvent {
		return 0
	}

	isOutdated := h.endIsNewer(r, written)
	if r.affirms {
		for _, earlier := range v.revisions(r) { // the end in h may be inherited
			isOutdated = isOutdated || earlier.endIsNewer(r, written)
		}
	}

	extends := !s.Expires.IsZero() && r.expires > s.Expires
	undoesLaterEnd := extends && isOutdated
	isValidLicence := r.key.kind() == statuslog.KindCredential && s.Status == statuslog.StatusValid
	if undoesLaterEnd || (isValidLicence && h.ignoresEnd(r, now)) {
		r.expires = 0
		return Older
	}

	return 0
}

// endIsNewer reports whether the end in h was stated after r, a row with another end in a list of
// changes. written is when the list was last saved, and the row may be much older. So an end that h
// has had before counts as a repetition, unless the row's own time shows that it is new.
func (h *history) endIsNewer(r *row, written trust.Time) bool {
	last := h.lastEnd()
	statedAt := r.statedAt()
	takesEffectBefore := !statedAt.IsZero() && statedAt < last.Effective
	repeats := h.hasEnd(r.expires) && statedAt < last.Recorded
	return written < last.Recorded || takesEffectBefore || repeats
}

// ignoresEnd reports whether a row in a list of changes cannot give its end to a valid licence: it
// looks like a repetition, or takes effect before the end that counts (rule L9).
func (h *history) ignoresEnd(r *row, now trust.Time) bool {
	if ended(r.expires, now) {
		return h.hasEnd(r.expires)
	}

	statedAt := r.statedAt()
	e, _ := r.event(h.subject, statedAt)
	return !statedAt.IsZero() && (statedAt < h.lastEnd().Effective || h.hasChange(r, &e))
}

// hasEnd reports whether an event that counts states end.
func (h *history) hasEnd(end trust.Time) bool {
	return slices.ContainsFunc(h.entries, func(e statuslog.Entry) bool { return !e.Void && e.Expires == end })
}

// statedAt returns when a row in a list of changes takes effect, or zero if it has no time.
func (r *row) statedAt() trust.Time { return cmp.Or(r.effective, trust.Time(r.at/1e6)) }

// decideChange is the counterpart of decide for a row in a list of changes. written is when the list
// was made. It appends the event to h, so that later rows about the same licence take it into account.
//
// A list may be applied twice, or long after it was made. So a change that the log already has is
// skipped, and a row that is older than the adverse status in force does not replace it. Unlike a
// table, a list is a person's statement: it may correct a final status, and may lift a suspension
// that another person stated.
func decideChange(r *row, h *history, written, now trust.Time) (*statuslog.Event, Problem) {
	s := h.state()
	want := *r
	statedAt := r.statedAt()
	e, _ := r.event(h.subject, statedAt)
	adverse := s.Status != statuslog.StatusValid && s.Status != statuslog.StatusInDoubt
	sameOutcome := r.status == s.Status || (s.Final && r.status.Final())

	switch {
	case r.key.kind() == 0:
		return nil, r.flaw
	case r.flaw.hidesStatus() && (s.Status != statuslog.StatusValid || e.Kind == statuslog.KindIssuance):
		// as in decide, "other" replaces only a valid status
		return nil, r.flaw
	case r.flaw.hidesStatus():
		want = row{key: r.key, status: statuslog.StatusOther, word: sourceCodePrefix + ":" + r.flaw.String()}
	case r.effective > now.Add(clockSlack):
		return nil, NotYet
	case adverse && s.Status == statuslog.StatusOther && fromConnector(s.Entry):
		// it stood for a bad row, which this one corrects
	case h.hasChange(r, &e), sameOutcome && !addsToStatus(r, &e, s, now):
		return nil, r.flaw
	case s.Final && statement.CheckCorrection(e, h.entries) != nil:
		return nil, Final
	case e.Corrects != nil, r.status.Final():
		// these apply however old the row is
	case s.Final:
		return nil, Final
	case adverse && cmp.Or(statedAt, written) < s.Since:
		return nil, Older
	case adverse && statedAt.IsZero() && written < s.Entry.Recorded:
		// the status in force may be backdated to before the list
		return nil, Older
	}

	if e.Corrects != nil { // the event that it reverses must not delay it
		s = statuslog.State{Status: statuslog.StatusValid}
	}

	next, full := eventFor(&want, *h, s, now)
	if next == nil {
		return nil, full
	}

	if next.DropsEnd(h.entries) { // the node would refuse the whole batch
		return nil, Malformed
	}

	n := len(h.entries)
	lastIsFromList := n > 0 && h.entries[n-1].Ref.Position == math.MaxUint64
	if lastIsFromList && h.entries[n-1].Effective == next.Effective {
		return nil, Twice // a batch cannot have both
	}

	h.entries = append(h.entries, statuslog.Entry{
		Ref:      statuslog.EventRef{Position: math.MaxUint64},
		Recorded: written,
		Event:    *next,
	})
	return next, cmp.Or(full, r.flaw)
}

// hasChange reports whether h already has e, the event of a row in a list of changes. The effective
// time of e is zero if the row has no time.
func (h *history) hasChange(r *row, e *statuslog.Event) bool {
	anyTime := e.Kind == statuslog.KindIssuance || (e.Effective.IsZero() && r.links != "")
	return slices.ContainsFunc(h.entries, func(logged statuslog.Entry) bool {
		timeMatches := anyTime || logged.Effective == e.Effective
		if logged.Void || logged.Status != e.Status || !timeMatches {
			return false
		}

		return reflect.DeepEqual(logged.Successor, e.Successor) && reflect.DeepEqual(logged.Corrects, e.Corrects)
	})
}

// addsToStatus reports whether e, as in hasChange, is needed even if s already has its status.
func addsToStatus(r *row, e *statuslog.Event, s statuslog.State, now trust.Time) bool {
	affirms := e.Kind == statuslog.KindAffirmation
	valid := r.status == statuslog.StatusValid
	hasEnd := !e.Expires.IsZero()
	hasDatedEnd := valid && hasEnd && !e.Effective.IsZero()

	switch {
	case r.links != "", e.Kind == statuslog.KindIssuance:
		return true
	case affirms && s.Entry == nil: // the file's first affirmation
		return true
	case r.bySubject && (e.Effective > s.Since || hasDatedEnd):
		// It may settle a doubt that only other provinces have, so its time matters.
		return true
	case s.VoidEnd != nil && (affirms || hasEnd): // it may settle the void end
		return true
	}

	// A new end. See supplement for one that has passed.
	return valid && e.Expires > now && e.Expires != s.Expires
}
