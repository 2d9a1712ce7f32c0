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

// The limits of remembered nonces. One certificate can sustain 540 requests per second.
const (
	maxNonces         = 1 << 18
	maxPerCertificate = maxNonces / 4
)

// ErrStale is the refusal with the code StaleChallenge.
var ErrStale = trust.Refuse(api.StaleChallenge, "fetch a new challenge and sign again")

// A Nonce identifies one signed request.
type Nonce struct {
	Certificate       trust.Digest
	Created           int64 // Unix seconds
	Challenge, Random string
}

// Node returns the id of the node that issued the challenge. Only that node can spend the nonce.
func (n Nonce) Node() string {
	encoded, _, _ := strings.Cut(n.Challenge, ".")
	id, _ := base64.RawURLEncoding.DecodeString(encoded) // no node accepts a malformed challenge
	return string(id)
}

// Nonces remembers the nonces that were spent under one random challenge. A restart loses both
// together. It is safe for concurrent use.
type Nonces struct {
	challenge string

	mu        sync.Mutex
	spent     map[int64]map[[16]byte]trust.Digest // the certificate, by Created and the nonce's digest
	counts    map[trust.Digest]int                // by certificate
	total     int
	forgotten int64 // the latest Created that was dropped; it stays refused if the clock steps back
}

// NewNonces returns an empty set with a new challenge for a node.
func NewNonces(node string) *Nonces {
	return &Nonces{
		challenge: base64.RawURLEncoding.EncodeToString([]byte(node)) + "." + rand.Text(),
		spent:     map[int64]map[[16]byte]trust.Digest{},
		counts:    map[trust.Digest]int{},
	}
}

// Challenge returns the text with which nonces must start. It is not a secret.
func (s *Nonces) Challenge() string { return s.challenge }

// Spend succeeds once for each nonce. Refusals: StaleChallenge, WrongTime, Replayed, Limited.
func (s *Nonces) Spend(n Nonce, now time.Time) error {
	if n.Challenge != s.challenge {
		return ErrStale
	}

	digest := sm3.Sum(n.Certificate[:], []byte(n.Random))
	key := [16]byte(digest[:])
	s.mu.Lock()
	defer s.mu.Unlock()

	s.forget(now.Unix() - api.SignatureWindowSeconds)
	switch _, seen := s.spent[n.Created][key]; {
	case !n.timely(now) || n.Created <= s.forgotten:
		return wrongTime(now)
	case seen:
		return trust.Refuse(api.Replayed, "this signed request has been used before")
	case s.total >= maxNonces || s.counts[n.Certificate] >= maxPerCertificate:
		return trust.Refuse(api.LoginLimited, "too many signed requests")
	case s.spent[n.Created] == nil:
		s.spent[n.Created] = map[[16]byte]trust.Digest{}
	}

	s.spent[n.Created][key] = n.Certificate
	s.counts[n.Certificate]++
	s.total++
	return nil
}

// forget drops the nonces that were created before a time. The caller holds mu.
func (s *Nonces) forget(before int64) {
	for created, nonces := range s.spent {
		if created >= before {
			continue
		}

		for _, certificate := range nonces {
			s.counts[certificate]--
			if s.counts[certificate] == 0 {
				delete(s.counts, certificate)
			}
		}

		s.total = s.total - len(nonces)
		s.forgotten = max(s.forgotten, created)
		delete(s.spent, created)
	}
}

func (n Nonce) timely(now time.Time) bool {
	return now.Unix()-api.SignatureWindowSeconds <= n.Created && n.Created <= now.Unix()+api.SignatureWindowSeconds
}

func wrongTime(now time.Time) error {
	return trust.Refuse(api.WrongTime, "the signature's time must be within %d seconds of %s; check the clocks",
		api.SignatureWindowSeconds, trust.TimeOf(now))
}
