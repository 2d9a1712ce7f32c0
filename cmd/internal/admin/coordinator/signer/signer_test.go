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
	t       *testing.T
	files   []string
	first   *national.Document
	abandon bool
	lost    []string
	sent    [][]byte // every signature that has left a machine
}

func newCountry(t *testing.T) *country {
	c := &country{World: trusttest.NewWorld(trusttest.Config{Time: now}), t: t}
	c.Admit("310000")
	c.first = c.NextNational(nil)
	for i, key := range c.NationalKeys {
		c.files = append(c.files, filepath.Join(t.TempDir(), fmt.Sprint(i, ".pem")))
		if err := keyfile.SaveSM2(c.files[i], keyclient.RoleNational, key, protector); err != nil {
			t.Fatal(err)
		}
	}

	return c
}

// list returns a successor of before, issued at now + second. It has two valid signatures, which
// the signer must not rely on.
func (c *country) list(before *national.Document, second int) *national.Document {
	return c.SignSuccessor(before, func(l *national.List) {
		l.Issued = now + trust.Time(second)
		l.Operator = fmt.Sprint("list ", second)
	})
}

func (c *country) honest() node { return node{[]*national.Document{c.first}, c.sent} }
func (c *country) silent() node { return node{chain: []*national.Document{c.first}} }

func (c *country) sign(who int, n node, d *national.Document) error {
	s, err := signer.Open(c.files[who], protector, n, now)
	if err != nil {
		return err
	}
	defer s.Close()

	s.AllowAbandon = c.abandon
	s.LostKeyPrefixes = c.lost
	plan, err := s.PlanSigning(d)
	if err != nil {
		return err
	}

	for _, signed := range trusttest.Must(s.Sign(plan)) {
		c.sent = append(c.sent, signed.Raw)
	}

	return nil
}

func (c *country) want(code trust.RefusalCode, err error) {
	c.t.Helper()
	if r, refused := trust.AsRefusal(err); (code == "" && err != nil) || (code != "" && (!refused || r.Code != code)) {
		c.t.Fatalf("got %v, want the refusal %q", err, code)
	}
}

// complete returns the second lists that anybody could complete from the sent signatures.
func (c *country) complete() []*draft.Draft {
	return slices.DeleteFunc(draft.Collect(c.first, c.sent), func(d *draft.Draft) bool {
		return d.SignaturesNeeded() > 0 || d.Sequence != 2
	})
}

func TestNodeShowsTwoDrafts(t *testing.T) {
	c := newCountry(t)
	a := c.list(c.first, 1)
	b := c.list(c.first, 2)
	c.want("", c.sign(wang, c.silent(), a))
	c.want("", c.sign(li, c.silent(), b))
	c.want("", c.sign(zhao, c.silent(), a))
	for who, other := range map[int]*national.Document{wang: b, li: a, zhao: b} {
		c.want(trust.Equivocation, c.sign(who, c.silent(), other))
		c.want(trust.Equivocation, c.sign(who, c.honest(), other))
	}

	if got := c.complete(); len(got) != 1 || got[0].Digest != a.Digest {
		t.Errorf("%d lists are complete, want the first one", len(got))
	}
}

func TestDefeatedListFreesItsSigner(t *testing.T) {
	c := newCountry(t)
	for who := range 3 {
		c.want("", c.sign(who, c.silent(), c.list(c.first, who)))
	}

	latest := c.list(c.first, zhao)
	c.want(trust.Equivocation, c.sign(wang, c.honest(), latest))
	c.abandon = true
	c.want(trust.Equivocation, c.sign(li, c.honest(), latest)) // Wang might have completed Li's list
	c.want(trust.Equivocation, c.sign(wang, c.silent(), latest))
	c.want("", c.sign(wang, c.honest(), latest))
	if got := c.complete(); len(got) != 1 || got[0].Digest != latest.Digest {
		t.Errorf("%d lists are complete, want the latest one", len(got))
	}
}

