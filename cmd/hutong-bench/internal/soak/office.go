package soak

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
)

const (
	// listDays is the lifetime of the lists. It is below the default, so that the shortest run renews
	// them too. Its last third just covers the Spring Festival and reactionDays.
	listDays = 36
	// The Spring Festival starts at the worst time: on the day when the first lists become due.
	// That day is a Saturday.
	festivalStart = listDays * 2 / 3
	festivalDays  = 9
	// reactionDays is how many working days the operators need for a renewal.
	reactionDays = 3
	// They ignore a warning until the expiry is this near, like the alert HutongCertificateDue.
	horizon = 30 * day
)

// working reports whether anybody is in the office.
func working(today int) bool {
	since := today - festivalStart
	return (since < 0 || since >= festivalDays) && (since%7+7)%7 >= 2
}

// An item is something that expires.
type item struct {
	kind     expiry.Kind
	province trust.Province
	until    trust.Time
}

// watchDeadlines plays the operators. They keep no calendar and renew only what a node has announced.
func (w *world) watchDeadlines(ctx context.Context) error {
	announced := map[item]*member{}
	for _, m := range w.up() {
		for _, s := range m.awake() {
			for _, d := range s.state.Deadlines {
				left := d.Until.Std().Sub(w.clock.now())
				if left <= 0 {
					return fmt.Errorf("node %s: %s", s.Name, d.Detail)
				}

				w.report.margin(d.What, left)
				if d.Due && left <= horizon {
					announced[item{expiry.Kind(d.What), d.Province, d.Until}] = m
				}
			}
		}
	}

	if !working(w.today) {
		return nil
	}

	for it, m := range announced {
		w.due[it]++
		switch {
		case w.due[it] > reactionDays:
			return fmt.Errorf("a node of %s still uses the %s that was renewed", m.Code, it.kind)
		case w.due[it] == reactionDays:
			if err := w.renew(ctx, it.kind, m); err != nil {
				return fmt.Errorf("renewing the %s in %s: %w", it.kind, m.Code, err)
			}

			w.report.count(w.report.Done, "renewal: "+string(it.kind), 1)
		}
	}

	if len(announced) == 0 {
		return nil
	}

	return w.settle(ctx)
}

func (w *world) renew(ctx context.Context, kind expiry.Kind, m *member) error {
	switch kind {
	case expiry.NationalList:
		return w.publishNational(ctx)
	case expiry.Anchor:
		if err := w.addIssuer(m, w.now()); err != nil {
			return err
		}

		return w.publishList(ctx, m)
	case expiry.TrustList:
		return w.publishList(ctx, m)
	case expiry.ClusterCertificate:
		return errors.Join(m.RenewCertificates(w.protector, w.clock.now()), m.install())
	}

	return errors.New("it should not be due")
}

// nightJobs backs up each province and signs in to its console, every second day.
func (w *world) nightJobs(ctx context.Context) error {
	if w.today%2 == 0 {
		return nil
	}

	return localnet.Parallel(w.up(), func(m *member) error {
		w.report.count(w.report.Done, "backups", 1)
		w.report.count(w.report.Done, "console sessions", 1)
		return errors.Join(m.backUp(ctx), m.signIn(ctx))
	})
}

func (m *member) backUp(ctx context.Context) error {
	var file bytes.Buffer
	if _, err := pick(m.awake()).Client.Snapshot(ctx, m.operator, &file); err != nil {
		return fmt.Errorf("backing up %s: %w", m.Code, err)
	}

	m.backup = file.Bytes()
	_, err := backup.Verify(&file)
	return err
}

// signIn checks that the last console session has ended, and that a new one works on any node.
func (m *member) signIn(ctx context.Context) error {
	before := m.cookies
	_, cookies, err := m.callSession(ctx, http.MethodPost, nil)
	if err != nil {
		return err
	}

	m.cookies = cookies
	old, _, errOld := m.callSession(ctx, http.MethodGet, before)
	fresh, _, err := m.callSession(ctx, http.MethodGet, cookies)
	if err = errors.Join(err, errOld); err == nil && (old || !fresh) {
		err = fmt.Errorf("console of %s: signed in with the old session: %t, with the new one: %t", m.Code, old, fresh)
	}

	return err
}

func (m *member) callSession(
	ctx context.Context,
	method string,
	cookies []*http.Cookie,
) (signedIn bool, set []*http.Cookie, err error) {
	req, err := http.NewRequestWithContext(ctx, method, pick(m.awake()).Client.BaseURL()+"/v1/session", nil)
	if err != nil {
		return false, nil, err
	}

	req.Close = true
	if method == http.MethodPost {
		req.Header.Set("Authorization", "Bearer "+m.operator)
	}

	for _, c := range cookies {
		req.AddCookie(c)
	}

	resp, err := (&http.Client{Timeout: waitTimeout}).Do(req)
	if err != nil {
		return false, nil, err
	}
	defer resp.Body.Close()

	var state struct{ User *api.SessionUser }
	err = json.NewDecoder(resp.Body).Decode(&state)
	return state.User != nil, resp.Cookies(), err
}
