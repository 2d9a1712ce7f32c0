// Package session keeps people signed in to the web console after they have authenticated once.
//
// Nodes do not store sessions. The browser holds a ticket, which is encrypted and authenticated
// with SM4-GCM under a key that all nodes of the cluster share, so every node can check it, even
// without a Raft leader. A ticket contains neither an access token nor a role. The role is looked
// up at each use, so removing a token also ends its sessions. The only stored state is each user's
// latest sign-out, which invalidates that user's earlier tickets.
//
// Putting tickets into cookies is left to the HTTP server.
package session

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// The limits of a session.
const (
	IdleTimeout = 15 * time.Minute // since the session was started or renewed
	MaxLifetime = 8 * time.Hour    // since the session was started; one shift
)

// TicketPrefix starts every ticket. No access token starts with it.
const TicketPrefix = "hs_"

// ErrSessionEnded is returned for a ticket that is forged, expired or signed out, or whose user has
// lost access.
var ErrSessionEnded = errors.New("the session has ended")

// ErrPersonRequired is returned when a program attempts something that only a person may do.
var ErrPersonRequired = errors.New("only a person may do this")

// Config holds the dependencies of a Manager.
type Config struct {
	TicketKey    CookieKey // the same on all nodes of the cluster
	Tokens       *access.Tokens
	RoleBindings []access.RoleBinding // roles for the groups of the identity provider
	SignOutFile  string               // if empty, sign-outs last only until the process exits
	// BroadcastSignOuts passes Manager.SignOuts to Manager.RecordSignOuts on the other nodes. It
	// may be nil.
	BroadcastSignOuts func(context.Context)
	Clock             func() time.Time
}

// An Identity is a person whom the identity provider has authenticated.
type Identity struct {
	Name        string // unique and stable
	DisplayName string // may be empty
	Groups      []string
}

// A Session is a valid ticket together with the user that it represents.
type Session struct {
	Ticket      string // secret
	Principal   access.Principal
	DisplayName string
	UserID      string // opaque; equal for sessions with the same name, role and authority
	ExpiresIn   time.Duration
	claims      ticketClaims
}

// ticketClaims is the content of a ticket. It has either Digest, or Name and Group.
type ticketClaims struct {
	Digest           string // of the access token or certificate
	Request          bool   `json:",omitempty"` // from IssueRequestTicket
	Name, Group      string
	DisplayName      string
	Started, Expires time.Time
}

// A Manager starts, checks and ends sessions. It is safe for concurrent use.
type Manager struct {
	cfg Config

	mu       sync.Mutex
	signOuts SignOuts

	saveMu        sync.Mutex // serialises writes to Config.SignOutFile; VerifyTicket never waits for it
	savedSignOuts SignOuts   // what this process last wrote to that file
}

// New returns a manager that knows of no sign-outs until LoadSignOuts or RecordSignOuts is called.
func New(cfg Config) *Manager { return &Manager{cfg: cfg, signOuts: SignOuts{}} }

// StartWithToken starts a session for the holder of an access token or a request ticket. It returns
// the same errors as AuthenticateAPIClient, or ErrPersonRequired.
func (m *Manager) StartWithToken(token string) (Session, error) {
	p, err := m.AuthenticateAPIClient(token)
	if err != nil {
		return Session{}, err
	}

	if p.Machine {
		return Session{}, ErrPersonRequired
	}

	return m.issueTicket(ticketClaims{Digest: p.Digest, Started: m.cfg.Clock()})
}

// IssueRequestTicket returns a ticket that stands for a certificate inside the cluster, for example
// when a write goes to the leader. The caller must have checked the client's key, and must not
// reveal the ticket. It returns the same errors as access.Tokens.ByCertificate.
func (m *Manager) IssueRequestTicket(certDigest trust.Digest) (string, error) {
	p, err := m.cfg.Tokens.ByCertificate(certDigest)
	if err != nil {
		return "", err
	}

	s, err := m.issueTicket(ticketClaims{Digest: p.Digest, Request: true, Started: m.cfg.Clock()})
	return s.Ticket, err
}

