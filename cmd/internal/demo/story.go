package demo

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	year = 365 * 24 * time.Hour
	// spreadWithin bounds the wait for a change to reach the other provinces.
	spreadWithin = 20 * time.Second
)

// holder is the fictitious holder of all credentials. 𠅤 lies outside the Basic Multilingual Plane,
// and few fonts have it.
const holder = "王𠅤明"

// An issued is a credential with its province and status handle.
type issued struct {
	from   *member
	text   string
	handle []byte
}

// A story runs the demo's chapters on a world and reports them.
type story struct {
	*world
	*report
	valid map[*member]issued // one valid credential per province
	keep  string             // Options.Keep
}

// issue issues a credential of m. Unset claims get defaults.
func (s *story) issue(m *member, c authority.Claims) (issued, error) {
	c.Type = cmp.Or(c.Type, m.typeCode)
	c.IssuedAt = cmp.Or(c.IssuedAt, now())
	c.ExpiresAt = cmp.Or(c.ExpiresAt, c.IssuedAt.Add(10*year))
	c.Fields = []credential.Claim{{Name: "证照名称", Value: m.kind}, {Name: "持证主体", Value: holder}}
	text, handle, err := m.authority.Issue(c)
	if err != nil {
		return issued{}, fmt.Errorf("issuing in %s: %w", m.Code, err)
	}

	return issued{from: m, text: text, handle: handle[:]}, nil
}

// judge verifies a credential in a province and reports the verdict.
func (s *story) judge(ctx context.Context, step phrase.Text, p issued, at *member, expected expect) error {
	return s.verify(ctx, step, p.from, verdict.Request{Credential: p.text}, at, expected)
}

// verify is like judge, but takes a complete request.
func (s *story) verify(
	ctx context.Context,
	step phrase.Text,
	from *member,
	q verdict.Request,
	at *member,
	expected expect,
) error {
	counter := at.counter(ctx)
	start := time.Now()
	v, err := counter.Verify(ctx, q)
	if err != nil {
		return fmt.Errorf("judging at %s: %w", at.Code, err)
	}

	line := Line{
		Step:           step,
		From:           string(from.Code),
		At:             string(at.Code),
		Expected:       expected.verdict,
		ExpectedReason: expected.reason,
		MS:             ms(time.Since(start)),
	}
	line.setVerdict(v)
	s.add(line)
	return nil
}

func (l *Line) setVerdict(v *verdict.Verdict) {
	l.Verdict = string(v.Result)
	l.Reason = ""
	if len(v.Reasons) > 0 {
		l.Reason = string(v.Reasons[0].Code)
	}
}

// judgedEverywhere shows that each province's credential is valid in the other provinces.
func (s *story) judgedEverywhere(ctx context.Context) error {
	s.heading("Every credential judged in every other province")
	for _, m := range s.members {
		p, err := s.issue(m, authority.Claims{})
		if err != nil {
			return err
		}

		s.valid[m] = p
		for _, at := range s.others(m) {
			err := s.judge(ctx, phrase.New("%s %s → %s", m.short, m.title, at.short), p, at, expect{"valid", ""})
			if err != nil {
				return err
			}
		}
	}

	return nil
}

// rejected shows three invalid credentials.
func (s *story) rejected(ctx context.Context) error {
	s.heading("Credentials that must not pass")
	shanghai := s.members[0]
	zhejiang := s.members[1]
	guangdong := s.members[2]
	wrongType, err := s.issue(guangdong, authority.Claims{Type: typeIdentity})
	if err != nil {
		return err
	}

	expiry := now() - 1
	expired, err := s.issue(zhejiang, authority.Claims{IssuedAt: now() - 60, ExpiresAt: expiry})
	if err != nil {
		return err
	}

	forged, err := s.issue(shanghai, authority.Claims{IssuedAt: now() - 60, ExpiresAt: expiry})
	if err != nil {
		return err
	}

	if forged.text, err = prolong(forged.text, expiry); err != nil {
		return err
	}

	for _, c := range []struct {
		step     phrase.Text
		p        issued
		at       *member
		expected expect
	}{
		{phrase.New("type not granted"), wrongType, shanghai, expect{"indeterminate", "enrolment-incomplete"}},
		{phrase.New("past its date"), expired, shanghai, expect{"invalid", "expired"}},
		{phrase.New("tampered with"), forged, guangdong, expect{"invalid", "signature-invalid"}},
	} {
		if err := s.judge(ctx, c.step, c.p, c.at, c.expected); err != nil {
			return err
		}
	}

	return nil
}

