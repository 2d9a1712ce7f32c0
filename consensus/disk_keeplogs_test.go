//go:build integration

package consensus

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
)

var keep = flag.Bool("keep", false,
	"make the kept logs of consensus/state again, after a deliberate change of what commands do")

// edges are texts and addresses near the edge of what is allowed, on which toolchains and their
// settings disagreed, or may.
var edges = map[string]func(*list.List){
	"Han that Unicode added lately": func(l *list.List) { l.Anchors[0].Name = "\U000323b0\U00033479" },
	"Han not assigned yet":          func(l *list.List) { l.Anchors[0].Name = "\U0002fffd\U0003fffd" },
	"a plane without characters":    func(l *list.List) { l.Anchors[0].Name = "\U00040000" },
	"an invisible filler":           func(l *list.List) { l.Anchors[0].Name = "上\u3164海" },
	"a space of another kind":       func(l *list.List) { l.Anchors[0].Name = "上海\u2003" },
	"IPv6 without brackets":         func(l *list.List) { l.SupplyPoints = []string{"https://2001:db8::1/"} },
	"IPv6":                          func(l *list.List) { l.SupplyPoints = []string{"https://[2001:db8::1]/"} },
	"IPv4 with a zero in front":     func(l *list.List) { l.SupplyPoints = []string{"https://10.0.0.01/"} },
	"a host with an underscore":     func(l *list.List) { l.SupplyPoints = []string{"https://a_b.example/"} },
	"a lone percent sign":           func(l *list.List) { l.SupplyPoints = []string{"https://a.example/%"} },
}

// TestKeepLogs makes the logs that every build must apply alike: go test -tags integration
// ./consensus -run TestKeepLogs -keep
func TestKeepLogs(t *testing.T) {
	if !*keep {
		t.Skip("run with -keep to make them again")
	}

	var all []consensustest.RecordedLog
	for name, change := range edges {
		all = append(all, edgeLog(t, name, change))
	}

	all = append(all, settingsLog(t))
	if err := flag.Set("rapid.checks", "32"); err != nil {
		t.Fatal(err)
	}

	rapid.Check(t, func(t *rapid.T) {
		d := newDriver(t, map[string]int{})
		defer func() {
			d.a.shut()
			d.b.shut()
		}()

		d.start(t)
		t.Repeat(d.actions())
		all = append(all, consensustest.RecordedLog{Name: "random", Entries: decided(t, d.log)})
	})

	err := os.WriteFile(
		filepath.FromSlash("state/testdata/logs.gz"),
		consensustest.Must(consensustest.EncodeLogs(all)),
		0o644,
	)
	if err != nil {
		t.Fatal(err)
	}
}

// decided applies a log to a new replica and notes the digest after each entry.
func decided(t *rapid.T, log []*raft.Log) (entries []consensustest.RecordedEntry) {
	r := openReplica(t, vfs.NewMem())
	defer r.shut()

	for _, l := range log {
		r.apply([]*raft.Log{l})
		e := consensustest.RecordedEntry{
			Index:     l.Index,
			Term:      l.Term,
			IsCommand: l.Type == raft.LogCommand,
			Data:      l.Data,
		}
		digest := consensustest.Must(r.core.DivergenceDetector().DigestAt(l.Index)).Digest
		copy(e.Digest[:], digest[:])
		entries = append(entries, e)
	}

	return entries
}

// edgeLog publishes a trust list that was signed without validation.
func edgeLog(t *testing.T, name string, change func(*list.List)) consensustest.RecordedLog {
	w := consensustest.NewWorld()
	l := w.Provinces[own].NextList(nil).List
	change(&l)
	envelope := dsse.New(list.PayloadType, consensustest.Must(strictjson.Marshal(l)))
	if err := envelope.Sign(w.Provinces[own].ListKey()); err != nil {
		t.Fatal(err)
	}

	now := consensustest.StartTime
	nationalList := w.NationalLists[0]
	return keptLog(t, name,
		&state.AcceptNationalLists{Now: now, Pin: nationalList.Digest, Envelopes: w.RawNationalLists()},
		&state.PublishTrustList{
			Now:   now,
			Basis: state.VerificationBasis{NationalDigest: nationalList.Digest},
			Raw:   consensustest.Must(envelope.Marshal()),
		},
	)
}

// settingsLog has documents of two signers, an older one, and a repeated removal.
func settingsLog(t *testing.T) consensustest.RecordedLog {
	var bodies []any
	for i, number := range []uint64{2, 1, 1, 3} {
		d := state.SettingsDocument{
			Signer: trust.Digest{byte(i / 2)},
			Number: number,
			Digest: trust.Digest{byte(i)},
			Raw:    []byte("{}"),
		}
		bodies = append(bodies, &state.PutSettings{
			Document: d,
			Removals: []state.Removal{{Entry: "a", RemovedAt: trust.Time(9 - i)}},
		})
	}

	return keptLog(t, "province settings", append(bodies, &state.PutSettings{Removals: []state.Removal{{}}})...)
}

func keptLog(t *testing.T, name string, bodies ...any) consensustest.RecordedLog {
	var log []*raft.Log
	for _, body := range bodies {
		log = append(
			log,
			&raft.Log{Index: uint64(len(log) + 1), Term: 1, Data: consensustest.Must(state.EncodeCommand(body))},
		)
	}

	kept := consensustest.RecordedLog{Name: name}
	rapid.Check(t, func(t *rapid.T) { kept.Entries = decided(t, log) })
	return kept
}
