//go:build integration

package consensus

import (
	"fmt"

	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// tokenModel is the expected state of a join token.
type tokenModel struct {
	expires trust.Time
	user    *state.Member
}

const secondsPerWeek = 7 * 24 * 3600

func (d *driver) addToken(t *rapid.T) {
	now := d.advanceClock(t, 0)
	c := &state.AddJoinToken{Now: now, TokenDigest: trust.Digest{byte(rapid.IntRange(1, 4).Draw(t, "token"))}}
	c.ExpiresAt = now + trust.Time(rapid.IntRange(-50, 600).Draw(t, "expires"))
	d.pruneExpiredTokens(now)
	d.propose(c, wantApplied)
	if d.tokens[c.TokenDigest] == nil {
		d.tokens[c.TokenDigest] = &tokenModel{expires: c.ExpiresAt}
	}
}

// pruneExpiredTokens drops the tokens that expired more than a week ago, as AddJoinToken does.
func (d *driver) pruneExpiredTokens(now trust.Time) {
	for id, m := range d.tokens {
		if m.expires+secondsPerWeek < now {
			delete(d.tokens, id)
		}
	}
}

func (d *driver) enrollMember(t *rapid.T) {
	c := &state.EnrollMember{
		Now:         d.advanceClock(t, 0),
		TokenDigest: trust.Digest{byte(rapid.IntRange(1, 5).Draw(t, "token"))},
	}
	n := rapid.IntRange(1, 8).Draw(t, "member")
	c.Member = state.Member{
		ID:      fmt.Sprint("n", n),
		Address: fmt.Sprint("a", n),
		Peer:    fmt.Sprint("p", n),
		P2P:     fmt.Sprint("m", n),
	}
	if rapid.IntRange(0, 4).Draw(t, "address") == 0 {
		c.Member.Address = fmt.Sprint("a", rapid.IntRange(1, 8).Draw(t, "of another"))
	}

	if rapid.IntRange(0, 2).Draw(t, "fresh") == 0 { // a token of its own, as it should be
		c.TokenDigest = trust.Digest{1, byte(len(d.members))}
		d.pruneExpiredTokens(c.Now)
		d.propose(&state.AddJoinToken{Now: c.Now, TokenDigest: c.TokenDigest, ExpiresAt: c.Now + 10}, wantApplied)
		if d.tokens[c.TokenDigest] == nil {
			d.tokens[c.TokenDigest] = &tokenModel{expires: c.Now + 10}
		}

		n += len(d.members)
		c.Member = state.Member{
			ID:      fmt.Sprint("n", n),
			Address: fmt.Sprint("a", n),
			Peer:    fmt.Sprint("p", n),
			P2P:     fmt.Sprint("m", n),
		}
	}

	m := d.tokens[c.TokenDigest]
	_, known := d.members[c.Member.ID]
	clash := false
	for _, o := range d.members {
		clash = clash ||
			(!o.Removed && (o.Address == c.Member.Address || o.Peer == c.Member.Peer || o.P2P == c.Member.P2P))
	}

	want := wantApplied
	switch {
	case m == nil:
		want = wantRefused
	case m.user != nil:
		if *m.user != c.Member || d.members[c.Member.ID] != c.Member {
			want = wantRefused
		}
	case m.expires < c.Now || known || clash:
		want = wantRefused
	default:
		m.user = &c.Member
		d.members[c.Member.ID] = c.Member
	}

	d.propose(c, want)
	d.assertMembersMatchModel(t)
}

func (d *driver) removeMember(t *rapid.T) {
	id := fmt.Sprint("n", rapid.IntRange(1, 20).Draw(t, "member"))
	m, known := d.members[id]
	if !known {
		m = state.Member{ID: id}
	}

	m.Removed = true
	d.members[id] = m
	d.propose(&state.RemoveMember{Now: d.advanceClock(t, 0), ID: id}, wantApplied)
	d.assertMembersMatchModel(t)
}

func (d *driver) assertMembersMatchModel(t *rapid.T) {
	v, err := d.reference.core.Store().View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	all, err := state.Members(v)
	if err != nil || len(all) != len(d.members) {
		t.Fatalf("Members() = %v, %v, want %v", all, err, d.members)
	}

	for _, m := range all {
		if d.members[m.ID] != m {
			t.Fatalf("Members() has %+v, want %+v", m, d.members[m.ID])
		}
	}
}