// AuthenticateAPIClient is like access.Tokens.Principal, and also accepts a request ticket. It
// refuses a browser's session ticket.
func (m *Manager) AuthenticateAPIClient(secret string) (access.Principal, error) {
	if s, err := m.VerifyTicket(secret); err == nil && s.claims.Request {
		return s.Principal, nil
	}

	return m.cfg.Tokens.Principal(secret)
}

// StartWithIdentity starts a session with the role binding that access.ChooseRoleBinding picks, or
// returns access.ErrNoRole.
func (m *Manager) StartWithIdentity(id Identity, preferredRole string) (Session, error) {
	binding, err := access.ChooseRoleBinding(m.cfg.RoleBindings, id.Groups, preferredRole)
	if err != nil {
		return Session{}, err
	}

	return m.issueTicket(
		ticketClaims{Name: id.Name, DisplayName: id.DisplayName, Group: binding.Group, Started: m.cfg.Clock()},
	)
}

// Renew returns s with a new ticket that lasts for IdleTimeout, within MaxLifetime. It returns
// ErrSessionEnded if s has ended meanwhile.
func (m *Manager) Renew(s Session) (Session, error) {
	if _, err := m.VerifyTicket(s.Ticket); err != nil {
		return Session{}, err
	}

	return m.issueTicket(s.claims)
}

func (m *Manager) issueTicket(c ticketClaims) (Session, error) {
	now := m.cfg.Clock()
	c.Expires = now.Add(min(IdleTimeout, MaxLifetime-now.Sub(c.Started)))
	ciphertext, err := m.cfg.TicketKey.Encrypt(c)
	if err != nil {
		return Session{}, err
	}

	return m.VerifyTicket(TicketPrefix + ciphertext)
}

// VerifyTicket returns the session of a ticket, or ErrSessionEnded.
func (m *Manager) VerifyTicket(ticket string) (Session, error) {
	var c ticketClaims
	if encrypted, ok := strings.CutPrefix(ticket, TicketPrefix); !ok || !m.cfg.TicketKey.Decrypt(encrypted, &c) {
		return Session{}, ErrSessionEnded
	}

	principal, err := m.principalOf(c)
	expiresIn := c.Expires.Sub(m.cfg.Clock())
	// The upper bound rejects tickets from a node whose clock was far ahead.
	if err != nil || expiresIn <= 0 || expiresIn > 2*IdleTimeout {
		return Session{}, ErrSessionEnded
	}

	userKey := cmp.Or(principal.Role, access.RoleAuthority) + "\n" + principal.Authority + "\n" + principal.Name
	userID := sm3.Sum([]byte(userKey)).String()
	m.mu.Lock()
	defer m.mu.Unlock()

	if !c.Request && c.Started.UnixNano() <= m.signOuts[userID] {
		return Session{}, ErrSessionEnded
	}

	return Session{
		Ticket:      ticket,
		Principal:   principal,
		DisplayName: cmp.Or(c.DisplayName, principal.Name),
		UserID:      userID,
		ExpiresIn:   expiresIn,
		claims:      c,
	}, nil
}

func (m *Manager) principalOf(c ticketClaims) (access.Principal, error) {
	if c.Digest != "" {
		return m.cfg.Tokens.ByDigest(c.Digest)
	}

	binding, err := access.ChooseRoleBinding(m.cfg.RoleBindings, []string{c.Group}, "")
	return access.Principal{Name: c.Name, Role: binding.Role, Authority: binding.Authority}, err
}

// ByDigest calls access.Tokens.ByDigest.
func (m *Manager) ByDigest(digest string) (access.Principal, error) {
	return m.cfg.Tokens.ByDigest(digest)
}

// Principal implements access.Authenticator for both tickets and access tokens. It fails with
// ErrSessionEnded or access.ErrUnknownToken.
func (m *Manager) Principal(secret string) (access.Principal, error) {
	if !strings.HasPrefix(secret, TicketPrefix) {
		return m.cfg.Tokens.Principal(secret)
	}

	s, err := m.VerifyTicket(secret)
	return s.Principal, err
}
