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
	// propagationTimeout bounds the wait for a change to reach the other provinces.
	propagationTimeout = 20 * time.Second
)

// holderName is the fictitious holder of all credentials. 𠅤 lies outside the Basic Multilingual
// Plane, and few fonts have it.
const holderName = "王𠅤明"

// An issuedCredential is a credential with its province and status handle.
type issuedCredential struct {
	homeProvince *member
	text         string
	handle       []byte
}

// A story runs the demo's chapters on a demoFederation and reports them.
type story struct {
	*demoFederation
	*stepReporter
	validCredentials map[*member]issuedCredential // one per province
	saveDir          string                       // Options.SaveDir
}

// issueCredential issues a credential of m. Unset claims get defaults.
func (s *story) issueCredential(m *member, claims authority.Claims) (issuedCredential, error) {
	claims.Type = cmp.Or(claims.Type, m.typeCode)
	claims.IssuedAt = cmp.Or(claims.IssuedAt, now())
	claims.ExpiresAt = cmp.Or(claims.ExpiresAt, claims.IssuedAt.Add(10*year))
	claims.Fields = []credential.Claim{{Name: "证照名称", Value: m.typeName}, {Name: "持证主体", Value: holderName}}
	text, handle, err := m.mainIssuer.Issue(claims)
	if err != nil {
		return issuedCredential{}, fmt.Errorf("issuing in %s: %w", m.Code, err)
	}

	return issuedCredential{homeProvince: m, text: text, handle: handle[:]}, nil
}

// judgeAndReport verifies a credential in a province and reports the verdict.
func (s *story) judgeAndReport(
	ctx context.Context,
	step phrase.Text,
	cred issuedCredential,
	verifier *member,
	expected outcome,
) error {
	return s.judgeRequestAndReport(
		ctx,
		step,
		cred.homeProvince,
		verdict.Request{Credential: cred.text},
		verifier,
		expected,
	)
}

// judgeRequestAndReport is like judgeAndReport, but takes a complete request.
func (s *story) judgeRequestAndReport(
	ctx context.Context,
	step phrase.Text,
	home *member,
	request verdict.Request,
	verifier *member,
	expected outcome,
) error {
	nodeClient := verifier.counterClient(ctx)
	start := time.Now()
	v, err := nodeClient.Verify(ctx, request)
	if err != nil {
		return fmt.Errorf("verifying at %s: %w", verifier.Code, err)
	}

	line := StepLine{
		Step:           step,
		From:           string(home.Code),
		At:             string(verifier.Code),
		Expected:       expected.verdict,
		ExpectedReason: expected.reason,
		MS:             milliseconds(time.Since(start)),
	}
	line.setVerdict(v)
	s.addLine(line)
	return nil
}

func (l *StepLine) setVerdict(v *verdict.Verdict) {
	l.Verdict = string(v.Result)
	l.Reason = ""
	if len(v.Reasons) > 0 {
		l.Reason = string(v.Reasons[0].Code)
	}
}

// playCrossProvince shows that each province's credential is valid in the other provinces.
func (s *story) playCrossProvince(ctx context.Context) error {
	s.printHeading("Every credential is verified in every other province")
	for _, m := range s.members {
		cred, err := s.issueCredential(m, authority.Claims{})
		if err != nil {
			return err
		}

		if err := s.listCode(ctx, cred); err != nil {
			return err
		}

		s.validCredentials[m] = cred
		for _, verifier := range s.otherMembers(m) {
			err := s.judgeAndReport(
				ctx,
				phrase.New("%s %s → %s", m.displayName, m.credentialLabel, verifier.displayName),
				cred,
				verifier,
				outcome{"valid", ""},
			)
			if err != nil {
				return err
			}
		}
	}

	return nil
}

// playRejections shows three credentials that must not pass.
func (s *story) playRejections(ctx context.Context) error {
	s.printHeading("Credentials that must not pass")
	shanghai := s.members[0]
	zhejiang := s.members[1]
	guangdong := s.members[2]
	wrongTypeCred, err := s.issueCredential(guangdong, authority.Claims{Type: typeIdentity})
	if err != nil {
		return err
	}

	expiry := now() - 1
	expiredCred, err := s.issueCredential(zhejiang, authority.Claims{IssuedAt: now() - 60, ExpiresAt: expiry})
	if err != nil {
		return err
	}

	forgedCred, err := s.issueCredential(shanghai, authority.Claims{IssuedAt: now() - 60, ExpiresAt: expiry})
	if err != nil {
		return err
	}

	if forgedCred.text, err = forgeExpiry(forgedCred.text, expiry); err != nil {
		return err
	}

	for _, c := range []struct {
		step     phrase.Text
		cred     issuedCredential
		verifier *member
		expected outcome
	}{
		{phrase.New("type not granted"), wrongTypeCred, shanghai, outcome{"indeterminate", "enrolment-incomplete"}},
		{phrase.New("past its expiry date"), expiredCred, shanghai, outcome{"invalid", "expired"}},
		{phrase.New("tampered with"), forgedCred, guangdong, outcome{"invalid", "signature-invalid"}},
	} {
		if err := s.judgeAndReport(ctx, c.step, c.cred, c.verifier, c.expected); err != nil {
			return err
		}
	}

	return nil
}