// prolong forges a later expiry into a code. Only the signature reveals the change.
func prolong(text string, expiry trust.Time) (string, error) {
	const prefix = qrcode.FormatHT1 + ":"
	signed, err := qrcode.Unpack(prefix, text)
	if err != nil {
		return "", fmt.Errorf("forging a code: %w", err)
	}

	// RFC 8949, 3.1
	inCBOR := func(t trust.Time) []byte { return binary.BigEndian.AppendUint32([]byte{0x1a}, uint32(t)) }
	return qrcode.Pack(prefix, bytes.Replace(signed, inCBOR(expiry), inCBOR(expiry.Add(year)), 1)), nil
}

// change pushes a status change and waits for the expected verdict in every other province. Delays
// are measured from the acknowledgement.
func (s *story) change(
	ctx context.Context,
	step phrase.Text,
	p issued,
	status statuslog.Status,
	expected expect,
) error {
	event := statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject(p.handle),
		Status:    status,
		Effective: now(),
	}
	return s.spread(ctx, step, p, expected, func() error { return s.push(ctx, p.from, event) })
}

// spread is change for any way to push.
func (s *story) spread(ctx context.Context, step phrase.Text, p issued, expected expect, push func() error) error {
	start := time.Now()
	if err := push(); err != nil {
		return err
	}

	acknowledged := time.Now()
	s.add(Line{Step: step, From: string(p.from.Code), At: string(p.from.Code), MS: ms(acknowledged.Sub(start))})

	var reporting sync.Mutex
	return localnet.Parallel(s.others(p.from), func(at *member) error {
		line, err := s.await(ctx, p, at, expected)
		line.MS = ms(time.Since(acknowledged))
		reporting.Lock()
		defer reporting.Unlock()

		if err == nil {
			s.delayed(line)
		}

		return err
	})
}

// await polls a province until it returns the expected verdict. A timeout results in a wrong line,
// not in an error.
func (s *story) await(ctx context.Context, p issued, at *member, expected expect) (Line, error) {
	return s.poll(ctx, p, at.counter(ctx), Line{Step: phrase.New("  → %s", at.short), At: string(at.Code)}, expected)
}

// poll is await for any node or mirror. It completes line.
func (s *story) poll(ctx context.Context, p issued, counter *client.Client, line Line, expected expect) (Line, error) {
	line.From = string(p.from.Code)
	line.Expected = expected.verdict
	line.ExpectedReason = expected.reason
	err := s.retry(ctx, "the verdict at "+line.At, spreadWithin, func(ctx context.Context) error {
		v, err := counter.Verify(ctx, verdict.Request{Credential: p.text})
		if err != nil {
			return err
		}

		line.setVerdict(v)
		if line.wrong() {
			return errors.New("unexpected verdict")
		}

		return nil
	})
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = nil
	}

	return line, err
}

// push sends one event and retries while the province has no leader.
func (s *story) push(ctx context.Context, m *member, event statuslog.Event) error {
	return s.retry(
		ctx,
		"the cluster of "+string(m.Code)+" to accept a status batch",
		spreadWithin,
		func(ctx context.Context) error {
			err := m.send(ctx, event)
			if _, refused := trust.AsRefusal(err); refused {
				return localnet.Permanent(err)
			}

			return err
		},
	)
}

func (s *story) revoked(ctx context.Context) error {
	s.heading("Revocation and its propagation")
	for _, m := range s.members {
		if err := s.revokeNew(ctx, m); err != nil {
			return err
		}
	}

	return nil
}

