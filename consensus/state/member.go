package state

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// Limits of join tokens.
const (
	maxJoinTokens = 64
	// joinTokenRetention is how long an expired token is still recognized, in seconds.
	joinTokenRetention = 7 * 24 * 3600
)

// A Member is a node that joined a running cluster or was removed. Founding nodes have no record;
// their configurations name them.
type Member struct {
	_       struct{} `cbor:",toarray"`
	ID      string
	Address string // host:port of its Raft traffic
	Peer    string // no longer written; part of the stored format
	P2P     string // likewise
	Removed bool   // permanent: an id is never reused
}

// conflictsWith reports whether m and other share an address or, in old log entries, a libp2p
// identity.
func (m Member) conflictsWith(other Member) bool {
	return m.Address == other.Address || (m.Peer != "" && (m.Peer == other.Peer || m.P2P == other.P2P))
}

// joinToken is the stored form of a join token.
type joinToken struct {
	_         struct{} `cbor:",toarray"`
	ExpiresAt trust.Time
	UsedBy    *Member // nil if the token is unused
}

// AddJoinToken adds a token with which one node may join.
type AddJoinToken struct {
	_           struct{} `cbor:",toarray"`
	Now         trust.Time
	TokenDigest trust.Digest
	ExpiresAt   trust.Time
}

// EnrollMember uses a token and records the node that joins with it.
type EnrollMember struct {
	_           struct{} `cbor:",toarray"`
	Now         trust.Time
	TokenDigest trust.Digest
	Member      Member
	IsReader    bool // the node stays a non-voter
}

// RemoveMember records that a node was removed. The addresses are used only if the node has no
// record yet.
type RemoveMember struct {
	_       struct{} `cbor:",toarray"`
	Now     trust.Time
	ID      string
	Address string
	Peer    string
	P2P     string
}

// MoveMember records the new address of a node that joined. It has no effect for a founding node.
type MoveMember struct {
	_       struct{} `cbor:",toarray"`
	Now     trust.Time
	ID      string
	Address string // host:port of its Raft traffic
	P2P     string // empty keeps the current value
}

// Members returns the records of all nodes that joined or were removed, in the order of their ids.
func Members(r store.Reader) ([]Member, error) {
	lower, upper := store.MemberRange()
	return loadAll[Member](r, lower, upper)
}

// A memberStore changes the records of nodes and join tokens, which exist only in the database.
type memberStore struct {
	batch *store.Batch
	now   trust.Time // the registry's clock
}

func (s memberStore) addJoinToken(cmd *AddJoinToken) error {
	usableCount, err := s.pruneTokens()
	if err != nil {
		return err
	}

	storedToken, err := s.batch.Load(store.JoinTokenKey(cmd.TokenDigest))
	if err != nil {
		return err
	}

	if storedToken != nil {
		return nil // the command is a retry, and a node may have used the token since
	}

	if usableCount >= maxJoinTokens {
		return trust.Refuse(trust.BadToken, "too many unused join tokens: %d, the limit is %d",
			usableCount, maxJoinTokens)
	}

	s.batch.Set(store.JoinTokenKey(cmd.TokenDigest), encode(joinToken{ExpiresAt: cmd.ExpiresAt}))
	return nil
}

// pruneTokens deletes tokens that expired long ago, and returns the number of usable ones.
func (s memberStore) pruneTokens() (usableCount int, err error) {
	var expiredKeys [][]byte
	lower, upper := store.JoinTokenRange()
	err = scanRecords(s.batch, lower, upper, func(key []byte, t *joinToken) error {
		if t.ExpiresAt+joinTokenRetention < s.now {
			expiredKeys = append(expiredKeys, append([]byte{}, key...))
		} else if t.ExpiresAt >= s.now && t.UsedBy == nil {
			usableCount++
		}

		return nil
	})

	for _, key := range expiredKeys {
		s.batch.Delete(key)
	}

	return usableCount, err
}

func (s memberStore) enroll(cmd *EnrollMember) error {
	key := store.JoinTokenKey(cmd.TokenDigest)
	var token joinToken
	found, err := loadOptional(s.batch, key, &token)
	if err != nil {
		return err
	}

	if !found {
		return trust.Refuse(trust.BadToken, "the join token was not issued by this cluster")
	}

	members, err := Members(s.batch)
	if err != nil {
		return err
	}

	if token.UsedBy != nil {
		if *token.UsedBy == cmd.Member && slices.Contains(members, cmd.Member) {
			return nil // a retry by the same node
		}

		return trust.Refuse(trust.BadToken, "the join token was already used by %s; each token admits only one node",
			token.UsedBy.ID)
	}

	if token.ExpiresAt < s.now {
		return trust.Refuse(trust.BadToken, "the join token expired at %s", token.ExpiresAt)
	}

	for _, member := range members {
		switch {
		case member.ID == cmd.Member.ID:
			return trust.Refuse(trust.MemberExists,
				"the id %s belongs to a current or former node of the cluster; a node that lost its data must join under a new id",
				member.ID)
		case !member.Removed && member.conflictsWith(cmd.Member):
			return trust.Refuse(trust.MemberExists, "the peer identity or address is already used by %s", member.ID)
		}
	}

	token.UsedBy = &cmd.Member
	s.batch.Set(key, encode(token))
	s.batch.Set(store.MemberKey(cmd.Member.ID), encode(cmd.Member))
	saveRegistration(s.batch, Registration{ID: cmd.Member.ID, IsReader: cmd.IsReader})
	return nil
}

func (s memberStore) move(c *MoveMember) error {
	var m Member
	found, err := loadOptional(s.batch, store.MemberKey(c.ID), &m)
	if err != nil {
		return err
	}

	if !found {
		return nil // there is no record to update
	}

	m.Address = c.Address
	m.P2P = cmp.Or(c.P2P, m.P2P)
	s.batch.Set(store.MemberKey(c.ID), encode(m))
	return nil
}

func (s memberStore) markRemoved(c *RemoveMember) error {
	m := Member{ID: c.ID, Address: c.Address, Peer: c.Peer, P2P: c.P2P}
	if _, err := loadOptional(s.batch, store.MemberKey(c.ID), &m); err != nil {
		return err
	}

	m.Removed = true
	s.batch.Set(store.MemberKey(c.ID), encode(m))
	return nil
}
