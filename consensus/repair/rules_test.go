package repair

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// replaceMembers replaces the members of a backup with those that the operator gives, and takes
// missing addresses from the backup. A case that wants no servers must be refused.
func TestRestoredMembers(t *testing.T) {
	backedUp := raft.Configuration{Servers: []raft.Server{
		{ID: "n1", Address: "a:1"}, {ID: "n2", Address: "b:1"}, {ID: "n3", Address: "c:1", Suffrage: raft.Nonvoter},
	}}
	for _, test := range []struct {
		name    string
		given   []replica.Member
		want    []raft.Server
		removed []string
	}{
		{
			name:    "one is gone",
			given:   []replica.Member{{ID: "n1"}, {ID: "n2"}},
			want:    backedUp.Servers[:2],
			removed: []string{"n3"},
		},
		{
			name:  "one has moved",
			given: []replica.Member{{ID: "n1", Address: "d:1"}, {ID: "n2"}, {ID: "n3"}},
			want:  []raft.Server{{ID: "n1", Address: "d:1"}, backedUp.Servers[1], backedUp.Servers[2]},
		},
		{
			name:    "all are new",
			given:   []replica.Member{{ID: "n4", Address: "a:1"}, {ID: "n5", Address: "b:1"}},
			want:    []raft.Server{{ID: "n4", Address: "a:1"}, {ID: "n5", Address: "b:1"}},
			removed: []string{"n1", "n2", "n3"},
		},
		{name: "a new node without an address", given: []replica.Member{{ID: "n1"}, {ID: "n4"}}, want: nil},
		{name: "two at one address", given: []replica.Member{{ID: "n1"}, {ID: "n4", Address: "a:1"}}, want: nil},
		{name: "one twice", given: []replica.Member{{ID: "n1"}, {ID: "n1", Address: "d:1"}}, want: nil},
		{name: "no voter", given: []replica.Member{{ID: "n3"}}, want: nil},
	} {
		next, removed, err := replaceMembers(backedUp, test.given)
		if test.want == nil {
			if !errors.Is(err, ErrRestoreRefused) {
				t.Errorf("%s: replaceMembers() = %v, want ErrRestoreRefused", test.name, err)
			}

			continue
		}

		if err != nil {
			t.Errorf("%s: replaceMembers() = %v, want nil", test.name, err)
		}

		if !slices.Equal(next.Servers, test.want) {
			t.Errorf("%s: servers = %v, want %v", test.name, next.Servers, test.want)
		}

		if !slices.Equal(removed, test.removed) {
			t.Errorf("%s: removed members = %v, want %v", test.name, removed, test.removed)
		}
	}
}

// Two operators must not be able to restore two clusters from one backup.
func TestOmittedVoters(t *testing.T) {
	for _, test := range []struct {
		name              string
		voterCount, kept  int
		force, wantRefuse bool
	}{
		{name: "two of three", voterCount: 3, kept: 2},
		{name: "one of three", voterCount: 3, kept: 1, wantRefuse: true},
		{name: "two of four", voterCount: 4, kept: 2, wantRefuse: true},
		{name: "one of three with --force", voterCount: 3, kept: 1, force: true},
	} {
		// Dialling these addresses fails at once, because they have no port.
		servers := []raft.Server{
			{ID: "n1", Address: "a"},
			{ID: "n2", Address: "b"},
			{ID: "n3", Address: "c"},
			{ID: "n4", Address: "d"},
		}
		err := RestoreOptions{Force: test.force}.checkOmittedVoters(
			"n1",
			servers[:test.voterCount],
			servers[:test.kept],
		)
		if errors.Is(err, ErrRestoreRefused) != test.wantRefuse {
			t.Errorf("%s: checkOmittedVoters() = %v, want a refusal: %t", test.name, err, test.wantRefuse)
		}
	}
}

func TestRestoreWhileAnOldNodeIsListening(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	address := raft.ServerAddress(listener.Addr().String())
	self := raft.Server{ID: "n1", Address: "a"}
	oldServers := []raft.Server{self, {ID: "n2", Address: address}}
	for _, test := range []struct {
		name       string
		newServers []raft.Server
		wantRefuse bool
	}{
		{"the node is omitted", []raft.Server{self}, true},
		{"the node was restored first", oldServers, false},
		{"the node has moved, and something else has its port", []raft.Server{self, {ID: "n2", Address: "b"}}, false},
		{"its replacement was restored first", []raft.Server{self, {ID: "n3", Address: address}}, false},
	} {
		err := RestoreOptions{Force: true}.checkOmittedVoters("n1", oldServers, test.newServers)
		if errors.Is(err, ErrRestoreRefused) != test.wantRefuse {
			t.Errorf("%s: checkOmittedVoters() = %v, want a refusal: %t", test.name, err, test.wantRefuse)
		}
	}

	if err := checkOthersStopped(t.Context(), "n2", oldServers, ErrRecoverRefused); err != nil {
		t.Errorf("checkOthersStopped(at the node's own address) = %v, want nil", err)
	}
}

