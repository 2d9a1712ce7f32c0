package remote

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Session makes the requests of one authority. Except for SetTokens, its methods must not run concurrently.
type Session struct {
	node   *Node
	tokens atomic.Pointer[[]string]
	token  string // the one of tokens that is in use
}

// NewSession returns a session, which needs SetTokens before its first request.
func (n *Node) NewSession() *Session { return &Session{node: n} }

// SetTokens sets the authority's tokens, of which there must be at least one.
func (s *Session) SetTokens(tokens []string) { s.tokens.Store(&tokens) }

// TryTokens calls request with one token after the other, until the node does not refuse it. It starts with the
// token that is in use, and leaves the last one in use. It returns the error of the last call.
func (s *Session) TryTokens(request func() error) (err error) {
	tokens := *s.tokens.Load()
	first := max(slices.Index(tokens, s.token), 0) // no token may be in use yet, or SetTokens may have removed it
	for i := range tokens {
		s.token = tokens[(first+i)%len(tokens)]
		err = request()
		if !IsTokenRefused(err) {
			break
		}
	}

	return err
}

// PreferNextToken makes TryTokens start with a different token, if there is one.
func (s *Session) PreferNextToken() {
	tokens := *s.tokens.Load()
	s.token = tokens[(slices.Index(tokens, s.token)+1)%len(tokens)]
}

// Profile returns what the node says about the authority now.
func (s *Session) Profile(ctx context.Context) (api.AuthorityProfile, error) {
	return s.node.Profile(ctx, s.token)
}

// LoadAuthority fetches the authority's details under the trust list in force. Its reader of files calls
// onUnlistedSigner with the certificates of an intact file whose signer is not enrolled.
func (s *Session) LoadAuthority(ctx context.Context, onUnlistedSigner func([]*certs.Certificate)) (*Authority, error) {
	profile, err := s.Profile(ctx)
	if err != nil {
		return nil, err
	}

	province, err := s.node.loadProvince(ctx, s.token, &profile)
	if err != nil {
		return nil, err
	}

	files := signedranges.NewReader(profile.Anchors, profile.Authority).OnUnlistedSigner(onUnlistedSigner)
	return &Authority{AuthorityProfile: profile, Shared: province, Files: files}, nil
}

// ReadLog returns the page of the authority's batches that follows cursor.
func (s *Session) ReadLog(ctx context.Context, cursor string) (*api.AuthorityBatchPage, error) {
	page, err := callWithRetry(ctx, s.node, func() (api.AuthorityBatchPage, error) {
		return s.node.Client.AuthorityBatches(ctx, s.token, cursor)
	})
	if err != nil {
		return nil, fmt.Errorf("reading the authority's batches: %w", err)
	}

	return &page, nil
}

// A Batch is the events that an authority sends under one number.
type Batch struct {
	Number uint64
	Events []statuslog.Event
	// Request returns the batch in the form that the operator signs. It is not called if there is a Signer.
	Request func() api.Events
	// GivesUpIfBusy is set if the batch is not retried when the node has no room for it.
	GivesUpIfBusy bool
}

// Append sends a batch. It returns ErrLogChanged if the number is not the next. It may return ErrApprovalRequired
// in that case too, because the cluster checks the number last.
func (s *Session) Append(ctx context.Context, b *Batch) error {
	send := func() (emptyReceipt api.Receipt, _ error) {
		if s.node.Signer != nil {
			return emptyReceipt, s.node.Signer.Append(ctx, b.Number, b.Events)
		}

		return s.node.Client.PushNumberedEvents(ctx, s.token, b.Request())
	}

	var err error
	if b.GivesUpIfBusy {
		_, err = send()
		err = markIfNodeFailed(err)
	} else {
		_, err = callWithRetry(ctx, s.node, send)
	}

	switch {
	case hasProblemCode(err, trust.WrongNumber):
		return ErrLogChanged
	case hasProblemCode(err, state.ApprovalRequired):
		return ErrApprovalRequired
	case err != nil:
		return fmt.Errorf("sending batch %d: %w", b.Number, err)
	}

	return nil
}

// Heartbeat sends a heartbeat, and returns the updated profile. It returns ErrLogChanged if the log may have
// lost changes, or another connector has taken over the source.
func (s *Session) Heartbeat(ctx context.Context, heartbeat api.IssuerHeartbeat) (api.AuthorityProfile, error) {
	profile, err := callWithRetry(ctx, s.node, func() (api.AuthorityProfile, error) {
		return s.node.PushHeartbeat(ctx, s.token, heartbeat)
	})

	switch {
	case hasProblemCode(err, "conflict"):
		return profile, ErrLogChanged
	case err != nil:
		return profile, fmt.Errorf("sending an issuer heartbeat: %w", err)
	}

	return profile, nil
}

// PrepareSummary returns a function that sends a summary with the token that is in use now. Any goroutine may call it.
func (s *Session) PrepareSummary(summary api.SourceSummary) (push func(context.Context) error) {
	token := s.token
	return func(ctx context.Context) error {
		_, err := callWithRetry(ctx, s.node, func() (struct{}, error) {
			return struct{}{}, s.node.Client.PushSummary(ctx, token, summary)
		})

		return err
	}
}