func (s *story) revokeNew(ctx context.Context, m *member) error {
	p, err := s.issue(m, authority.Claims{})
	if err != nil {
		return err
	}

	if m == s.members[1] {
		photo, err := photograph(p.text)
		if err != nil {
			return err
		}

		if err := s.keepDocument("revoked.jpg", photo); err != nil {
			return err
		}
	}

	return s.change(
		ctx,
		phrase.New("%s revokes", m.short),
		p,
		statuslog.StatusRevoked,
		expect{"invalid", "credential-revoked"},
	)
}

func (s *story) suspendedAndReinstated(ctx context.Context) error {
	s.heading("Suspended and reinstated")
	p := s.valid[s.members[1]]
	err := s.change(ctx, phrase.New("%s suspends", p.from.short), p, statuslog.StatusSuspended, expect{
		"invalid",
		"credential-suspended",
	})
	if err != nil {
		return err
	}

	return s.change(ctx, phrase.New("%s reinstates", p.from.short), p, statuslog.StatusValid, expect{"valid", ""})
}

// leaderKilled kills a leader. Verification continues during the election, and a revocation
// propagates afterwards.
func (s *story) leaderKilled(ctx context.Context) error {
	s.heading("A leader is killed")
	m := s.members[1]
	other := s.members[0]
	leader, err := m.cluster.WaitForLeader(ctx)
	if err != nil {
		return err
	}

	if err := leader.Kill(); err != nil {
		return err
	}

	killed := time.Now()
	s.add(Line{Step: phrase.New("kill -9 %s", leader.Name), At: string(m.Code)})
	err = s.judge(ctx, phrase.New("%s still verifies", m.short), s.valid[other], m, expect{"valid", ""})
	if err != nil {
		return err
	}

	electing, cancel := context.WithTimeout(ctx, spreadWithin)
	defer cancel()

	if _, err := m.cluster.WaitForLeader(electing); err != nil {
		return err
	}

	s.add(Line{Step: phrase.New("%s has a new leader", m.short), At: string(m.Code), MS: ms(time.Since(killed))})
	return s.revokeNew(ctx, m)
}

// others returns all members except m.
func (s *story) others(m *member) []*member {
	return slices.DeleteFunc(slices.Clone(s.members), func(other *member) bool { return other == m })
}

// issuerWithdrawn withdraws an issuer. Its earlier credentials stay valid, and later ones are invalid.
func (s *story) issuerWithdrawn(ctx context.Context) error {
	s.heading("An issuer is withdrawn")
	m := s.members[2]
	at := s.members[0]

	// Signed times are whole seconds. Wait for the next one, so that the withdrawal is later than
	// the earlier credential.
	if err := delay.Sleep(ctx, time.Until((now() + 1).Std())); err != nil {
		return err
	}

	since := now()
	start := time.Now()
	change := province.AnchorStatusChange{Status: list.Withdrawn, EffectiveAt: since, Reason: "demo"}
	if _, err := m.TrustList.ChangeAnchorStatus(m.authority.ID, change, since); err != nil {
		return err
	}

	if err := s.publishList(ctx, m); err != nil {
		return err
	}

	published := time.Now()
	s.add(Line{
		Step: phrase.New("%s withdraws %s", m.short, m.authority.ID),
		At:   string(m.Code),
		MS:   ms(published.Sub(start)),
	})
	later, err := s.issue(m, authority.Claims{})
	if err != nil {
		return err
	}

	line, err := s.await(ctx, later, at, expect{"invalid", "signer-revoked"})
	if err != nil {
		return err
	}

	line.Step = phrase.New("  issued after → %s", at.short)
	line.MS = ms(time.Since(published))
	s.delayed(line)
	return s.judge(
		ctx,
		phrase.New("  issued before → %s", at.short),
		s.valid[m],
		at,
		expect{"valid", "signer-ended-later"},
	)
}