// Signers sign whatever they are asked to, and the node shows each of them any part of what it has.
func TestNoOrderCompletesTwoLists(t *testing.T) {
	completed := 0
	for seed := range uint64(12) {
		c := newCountry(t)
		r := rand.New(rand.NewPCG(seed, 0))
		lists := []*national.Document{c.list(c.first, 0), c.list(c.first, 1), c.list(c.first, 2), c.list(c.first, 3)}
		c.abandon = true
		for range 14 {
			n := c.honest()
			n.drafts = slices.DeleteFunc(slices.Clone(n.drafts), func([]byte) bool { return r.IntN(4) == 0 })
			_ = c.sign(r.IntN(3), n, lists[r.IntN(len(lists))])
		}

		got := len(c.complete())
		completed += got
		if got > 1 {
			t.Errorf("seed %d: %d lists with the number 2 are complete", seed, got)
		}
	}

	if completed == 0 {
		t.Error("no list was ever completed: the signers refuse everything")
	}
}

func TestNodeShowsADifferentChain(t *testing.T) {
	c := newCountry(t)
	second := c.list(c.first, 1)
	rival := c.list(c.first, 2)
	third := c.list(second, 3)
	c.want("", c.sign(zhao, node{chain: []*national.Document{c.first, second}}, third))

	c.want(trust.Rollback, c.sign(zhao, c.silent(), rival))
	c.want(trust.Equivocation, c.sign(zhao, node{chain: []*national.Document{c.first, rival}}, c.list(rival, 4)))
	c.want(trust.Equivocation, c.sign(zhao, node{chain: []*national.Document{c.first, rival, c.list(rival, 4)}}, third))
	short := trusttest.Must(national.Read(trusttest.Must(third.Sign(c.NationalKeys[wang]))))
	c.want(
		trust.ThresholdMissed,
		c.sign(zhao, node{chain: []*national.Document{c.first, second, short}}, c.list(third, 5)),
	)
	c.want(trust.ThresholdMissed, c.sign(li, node{chain: []*national.Document{short}}, c.list(third, 5)))
}

// Wang and Li have signed rivals, and Zhao's key is lost. Only the signer of the earlier one may move.
func TestLostKeyHelpsToDefeat(t *testing.T) {
	c := newCountry(t)
	a := c.list(c.first, 1)
	b := c.list(c.first, 2)
	c.want("", errors.Join(c.sign(wang, c.silent(), a), c.sign(li, c.silent(), b)))
	c.abandon = true
	c.want(trust.Equivocation, c.sign(wang, c.honest(), b))
	c.lost = []string{c.NationalKeys[zhao].Public().ID().Short()}
	c.want(trust.Equivocation, c.sign(li, c.honest(), a))
	c.want("", c.sign(wang, c.honest(), b))
}

// Wang has signed the lists 2 and 3 as files, and has never used a node. A node shows him list 1 as
// the one in force.
func TestNodeShowsAnOldList(t *testing.T) {
	c := newCountry(t)
	second := c.list(c.first, 1)
	rival := c.list(c.first, 2)
	c.want("", signer.RecordFileSignature(c.files[wang], second.Raw, nil))
	c.want(trust.Equivocation, c.sign(wang, c.silent(), rival))
	c.want("", signer.RecordFileSignature(c.files[wang], c.list(second, 3).Raw, nil))
	c.want(trust.Rollback, c.sign(wang, c.silent(), rival))
	c.want(trust.Rollback, signer.RecordFileSignature(c.files[wang], rival.Raw, nil))
}