// forgeExpiry extends the expiry date in a code. Only the signature reveals the change.
func forgeExpiry(text string, expiry trust.Time) (string, error) {
	const prefix = qrcode.FormatHT1 + ":"
	message, err := qrcode.DecodeBytes(prefix, text)
	if err != nil {
		return "", fmt.Errorf("forging a code: %w", err)
	}

	// RFC 8949, 3.1
	encodeCBOR := func(t trust.Time) []byte { return binary.BigEndian.AppendUint32([]byte{0x1a}, uint32(t)) }
	return qrcode.EncodeBytes(prefix, bytes.Replace(message, encodeCBOR(expiry), encodeCBOR(expiry.Add(year)), 1)), nil
}

// changeStatusAndAwaitVerdicts pushes a status change and waits for the expected verdict in every
// other province. Delays are measured from the acknowledgement.
func (s *story) changeStatusAndAwaitVerdicts(
	ctx context.Context,
	step phrase.Text,
	cred issuedCredential,
	status statuslog.Status,
	expected outcome,
) error {
	event := statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject(cred.handle),
		Status:    status,
		Effective: now(),
	}
	return s.pushAndAwaitVerdicts(
		ctx,
		step,
		cred,
		expected,
		func() error { return s.pushEventWithRetry(ctx, cred.homeProvince, event) },
	)
}

// pushAndAwaitVerdicts is like changeStatusAndAwaitVerdicts, but the caller supplies the function
// that pushes the change.
func (s *story) pushAndAwaitVerdicts(
	ctx context.Context,
	step phrase.Text,
	cred issuedCredential,
	expected outcome,
	push func() error,
) error {
	start := time.Now()
	if err := push(); err != nil {
		return err
	}

	acknowledgedAt := time.Now()
	s.addLine(
		StepLine{
			Step: step,
			From: string(cred.homeProvince.Code),
			At:   string(cred.homeProvince.Code),
			MS:   milliseconds(acknowledgedAt.Sub(start)),
		},
	)

	var reportMu sync.Mutex
	return localnet.Parallel(s.otherMembers(cred.homeProvince), func(verifier *member) error {
		line, err := s.awaitVerdict(ctx, cred, verifier, expected)
		line.MS = milliseconds(time.Since(acknowledgedAt))
		reportMu.Lock()
		defer reportMu.Unlock()

		if err == nil {
			s.addPropagationLine(line)
		}

		return err
	})
}

// awaitVerdict polls a province until it returns the expected verdict. A timeout results in a
// failed line, not in an error.
func (s *story) awaitVerdict(
	ctx context.Context,
	cred issuedCredential,
	verifier *member,
	expected outcome,
) (StepLine, error) {
	return s.pollVerdict(
		ctx,
		cred,
		verifier.counterClient(ctx),
		StepLine{Step: phrase.New("  → %s", verifier.displayName), At: string(verifier.Code)},
		expected,
	)
}

// pollVerdict is like awaitVerdict, but works with any node or mirror. It fills in the remaining
// fields of line.
func (s *story) pollVerdict(
	ctx context.Context,
	cred issuedCredential,
	nodeClient *client.Client,
	line StepLine,
	expected outcome,
) (StepLine, error) {
	line.From = string(cred.homeProvince.Code)
	line.Expected = expected.verdict
	line.ExpectedReason = expected.reason
	err := s.retry(ctx, "the verdict at "+line.At, propagationTimeout, func(ctx context.Context) error {
		v, err := nodeClient.Verify(ctx, verdict.Request{Credential: cred.text})
		if err != nil {
			return err
		}

		line.setVerdict(v)
		if line.isUnexpected() {
			return errors.New("unexpected verdict")
		}

		return nil
	})
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = nil
	}

	return line, err
}

// pushEventWithRetry sends one event and retries while the province has no leader.
func (s *story) pushEventWithRetry(ctx context.Context, m *member, event statuslog.Event) error {
	return s.retry(
		ctx,
		"the cluster of "+string(m.Code)+" to accept a status batch",
		propagationTimeout,
		func(ctx context.Context) error {
			err := m.pushEvent(ctx, event)
			if _, refused := trust.AsRefusal(err); refused {
				return localnet.Permanent(err)
			}

			return err
		},
	)
}

