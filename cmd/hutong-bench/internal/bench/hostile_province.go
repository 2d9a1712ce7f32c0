package bench

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/bundle"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/compaction"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/identifier"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/statuslog"
)

const (
	hostileProvince = trust.Province("320000")
	hostileForeign  = 2000 // anchors in its trust list
	hostileBatches  = 4000 // that one head brings
	hostileDay      = trust.Time(24 * 3600)
)

// An attacker is another province that has been admitted, and whose keys somebody else has. What it signs reaches the cluster as carried
// data, which takes the way of what peers bring.
type attacker struct {
	operator string // access token of the attacked cluster
	national *national.Document
	keys     struct{ list, head, ca, status *sm2sig.PrivateKey }
	anchors  []list.Anchor

	trustList []byte
	listRef   head.ListRef
	sequence  uint64 // of the last head
	batches   uint64 // that were signed
	log       national.LogState
	tree      *statuslog.Tree
	leaves    [][]byte      // of the present generation
	held      atomic.Uint64 // how many of them the cluster has taken
	statement []byte        // that began it
	compacted trust.Time
	clock     trust.Time // of what it signs: days ago at first, so that what its log says has had its day
}

func newAttacker() *attacker {
	tree := statuslog.NewTree()
	return &attacker{tree: tree, log: national.LogState{Root: tree.Root()}, compacted: now() - hostileDay, clock: now() - 10*hostileDay}
}

// admitAttacker has the coordinator admit the province and the cluster adopt the national list that names it.
func (h *hostileRun) admitAttacker(ctx context.Context) (*attacker, error) {
	p, err := h.admit(hostileProvince, 1)
	if err != nil {
		return nil, err
	}
	if err := h.province.PublishNational(ctx); err != nil {
		return nil, err
	}
	a := newAttacker()
	a.national = h.National
	if a.operator, err = access.AddOperatorToken(h.province.TokensFile(), "operator"); err != nil {
		return nil, err
	}
	for file, key := range map[string]**sm2sig.PrivateKey{"list-1": &a.keys.list, "head": &a.keys.head, "ca": &a.keys.ca} {
		if *key, err = keyfile.LoadSM2(filepath.Join(p.Dir(), "keys", file+".pem"), h.Pass()); err != nil {
			return nil, err
		}
	}
	text, err := os.ReadFile(h.Coordinator.CertificateFile(hostileProvince))
	if err != nil {
		return nil, err
	}
	ca, err := certs.ParsePEM(text)
	if err != nil {
		return nil, err
	}
	return a, a.certify(ca[0], hostileForeign)
}

// certify makes the anchors of its trust list. The first one's authority speaks in its log.
func (a *attacker) certify(ca *certs.Certificate, anchors int) error {
	for i := range anchors {
		authority, err := identifier.MakeUSCC("11", string(hostileProvince), fmt.Sprintf("%08d", i))
		if err != nil {
			return err
		}
		key, err := sm2sig.Generate(nil)
		if err != nil {
			return err
		}
		status, err := sm2sig.Generate(nil)
		if err != nil {
			return err
		}
		if i == 0 {
			a.keys.status = status
		}
		t := certs.Template{CommonName: fmt.Sprintf("authority %d", i), OrganizationCode: string(authority), NotBefore: now() - 1, NotAfter: now() + 300*hostileDay}
		certificate, err := certs.Issue(rand.Reader, t, key.Public(), ca, a.keys.ca)
		if err != nil {
			return err
		}
		a.anchors = append(a.anchors, list.Anchor{
			ID: fmt.Sprintf("anchor-%05d", i), Name: "签发机构", Authority: string(authority), Roles: []list.Role{list.RoleIssuer}, Certificate: certificate,
			CredentialTypes: []string{titleType}, Formats: []string{"HT1"}, Status: list.Granted, Since: now() - 30*hostileDay,
			StatusKeys: []list.StatusKey{{Key: status.Public()}}, StatusSigner: list.SignerSelf, StatusCoverage: list.Coverage{Kind: list.CoverageNone},
		})
	}
	return nil
}