func TestPlanRefuses(t *testing.T) {
	c := newCountry(t)
	c.want(trust.FromFuture, c.sign(wang, c.silent(), c.list(c.first, 3600)))
	c.want(trust.Incomplete, c.sign(wang, c.silent(), c.list(c.list(c.first, 1), 2)))
	half := c.SignSuccessor(c.first, func(l *national.List) { l.Threshold = 1 })
	c.want(trust.Contradiction, c.sign(wang, node{chain: []*national.Document{c.first, half}}, c.list(half, 1)))
	two := c.SignSuccessor(c.first, func(l *national.List) { l.Keys = l.Keys[:2] })
	c.want(trust.UnknownKey, c.sign(zhao, node{chain: []*national.Document{c.first, two}}, c.list(two, 1)))
}

func TestFilesAndNodesShareOneMemory(t *testing.T) {
	c := newCountry(t)
	a := c.list(c.first, 1)
	b := c.list(c.first, 2)
	c.want("", signer.RecordFileSignature(c.files[wang], b.Raw, nil))
	c.want(trust.Equivocation, signer.RecordFileSignature(c.files[wang], a.Raw, nil))
	c.want("", signer.RecordFileSignature(c.files[wang], a.Raw, func(d trust.Digest) bool { return d == b.Digest }))
	c.want(trust.Equivocation, c.sign(wang, c.silent(), b))

	c.want("", c.sign(li, c.silent(), b))
	c.want(trust.Equivocation, signer.RecordFileSignature(c.files[li], a.Raw, nil))
	c.want("", signer.RecordFileSignature(c.files[li], b.Raw, nil))
	c.want(trust.Equivocation, c.sign(li, c.silent(), a))

	link := filepath.Join(t.TempDir(), "link.pem")
	c.want("", os.Symlink(c.files[li], link))
	c.want(trust.Equivocation, signer.RecordFileSignature(link, a.Raw, nil))

	s := trusttest.Must(signer.Open(c.files[wang], protector, c.honest(), now))
	defer s.Close()

	s.ForgetDiscardedFiles(func(d trust.Digest) bool { return d == a.Digest })
	_, err := s.PlanSigning(b)
	c.want("", err)
}

// Without its memory a key still refuses what the node shows that it has signed. A corrupt memory
// stops it.
func TestLostMemory(t *testing.T) {
	c := newCountry(t)
	c.want("", c.sign(wang, c.silent(), c.list(c.first, 1)))
	file := strings.TrimSuffix(c.files[wang], "pem") + "memory/memory.json"
	c.want("", os.Truncate(file, 10))
	if err := c.sign(wang, c.silent(), c.list(c.first, 2)); err == nil {
		t.Error("a key with a corrupt memory has signed")
	}

	c.want("", os.Remove(file))
	c.want(trust.Equivocation, c.sign(wang, c.honest(), c.list(c.first, 2)))
}

func TestChoose(t *testing.T) {
	c := newCountry(t)
	choose := func(who int) (*national.Document, error) {
		s := trusttest.Must(signer.Open(c.files[who], protector, c.honest(), now))
		defer s.Close()
		return s.ChooseList("")
	}

	if _, err := choose(zhao); !errors.Is(err, signer.ErrNoListWaiting) {
		t.Errorf("Choose() = %v, want ErrNoListWaiting", err)
	}

	emergency := c.SignSuccessor(c.first, func(l *national.List) {
		p := &l.Provinces[0]
		p.History = []national.Period{{Status: p.Status, Since: p.Since}}
		p.Status = national.Suspended
		p.Since = now
	})

	c.want("", c.sign(wang, c.silent(), c.list(c.first, 5)))
	c.want("", c.sign(zhao, c.silent(), c.list(c.first, 6)))
	if _, err := choose(li); !errors.Is(err, signer.ErrSeveralListsWaiting) {
		t.Errorf("Choose() = %v, want ErrSeveralListsWaiting", err)
	}

	c.want("", c.sign(li, c.silent(), emergency))
	if got, err := choose(zhao); err != nil || got.Digest != emergency.Digest {
		t.Errorf("Choose() = another list, %v, want the emergency", err)
	}
}
