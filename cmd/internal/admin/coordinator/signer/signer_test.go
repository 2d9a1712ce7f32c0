package signer_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator/signer"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const now trust.Time = 1_800_000_000

const (
	wang = 0
	li   = 1
	zhao = 2
)

var protector = keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}

// A node shows whatever the test has put into it.
type node struct {
	chain  []*national.Document
	drafts [][]byte
}

func nodeWithChain(chain ...*national.Document) node { return node{chain: chain} }

func (n node) FetchList(number uint64) (*national.Document, error) {
	if number == 0 {
		number = uint64(len(n.chain))
	}

	return n.chain[number-1], nil
}

func (n node) FetchDrafts() ([][]byte, error) { return n.drafts, nil }

// A country has three signers, of whom two must sign.
type country struct {
	*trusttest.World
	t            *testing.T
	keyFiles     []string
	first        *national.Document
	allowAbandon bool
	lostKeys     []string
	sent         [][]byte // every signature that has left a machine
}

func newCountry(t *testing.T) *country {
	c := &country{World: trusttest.NewWorld(trusttest.Config{Time: now}), t: t}
	c.Admit("310000")
	c.first = c.NextNational(nil)
	for i, key := range c.NationalKeys {
		c.keyFiles = append(c.keyFiles, filepath.Join(t.TempDir(), fmt.Sprint(i, ".pem")))
		if err := keyfile.SaveSM2(c.keyFiles[i], keyclient.RoleNational, key, protector); err != nil {
			t.Fatal(err)
		}
	}

	return c
}

// newSuccessor returns a successor of before with the given time. It has two valid signatures,
// which the signer must not rely on.
func (c *country) newSuccessor(before *national.Document, issuedAt trust.Time) *national.Document {
	return c.SignSuccessor(before, func(l *national.List) {
		l.Issued = issuedAt
		l.Operator = fmt.Sprint("list ", int(issuedAt-now))
	})
}

func (c *country) honestNode() node       { return node{[]*national.Document{c.first}, c.sent} }
func (c *country) nodeHidingDrafts() node { return nodeWithChain(c.first) }

func (c *country) sign(who int, n node, d *national.Document) error {
	s, err := signer.Open(c.keyFiles[who], protector, n, now)
	if err != nil {
		return err
	}
	defer s.Close()

	s.AllowAbandon = c.allowAbandon
	s.LostKeyPrefixes = c.lostKeys
	plan, err := s.PlanSigning(d)
	if err != nil {
		return err
	}

	for _, signed := range trusttest.Must(s.Sign(plan)) {
		c.sent = append(c.sent, signed.Raw)
	}

	return nil
}

func (c *country) assertRefused(code trust.RefusalCode, err error) {
	c.t.Helper()
	if r, refused := trust.AsRefusal(err); !refused || r.Code != code {
		c.t.Fatalf("got %v, want the refusal %q", err, code)
	}
}