// publish makes the next trust list: all certificates are to be looked at again.
func (a *attacker) publish() error {
	l := list.List{
		Version: list.FormatVersion, Province: hostileProvince, Session: 1, Number: a.listRef.Number + 1, Previous: a.listRef.Digest, Issued: a.clock, NextUpdate: now() + hostileDay, Anchors: a.anchors,
	}
	raw, err := l.Sign(a.keys.list)
	if err != nil {
		return err
	}
	doc, err := list.Read(raw)
	a.trustList, a.listRef = raw, head.ListRef{Number: l.Number, Digest: doc.Digest}
	return err
}

// say appends batches of one event each to the log: credentials that ended days ago, so that each may be dropped.
func (a *attacker) say(batches int) error {
	for range batches {
		a.batches++
		b := statuslog.Batch{Province: hostileProvince, Authority: a.anchors[0].Authority, Number: a.batches, Time: a.clock, Events: []statuslog.Event{{
			Kind: statuslog.KindCredential, Subject: statuslog.HandleSubject(fmt.Appendf(nil, "%016d", a.batches)), Status: statuslog.StatusRevoked,
			Effective: a.clock, Expires: now() - 5*hostileDay,
		}}}
		signed, err := b.Sign(a.keys.status)
		if err != nil {
			return err
		}
		leaf := statuslog.Leaf{Position: a.batches - 1, Recorded: a.clock, Signed: signed}.Marshal()
		a.tree.Append(leaf)
		a.leaves = append(a.leaves, leaf)
	}
	a.log.Size, a.log.Root = a.tree.Size(), a.tree.Root()
	return nil
}

// compact drops every other batch of the log, which is the costliest way to drop half of them.
func (a *attacker) compact() error {
	a.compacted += compaction.MinInterval
	a.clock = max(a.clock, a.compacted)
	s := compaction.Statement{
		Version: compaction.FormatVersion, Province: hostileProvince, Session: 1, Issued: a.compacted, Retention: compaction.MinRetention,
		HistoryFrom: a.compacted - compaction.MinRetention, Old: a.log,
	}
	var kept [][]byte
	a.tree = statuslog.NewTree()
	for i, raw := range a.leaves {
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return err
		}
		if i%2 == 0 && i+1 < len(a.leaves) {
			s.Dropped = append(s.Dropped, compaction.Range{From: leaf.Position, Until: leaf.Position + 1})
			continue
		}
		kept = append(kept, raw)
		a.tree.Append(raw)
	}
	a.leaves, a.log = kept, national.LogState{Generation: a.log.Generation + 1, Size: a.tree.Size(), Root: a.tree.Root()}
	s.New = a.log
	a.held.Store(a.log.Size) // what stays is there already
	var err error
	a.statement, err = s.Sign(a.keys.list)
	return err
}

// next signs a head over all that there is, and returns the line of carried data that brings it.
func (a *attacker) next() ([]byte, error) {
	a.sequence++
	a.clock++
	h := head.Head{
		Version: head.FormatVersion, Province: hostileProvince, Session: 1, Sequence: a.sequence, Issued: a.clock, TrustList: a.listRef, Log: a.log,
		NationalList: head.NationalRef{Sequence: a.national.Sequence, Digest: a.national.Digest},
	}
	signed, err := h.Sign(a.keys.head)
	if err != nil {
		return nil, err
	}
	return (&bundle.Line{Update: &bundle.Update{
		Province: hostileProvince, Head: signed, List: a.trustList, Generation: a.log.Generation, From: a.held.Load(), Leaves: a.leaves[a.held.Load():],
		Compaction: a.statement, Last: true,
	}}).Marshal()
}

// foreign makes something of the attacker's province.
func foreign(change func(*attacker) error) func(*hostileRun) (int, func(context.Context) (string, error), error) {
	return func(h *hostileRun) (int, func(context.Context) (string, error), error) {
		a := h.attacker
		if err := change(a); err != nil {
			return 0, nil, err
		}
		line, err := a.next()
		size := a.log.Size
		return len(line), func(ctx context.Context) (string, error) {
			out, err := h.at.Import(ctx, a.operator, line)
			if err != nil {
				return "", err
			}
			if !out.Adopted {
				return "nothing new", nil
			}
			a.held.Store(max(a.held.Load(), size)) // of two at a time either may be the last
			return "taken", nil
		}, err
	}
}