// The node has national list 5, and head 5, trust list 5 and 5 leaves of epoch 2 of two provinces.
// Each case changes that into the state of the backup.
func TestDescribeRollback(t *testing.T) {
	const local, foreign trust.Province = "310000", "330000"

	newView := func() *registry.View {
		view := registry.View{National: new(national.Document), Provinces: map[trust.Province]*registry.Province{}}
		view.National.Sequence = 5
		for _, code := range []trust.Province{local, foreign} {
			p := &registry.Province{
				Code:    code,
				IsLocal: code == local,
				Head:    new(head.Document),
				List:    new(list.Indexed),
			}
			p.Head.Epoch, p.Head.Sequence = 2, 5
			p.List.Epoch, p.List.Number = 2, 5
			p.Log.Size = 5
			view.Provinces[code] = p
		}

		return registry.NewView(view)
	}

	for _, test := range []struct {
		name   string
		change func(*registry.View)
		want   string
	}{
		{"the same state", func(*registry.View) {}, ""},
		{"an older national list", func(v *registry.View) { v.National.Sequence-- }, "national list"},
		{"no national list", func(v *registry.View) { v.National = nil }, "national list"},
		{"a missing province", func(v *registry.View) { delete(v.Provinces, foreign) }, "head of 330000"},
		{"an older head", func(v *registry.View) { v.Provinces[local].Head.Sequence-- }, "head of 310000"},
		{"an older epoch", func(v *registry.View) { v.Provinces[local].Head.Epoch-- }, "head of 310000"},
		{"an older trust list", func(v *registry.View) { v.Provinces[local].List.Number-- }, "trust list of 310000"},
		{"no trust list", func(v *registry.View) { v.Provinces[local].List = nil }, "trust list of 310000"},
		{
			"an unpublished revocation is missing",
			func(v *registry.View) { v.Provinces[local].Log.Size-- },
			"drop leaves",
		},
		{
			"a new epoch restarted the numbers of another province",
			func(v *registry.View) {
				p := v.Provinces[foreign]
				p.Head.Epoch, p.Head.Sequence = 3, 1
				p.List.Epoch, p.List.Number = 3, 1
				p.Log.Size = 0
			},
			"",
		},
	} {
		backupView := newView()
		test.change(backupView)
		got := describeRollback(newView(), backupView)
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: describeRollback() = %q, want %q", test.name, got, test.want)
		}
	}

	emptyView := registry.NewView(
		registry.View{Provinces: map[trust.Province]*registry.Province{local: {IsLocal: true}}},
	)
	if got := describeRollback(emptyView, newView()); got != "" {
		t.Errorf("describeRollback(a node that started empty) = %q, want none", got)
	}
}

func TestLostIDs(t *testing.T) {
	for _, test := range []struct {
		name, self string
		lostIDs    []string
		wantText   string
	}{
		{"all others", "n3", []string{"n2", "n1"}, ""},
		{"nobody", "n3", nil, "n1,n2"},
		{"one is forgotten", "n3", []string{"n1"}, "n2 must also be declared lost"},
		{"a typing mistake", "n3", []string{"n1", "n2", "n9"}, `no node "n9"`},
		{"the survivor too", "n3", []string{"n1", "n2", "n3"}, "surviving node"},
		{"the survivor had been removed", "n4", []string{"n1", "n2", "n3"}, "it was removed"},
	} {
		err := RecoverOptions{LostIDs: test.lostIDs}.checkLostIDs(test.self, []string{"n1", "n2", "n3"})
		wantRefusal := test.wantText != ""
		if errors.Is(err, ErrRecoverRefused) != wantRefusal || !strings.Contains(fmt.Sprint(err), test.wantText) {
			t.Errorf("%s: checkLostIDs() = %v, want %q", test.name, err, test.wantText)
		}
	}
}