func (s *story) playRevocation(ctx context.Context) error {
	s.printHeading("Revocation and its propagation")
	for _, m := range s.members {
		if err := s.issueAndRevoke(ctx, m); err != nil {
			return err
		}
	}

	return nil
}

func (s *story) issueAndRevoke(ctx context.Context, m *member) error {
	cred, err := s.issueCredential(m, authority.Claims{})
	if err != nil {
		return err
	}

	if m == s.members[1] {
		photo, err := renderPhoto(cred.text)
		if err != nil {
			return err
		}

		if err := s.saveDocument("revoked.jpg", photo); err != nil {
			return err
		}
	}

	return s.changeStatusAndAwaitVerdicts(
		ctx,
		phrase.New("%s revokes", m.displayName),
		cred,
		statuslog.StatusRevoked,
		outcome{"invalid", "credential-revoked"},
	)
}

func (s *story) playSuspension(ctx context.Context) error {
	s.printHeading("Suspended and reinstated")
	cred := s.validCredentials[s.members[1]]
	err := s.changeStatusAndAwaitVerdicts(
		ctx,
		phrase.New("%s suspends", cred.homeProvince.displayName),
		cred,
		statuslog.StatusSuspended,
		outcome{
			"invalid",
			"credential-suspended",
		},
	)
	if err != nil {
		return err
	}

	return s.changeStatusAndAwaitVerdicts(
		ctx,
		phrase.New("%s reinstates", cred.homeProvince.displayName),
		cred,
		statuslog.StatusValid,
		outcome{"valid", ""},
	)
}

// playLeaderFailure kills a leader. Verification continues during the election, and a revocation
// propagates afterwards.
func (s *story) playLeaderFailure(ctx context.Context) error {
	s.printHeading("A leader is killed")
	m := s.members[1]
	home := s.members[0]
	leader, err := m.cluster.WaitForLeader(ctx)
	if err != nil {
		return err
	}

	if err := leader.Kill(); err != nil {
		return err
	}

	killedAt := time.Now()
	s.addLine(StepLine{Step: phrase.New("kill -9 %s", leader.Name), At: string(m.Code)})
	err = s.judgeAndReport(
		ctx,
		phrase.New("%s still verifies", m.displayName),
		s.validCredentials[home],
		m,
		outcome{"valid", ""},
	)
	if err != nil {
		return err
	}

	electionCtx, cancel := context.WithTimeout(ctx, propagationTimeout)
	defer cancel()

	if _, err := m.cluster.WaitForLeader(electionCtx); err != nil {
		return err
	}

	s.addLine(
		StepLine{
			Step: phrase.New("%s has a new leader", m.displayName),
			At:   string(m.Code),
			MS:   milliseconds(time.Since(killedAt)),
		},
	)
	return s.issueAndRevoke(ctx, m)
}

// otherMembers returns all members except m.
func (s *story) otherMembers(m *member) []*member {
	return slices.DeleteFunc(slices.Clone(s.members), func(other *member) bool { return other == m })
}

// playIssuerWithdrawal withdraws an issuer. Its earlier credentials stay valid, and later ones are
// invalid.
func (s *story) playIssuerWithdrawal(ctx context.Context) error {
	s.printHeading("An issuer is withdrawn")
	home := s.members[2]
	verifier := s.members[0]

	// Signed times are whole seconds. Wait for the next second, so that the withdrawal is later
	// than the earlier credential.
	if err := delay.Sleep(ctx, time.Until((now() + 1).Std())); err != nil {
		return err
	}

	withdrawnAt := now()
	start := time.Now()
	change := province.AnchorStatusChange{Status: list.Withdrawn, EffectiveAt: withdrawnAt, Reason: "演练"}
	if _, err := home.TrustList.ChangeAnchorStatus(home.mainIssuer.ID, change, withdrawnAt); err != nil {
		return err
	}

	if err := s.publishList(ctx, home); err != nil {
		return err
	}

	publishedAt := time.Now()
	s.addLine(StepLine{
		Step: phrase.New("%s withdraws %s", home.displayName, home.mainIssuer.ID),
		At:   string(home.Code),
		MS:   milliseconds(publishedAt.Sub(start)),
	})
	laterCred, err := s.issueCredential(home, authority.Claims{})
	if err != nil {
		return err
	}

	line, err := s.awaitVerdict(ctx, laterCred, verifier, outcome{"invalid", "signer-revoked"})
	if err != nil {
		return err
	}

	line.Step = phrase.New("  issued after → %s", verifier.displayName)
	line.MS = milliseconds(time.Since(publishedAt))
	s.addPropagationLine(line)
	return s.judgeAndReport(
		ctx,
		phrase.New("  issued before → %s", verifier.displayName),
		s.validCredentials[home],
		verifier,
		outcome{"valid", "signer-ended-later"},
	)
}
