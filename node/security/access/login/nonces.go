package login

import (
	"crypto/rand"
	"encoding/base64"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Limits on the number of remembered nonces. One certificate can sustain 540 requests per second.
const (
	maxNonces               = 1 << 18
	maxNoncesPerCertificate = maxNonces / 4
)

// ErrStaleChallenge is the refusal with the code CodeStaleChallenge.
var ErrStaleChallenge = trust.Refuse(api.CodeStaleChallenge,
	"the challenge is no longer valid; fetch a new challenge and sign again")

// A Nonce identifies one signed request.
type Nonce struct {
	Certificate       trust.Digest
	Created           int64 // Unix seconds
	Challenge, Random string
}

// NodeID returns the id of the node that issued the challenge. Only that node can spend the nonce.
func (n Nonce) NodeID() string {
	encoded, _, _ := strings.Cut(n.Challenge, ".")
	id, _ := base64.RawURLEncoding.DecodeString(encoded) // no node accepts a malformed challenge
	return string(id)
}

// NonceStore remembers the nonces that were spent under one random challenge. A restart discards
// both the nonces and the challenge. It is safe for concurrent use.
type NonceStore struct {
	challenge string

	mu                  sync.Mutex
	spentByTime         map[int64]map[[16]byte]trust.Digest // maps Created and the nonce's digest to the certificate
	countsByCertificate map[trust.Digest]int
	spentCount          int
	prunedUntil         int64 // the latest Created that was dropped; it stays refused if the clock steps back
}

// NewNonceStore returns an empty set with a new challenge for a node.
func NewNonceStore(nodeID string) *NonceStore {
	return &NonceStore{
		challenge:           base64.RawURLEncoding.EncodeToString([]byte(nodeID)) + "." + rand.Text(),
		spentByTime:         map[int64]map[[16]byte]trust.Digest{},
		countsByCertificate: map[trust.Digest]int{},
	}
}

// Challenge returns the text with which nonces must start. It is not a secret.
func (s *NonceStore) Challenge() string { return s.challenge }

// Spend marks a nonce as used, and succeeds only once per nonce. The possible refusals are
// CodeStaleChallenge, CodeWrongTime, Replayed and CodeLoginLimited.
func (s *NonceStore) Spend(n Nonce, now time.Time) error {
	if n.Challenge != s.challenge {
		return ErrStaleChallenge
	}

	digest := sm3.Sum(n.Certificate[:], []byte(n.Random))
	key := [16]byte(digest[:])
	s.mu.Lock()
	defer s.mu.Unlock()

	s.prune(now.Unix() - api.SignatureWindowSeconds)
	switch _, isReplay := s.spentByTime[n.Created][key]; {
	case !n.isWithinWindow(now) || n.Created <= s.prunedUntil:
		return wrongTimeError(now)
	case isReplay:
		return trust.Refuse(api.CodeReplayed, "this signed request has been used before")
	case s.spentCount >= maxNonces || s.countsByCertificate[n.Certificate] >= maxNoncesPerCertificate:
		return trust.Refuse(api.CodeLoginLimited, "too many signed requests")
	case s.spentByTime[n.Created] == nil:
		s.spentByTime[n.Created] = map[[16]byte]trust.Digest{}
	}

	s.spentByTime[n.Created][key] = n.Certificate
	s.countsByCertificate[n.Certificate]++
	s.spentCount++
	return nil
}

// prune drops the nonces that were created before cutoff. The caller holds mu.
func (s *NonceStore) prune(cutoff int64) {
	for createdAt, nonces := range s.spentByTime {
		if createdAt >= cutoff {
			continue
		}

		for _, certificate := range nonces {
			s.countsByCertificate[certificate]--
			if s.countsByCertificate[certificate] == 0 {
				delete(s.countsByCertificate, certificate)
			}
		}

		s.spentCount -= len(nonces)
		s.prunedUntil = max(s.prunedUntil, createdAt)
		delete(s.spentByTime, createdAt)
	}
}

func (n Nonce) isWithinWindow(now time.Time) bool {
	return now.Unix()-api.SignatureWindowSeconds <= n.Created && n.Created <= now.Unix()+api.SignatureWindowSeconds
}

func wrongTimeError(now time.Time) error {
	return trust.Refuse(api.CodeWrongTime, "the signature's time must be within %d seconds of %s; check the clocks",
		api.SignatureWindowSeconds, trust.TimeOf(now))
}