// The operator chooses the survivor by LastTerm and LastIndex, and must name its members.
func TestInspectionOfALog(t *testing.T) {
	configuration := func(ids ...raft.ServerID) (c raft.Configuration) {
		for _, id := range ids {
			c.Servers = append(c.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
		}

		return c
	}
	change := func(index uint64, ids ...raft.ServerID) *raft.Log {
		return &raft.Log{
			Index: index,
			Term:  3,
			Type:  raft.LogConfiguration,
			Data:  raft.EncodeConfiguration(configuration(ids...)),
		}
	}
	command := func(index, term uint64) *raft.Log { return &raft.Log{Index: index, Term: term} }
	snapshot := &raft.SnapshotMeta{Index: 10, Term: 2, Configuration: configuration("n2", "n1")}

	for _, test := range []struct {
		name     string
		snapshot *raft.SnapshotMeta
		log      []*raft.Log
		want     string
	}{
		{"just restored", snapshot, nil, "term 2, index 10, [n1 n2]"},
		{
			"entries that are not applied yet",
			snapshot,
			[]*raft.Log{command(11, 2), command(12, 3)},
			"term 3, index 12, [n1 n2]",
		},
		{"a snapshot has overtaken the log", snapshot, []*raft.Log{command(4, 1)}, "term 2, index 10, [n1 n2]"},
		{
			"two changes of the members",
			snapshot,
			[]*raft.Log{change(11, "n1"), change(12, "n1", "n3")},
			"term 3, index 12, [n1 n3]",
		},
		{"nothing applied", nil, []*raft.Log{change(1, "n1")}, "term 3, index 1, [n1]"},
	} {
		logs := raft.NewInmemStore()
		if err := logs.StoreLogs(test.log); err != nil {
			t.Fatal(err)
		}

		var inspection Inspection
		servers, err := inspection.load(logs, test.snapshot)
		got := fmt.Sprintf("term %d, index %d, %s",
			inspection.LastTerm, inspection.LastIndex, replica.ServerIDs(servers))
		if err != nil || got != test.want {
			t.Errorf("%s: load() = %s, %v, want %s", test.name, got, err, test.want)
		}
	}
}

// The local Raft log begins at entry 10.
func TestFetchedStateMustReachTheLog(t *testing.T) {
	for stateIndex, want := range map[uint64]error{8: ErrResyncRefused, 9: nil} {
		logs := raft.NewInmemStore()
		if err := logs.StoreLog(&raft.Log{Index: 10, Term: 1}); err != nil {
			t.Fatal(err)
		}

		log, err := replica.OpenLog(replica.Config{LogStore: logs})
		if err != nil {
			t.Fatal(err)
		}

		if err := prepareLogForState(log, store.ArchiveHeader{Index: stateIndex, Term: 1}); !errors.Is(err, want) {
			t.Errorf("prepareLogForState(a state at entry %d) = %v, want %v", stateIndex, err, want)
		}
	}
}

// Two nodes may resync at once. Neither must receive a part of the other's transfer.
func TestStateIsSentToOneNodeInOrder(t *testing.T) {
	for _, test := range []struct {
		name, caller string
		offset       uint64
		hasEnded     bool
		wantChunk    bool
	}{
		{"the next chunk", "n2", stateChunkBytes, false, true},
		{"a skipped chunk", "n2", 2 * stateChunkBytes, false, false},
		{"a node whose transfer was replaced", "n3", stateChunkBytes, false, false},
		{"the transfer has timed out", "n2", stateChunkBytes, true, false},
	} {
		sender := &stateSender{
			receiverID: "n2",
			offset:     stateChunkBytes,
			archive:    io.NopCloser(strings.NewReader("the rest")),
			idleTimer:  time.NewTimer(time.Hour),
		}
		if test.hasEnded {
			sender.endTransfer()
		}

		response, err := sender.handleStateRequest(t.Context(), test.caller, stateRequest{Offset: test.offset})
		if (err == nil) != test.wantChunk || (len(response.Piece) > 0) != test.wantChunk {
			t.Errorf("%s: handleStateRequest() = %q, %v, want a chunk: %t", test.name, response.Piece, err, test.wantChunk)
		}
	}
}

func TestStateThatEndsWithAFullChunk(t *testing.T) {
	sender := &stateSender{
		offset:    stateChunkBytes,
		archive:   io.NopCloser(strings.NewReader("")),
		idleTimer: time.NewTimer(0),
	}
	response, err := sender.handleStateRequest(t.Context(), "", stateRequest{Offset: stateChunkBytes})
	if err != nil || len(response.Piece) > 0 {
		t.Errorf("handleStateRequest() = %q, %v, want an empty last chunk", response.Piece, err)
	}
}