func (c *country) assertOK(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// completeLists returns the second lists that anybody could complete from the sent signatures.
func (c *country) completeLists() []*draft.Draft {
	return slices.DeleteFunc(draft.Collect(c.first, c.sent), func(d *draft.Draft) bool {
		return d.SignaturesNeeded() > 0 || d.Sequence != 2
	})
}

// A signer who has signed one of two rival lists refuses the other, so only one gets two
// signatures.
func TestNodeShowsTwoDrafts(t *testing.T) {
	c := newCountry(t)
	a := c.newSuccessor(c.first, now+1)
	b := c.newSuccessor(c.first, now+2)
	c.assertOK(c.sign(wang, c.nodeHidingDrafts(), a))
	c.assertOK(c.sign(li, c.nodeHidingDrafts(), b))
	c.assertOK(c.sign(zhao, c.nodeHidingDrafts(), a))
	for who, other := range map[int]*national.Document{wang: b, li: a, zhao: b} {
		c.assertRefused(trust.Equivocation, c.sign(who, c.nodeHidingDrafts(), other))
		c.assertRefused(trust.Equivocation, c.sign(who, c.honestNode(), other))
	}

	if got := c.completeLists(); len(got) != 1 || got[0].Digest != a.Digest {
		t.Errorf("%d lists are complete, want the first one", len(got))
	}
}

// A list needs two of three signatures, but Wang, Li and Zhao (0, 1 and 2) have each signed a
// different one, dated in that order. Wang may switch to Zhao's list, but only with allowAbandon,
// and only if the node shows the signatures that prove that his own cannot be completed. Li may
// not.
func TestDefeatedListFreesItsSigner(t *testing.T) {
	c := newCountry(t)
	for who := range 3 {
		c.assertOK(c.sign(who, c.nodeHidingDrafts(), c.newSuccessor(c.first, now+trust.Time(who))))
	}

	latest := c.newSuccessor(c.first, now+trust.Time(zhao))
	c.assertRefused(trust.Equivocation, c.sign(wang, c.honestNode(), latest))
	c.allowAbandon = true
	c.assertRefused(trust.Equivocation, c.sign(li, c.honestNode(), latest)) // Wang might have completed Li's list
	c.assertRefused(trust.Equivocation, c.sign(wang, c.nodeHidingDrafts(), latest))
	c.assertOK(c.sign(wang, c.honestNode(), latest))
	if got := c.completeLists(); len(got) != 1 || got[0].Digest != latest.Digest {
		t.Errorf("%d lists are complete, want the latest one", len(got))
	}
}

// Three signers are asked in random order to sign four rival lists, while the node hides a random
// quarter of the signed drafts. At most one list may ever get the two signatures that complete it.
func TestNoOrderCompletesTwoLists(t *testing.T) {
	completed := 0
	for seed := range uint64(12) {
		c := newCountry(t)
		r := rand.New(rand.NewPCG(seed, 0))
		var lists []*national.Document
		for second := range 4 {
			lists = append(lists, c.newSuccessor(c.first, now+trust.Time(second)))
		}

		c.allowAbandon = true
		for range 14 {
			n := c.honestNode()
			n.drafts = slices.DeleteFunc(slices.Clone(n.drafts), func([]byte) bool { return r.IntN(4) == 0 })
			_ = c.sign(r.IntN(3), n, lists[r.IntN(len(lists))])
		}

		got := len(c.completeLists())
		completed += got
		if got > 1 {
			t.Errorf("seed %d: %d lists with the number 2 are complete", seed, got)
		}
	}

	if completed == 0 {
		t.Error("no list was ever completed: the signers refuse everything")
	}
}

// A signer refuses a node whose lists are older than those already seen, contradict them, or have
// too few signatures.
func TestNodeShowsADifferentChain(t *testing.T) {
	c := newCountry(t)
	second := c.newSuccessor(c.first, now+1)
	rival := c.newSuccessor(c.first, now+2)
	third := c.newSuccessor(second, now+3)
	c.assertOK(c.sign(zhao, nodeWithChain(c.first, second), third))

	c.assertRefused(trust.Rollback, c.sign(zhao, c.nodeHidingDrafts(), rival))
	c.assertRefused(trust.Equivocation, c.sign(zhao, nodeWithChain(c.first, rival), c.newSuccessor(rival, now+4)))
	c.assertRefused(trust.Equivocation,
		c.sign(zhao, nodeWithChain(c.first, rival, c.newSuccessor(rival, now+4)), third))
	underSigned := trusttest.Must(national.Read(trusttest.Must(third.Sign(c.NationalKeys[wang]))))
	c.assertRefused(
		trust.ThresholdMissed,
		c.sign(zhao, nodeWithChain(c.first, second, underSigned), c.newSuccessor(third, now+5)),
	)
	c.assertRefused(trust.ThresholdMissed, c.sign(li, nodeWithChain(underSigned), c.newSuccessor(third, now+5)))
}

// Wang and Li have signed rival lists. Once Zhao's key is declared lost, the signer of the earlier
// list may abandon it and sign the later one, but not vice versa.
func TestLostKeyHelpsToDefeat(t *testing.T) {
	c := newCountry(t)
	a := c.newSuccessor(c.first, now+1)
	b := c.newSuccessor(c.first, now+2)
	c.assertOK(errors.Join(c.sign(wang, c.nodeHidingDrafts(), a), c.sign(li, c.nodeHidingDrafts(), b)))
	c.allowAbandon = true
	c.assertRefused(trust.Equivocation, c.sign(wang, c.honestNode(), b))
	c.lostKeys = []string{c.NationalKeys[zhao].Public().ID().Short()}
	c.assertRefused(trust.Equivocation, c.sign(li, c.honestNode(), a))
	c.assertOK(c.sign(wang, c.honestNode(), b))
}

// Wang has signed the lists 2 and 3 as files, and has never used a node. A node shows him list 1 as
// the one in force.
func TestNodeShowsAnOldList(t *testing.T) {
	c := newCountry(t)
	second := c.newSuccessor(c.first, now+1)
	rival := c.newSuccessor(c.first, now+2)
	c.assertOK(signer.RecordFileSignature(c.keyFiles[wang], second.Raw, nil))
	c.assertRefused(trust.Equivocation, c.sign(wang, c.nodeHidingDrafts(), rival))
	c.assertOK(signer.RecordFileSignature(c.keyFiles[wang], c.newSuccessor(second, now+3).Raw, nil))
	c.assertRefused(trust.Rollback, c.sign(wang, c.nodeHidingDrafts(), rival))
	c.assertRefused(trust.Rollback, signer.RecordFileSignature(c.keyFiles[wang], rival.Raw, nil))
}

// A signer refuses a list that is dated in the future, a list whose predecessor the node does not
// have, a list under a threshold of one, and a list for which the signer's key is not listed.
func TestPlanRefuses(t *testing.T) {
	c := newCountry(t)
	c.assertRefused(trust.FromFuture, c.sign(wang, c.nodeHidingDrafts(), c.newSuccessor(c.first, now+3600)))
	c.assertRefused(trust.Incomplete,
		c.sign(wang, c.nodeHidingDrafts(), c.newSuccessor(c.newSuccessor(c.first, now+1), now+2)))
	thresholdOne := c.SignSuccessor(c.first, func(l *national.List) { l.Threshold = 1 })
	c.assertRefused(trust.Contradiction,
		c.sign(wang, nodeWithChain(c.first, thresholdOne), c.newSuccessor(thresholdOne, now+1)))
	withoutZhao := c.SignSuccessor(c.first, func(l *national.List) { l.Keys = l.Keys[:2] })
	c.assertRefused(trust.UnknownKey,
		c.sign(zhao, nodeWithChain(c.first, withoutZhao), c.newSuccessor(withoutZhao, now+1)))
}

// A key that has signed a list as a file refuses a rival list from a node, and vice versa, unless
// the file was discarded.
func TestFilesAndNodesShareOneMemory(t *testing.T) {
	c := newCountry(t)
	a := c.newSuccessor(c.first, now+1)
	b := c.newSuccessor(c.first, now+2)
	c.assertOK(signer.RecordFileSignature(c.keyFiles[wang], b.Raw, nil))
	c.assertRefused(trust.Equivocation, signer.RecordFileSignature(c.keyFiles[wang], a.Raw, nil))
	c.assertOK(signer.RecordFileSignature(c.keyFiles[wang], a.Raw, func(d trust.Digest) bool { return d == b.Digest }))
	c.assertRefused(trust.Equivocation, c.sign(wang, c.nodeHidingDrafts(), b))

	c.assertOK(c.sign(li, c.nodeHidingDrafts(), b))
	c.assertRefused(trust.Equivocation, signer.RecordFileSignature(c.keyFiles[li], a.Raw, nil))
	c.assertOK(signer.RecordFileSignature(c.keyFiles[li], b.Raw, nil))
	c.assertRefused(trust.Equivocation, c.sign(li, c.nodeHidingDrafts(), a))

	link := filepath.Join(t.TempDir(), "link.pem")
	c.assertOK(os.Symlink(c.keyFiles[li], link))
	c.assertRefused(trust.Equivocation, signer.RecordFileSignature(link, a.Raw, nil))

	s := trusttest.Must(signer.Open(c.keyFiles[wang], protector, c.honestNode(), now))
	defer s.Close()

	s.ForgetDiscardedFiles(func(d trust.Digest) bool { return d == a.Digest })
	_, err := s.PlanSigning(b)
	c.assertOK(err)
}

// A key whose signing history is corrupt signs nothing. If the history is missing, the key still
// refuses a rival of a list on which the node shows its signature.
func TestCorruptOrMissingSigningHistory(t *testing.T) {
	c := newCountry(t)
	c.assertOK(c.sign(wang, c.nodeHidingDrafts(), c.newSuccessor(c.first, now+1)))
	file := strings.TrimSuffix(c.keyFiles[wang], "pem") + "memory/memory.json"
	c.assertOK(os.Truncate(file, 10))
	if err := c.sign(wang, c.nodeHidingDrafts(), c.newSuccessor(c.first, now+2)); err == nil {
		t.Error("a key with a corrupt memory has signed")
	}

	c.assertOK(os.Remove(file))
	c.assertRefused(trust.Equivocation, c.sign(wang, c.honestNode(), c.newSuccessor(c.first, now+2)))
}

// ChooseList fails if no list or several ordinary lists wait for signatures, but picks an emergency
// suspension from among several.
func TestChooseListPrefersAnEmergency(t *testing.T) {
	c := newCountry(t)
	choose := func(who int) (*national.Document, error) {
		s := trusttest.Must(signer.Open(c.keyFiles[who], protector, c.honestNode(), now))
		defer s.Close()
		return s.ChooseList("")
	}

	if _, err := choose(zhao); !errors.Is(err, signer.ErrNoListWaiting) {
		t.Errorf("ChooseList() = %v, want ErrNoListWaiting", err)
	}

	emergency := c.SignSuccessor(c.first, func(l *national.List) {
		p := &l.Provinces[0]
		p.History = []national.Period{{Status: p.Status, Since: p.Since}}
		p.Status = national.Suspended
		p.Since = now
	})

	c.assertOK(c.sign(wang, c.nodeHidingDrafts(), c.newSuccessor(c.first, now+5)))
	c.assertOK(c.sign(zhao, c.nodeHidingDrafts(), c.newSuccessor(c.first, now+6)))
	if _, err := choose(li); !errors.Is(err, signer.ErrSeveralListsWaiting) {
		t.Errorf("ChooseList() = %v, want ErrSeveralListsWaiting", err)
	}

	c.assertOK(c.sign(li, c.nodeHidingDrafts(), emergency))
	if got, err := choose(zhao); err != nil || got.Digest != emergency.Digest {
		t.Errorf("ChooseList() = another list, %v, want the emergency", err)
	}
}
