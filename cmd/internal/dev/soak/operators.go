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
	// listLifetimeDays is the lifetime of the lists. It is below the default, so that the shortest
	// run renews them too. Its last third just covers the Spring Festival and reactionDays.
	listLifetimeDays = 36
	// The Spring Festival starts at the worst time: on the day when the first lists become due.
	// That day is a Saturday.
	festivalStartDay = listLifetimeDays * 2 / 3
	festivalDays     = 9
	// reactionDays is how many working days the operators need for a renewal.
	reactionDays = 3
	// The operators ignore a warning until the expiry is within warningHorizon.
	warningHorizon = 30 * day
)

// isWorkingDay reports whether anybody is in the office.
func isWorkingDay(today int) bool {
	daysSinceFestival := today - festivalStartDay
	return (daysSinceFestival < 0 || daysSinceFestival >= festivalDays) && (daysSinceFestival%7+7)%7 >= 2
}

// An expiringItem is something that expires.
type expiringItem struct {
	kind      expiry.Kind
	province  trust.Province
	expiresAt trust.Time
}

// renewDueItems simulates the operators. They keep no calendar and renew only what a node has
// announced.
func (w *world) renewDueItems(ctx context.Context) error {
	announcedItems := map[expiringItem]*member{}
	for _, m := range w.liveMembers() {
		for _, s := range m.liveServers() {
			for _, d := range s.state.Deadlines {
				timeLeft := d.Until.Std().Sub(w.clock.now())
				if timeLeft <= 0 {
					return fmt.Errorf("node %s: %s", s.Name, d.Detail)
				}

				w.report.recordTimeLeft(d.What, timeLeft)
				if d.Due && timeLeft <= warningHorizon {
					announcedItems[expiringItem{expiry.Kind(d.What), d.Province, d.Until}] = m
				}
			}
		}
	}

	if !isWorkingDay(w.today) {
		return nil
	}

	for item, m := range announcedItems {
		w.daysDue[item]++
		switch {
		case w.daysDue[item] > reactionDays:
			return fmt.Errorf("a node of %s still uses the old %s after its renewal", m.Code, item.kind)
		case w.daysDue[item] == reactionDays:
			if err := w.renew(ctx, item.kind, m); err != nil {
				return fmt.Errorf("renewing the %s in %s: %w", item.kind, m.Code, err)
			}

			w.report.addCount(w.report.Done, "renewal: "+string(item.kind), 1)
		}
	}

	if len(announcedItems) == 0 {
		return nil
	}

	return w.waitForAgreement(ctx)
}

func (w *world) renew(ctx context.Context, kind expiry.Kind, m *member) error {
	switch kind {
	case expiry.KindNationalList:
		return w.publishNationalList(ctx)
	case expiry.KindAnchor:
		if err := w.addIssuer(m, w.now()); err != nil {
			return err
		}

		return w.publishTrustList(ctx, m)
	case expiry.KindTrustList:
		return w.publishTrustList(ctx, m)
	case expiry.KindClusterCertificate:
		if err := m.RenewCertificates(w.protector, w.clock.now()); err != nil {
			return err
		}

		return m.installBundles()
	}

	return errors.New("this kind of item is not expected to become due")
}

// runNightlyJobs backs up each province and signs in to its console, every second day.
func (w *world) runNightlyJobs(ctx context.Context) error {
	if w.today%2 == 0 {
		return nil
	}

	return localnet.Parallel(w.liveMembers(), func(m *member) error {
		w.report.addCount(w.report.Done, "backups", 1)
		w.report.addCount(w.report.Done, "console sessions", 1)
		return errors.Join(m.backUp(ctx), m.checkSignIn(ctx))
	})
}

func (m *member) backUp(ctx context.Context) error {
	var file bytes.Buffer
	if _, err := pickRandom(m.liveServers()).Client.Snapshot(ctx, m.operatorToken, &file); err != nil {
		return fmt.Errorf("backing up %s: %w", m.Code, err)
	}

	m.lastBackup = file.Bytes()
	_, err := backup.Verify(&file)
	return err
}

// checkSignIn checks that the last console session has ended, and that a new one works on any node.
func (m *member) checkSignIn(ctx context.Context) error {
	oldCookies := m.cookies
	_, cookies, err := m.callSessionEndpoint(ctx, http.MethodPost, nil)
	if err != nil {
		return err
	}

	m.cookies = cookies
	oldSessionWorks, _, oldSessionErr := m.callSessionEndpoint(ctx, http.MethodGet, oldCookies)
	newSessionWorks, _, err := m.callSessionEndpoint(ctx, http.MethodGet, cookies)
	if err := errors.Join(err, oldSessionErr); err != nil {
		return err
	}

	if oldSessionWorks || !newSessionWorks {
		return fmt.Errorf("console of %s: only the new session must be signed in (old session: %t, new session: %t)",
			m.Code, oldSessionWorks, newSessionWorks)
	}

	return nil
}

func (m *member) callSessionEndpoint(
	ctx context.Context,
	method string,
	cookies []*http.Cookie,
) (signedIn bool, newCookies []*http.Cookie, err error) {
	req, err := http.NewRequestWithContext(ctx, method, pickRandom(m.liveServers()).Client.BaseURL()+"/v1/session", nil)
	if err != nil {
		return false, nil, err
	}

	req.Close = true
	if method == http.MethodPost {
		req.Header.Set("Authorization", "Bearer "+m.operatorToken)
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
