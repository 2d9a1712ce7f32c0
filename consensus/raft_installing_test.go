package consensus

import (
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// An incoming snapshot reports its progress and changes nothing until it is installed. A truncated
// or corrupt one changes nothing at all.
func TestInstalling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		m := c.leader()
		c.push(1, "first")
		c.published()
		meta, stream, err := m.replica.Snapshots().Open("state")
		if err != nil {
			t.Fatal(err)
		}

		archive, err := io.ReadAll(stream)
		if err != nil || int64(len(archive)) != meta.Size {
			t.Fatalf("the archive has %d bytes, %v, want %d", len(archive), err, meta.Size)
		}

		stream.Close()
		want := m.digest(t)
		files := len(must(t, m.fs.List, "data/state"))
		create := func() raft.SnapshotSink {
			s, err := m.replica.Snapshots().Create(
				1, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil,
			)
			if err != nil {
				t.Fatal(err)
			}

			return s
		}

		for at := 0; at < len(archive); at += 1 + len(archive)/60 {
			for _, spoil := range []bool{true, false} {
				bad := append([]byte(nil), archive...)
				if spoil {
					bad[at] ^= 4
				} else {
					bad = bad[:at]
				}

				s := create()
				if _, err := s.Write(bad); err != nil || (spoil && at%2 == 0) {
					s.Cancel()
				} else if err := s.Close(); err == nil && at > 0 {
					t.Errorf("Close() with byte %d spoilt=%v = nil, want an error", at, spoil)
				}

				if m.Health().IncomingSnapshot != nil {
					t.Errorf("after byte %d spoilt=%v a snapshot is still on its way", at, spoil)
				}
			}
		}

		got := m.digest(t)
		n := len(must(t, m.fs.List, "data/state"))
		if got != want {
			t.Errorf("after corrupt snapshots: state digest = %v, want %v", got, want)
		}

		if n != files {
			t.Errorf("after corrupt snapshots: number of files = %v, want %v", n, files)
		}

		s := create()
		if _, err := s.Write(archive[:len(archive)/2]); err != nil {
			t.Fatal(err)
		}

		synctest.Wait() // the header is read
		now := m.Health().IncomingSnapshot
		if now == nil {
			t.Fatal("halfway: IncomingSnapshot is nil")
		}

		if now.Phase != "receiving" {
			t.Errorf("halfway: Phase = %q, want receiving", now.Phase)
		}

		if now.ReceivedBytes != uint64(len(archive)/2) {
			t.Errorf("halfway: ReceivedBytes = %d, want %d", now.ReceivedBytes, uint64(len(archive)/2))
		}

		if now.ExpectedBytes != uint64(len(archive)) {
			t.Errorf("halfway: ExpectedBytes = %d, want %d", now.ExpectedBytes, uint64(len(archive)))
		}

		if now.Index != meta.Index {
			t.Errorf("halfway: Index = %v, want %v", now.Index, meta.Index)
		}

		if _, err := s.Write(archive[len(archive)/2:]); err != nil {
			t.Fatal(err)
		}

		if err := s.Close(); err != nil {
			t.Fatal(err)
		}

		if now := m.Health().IncomingSnapshot; now.Phase != "installing" {
			t.Errorf("phase of a whole snapshot = %q, want %q", now.Phase, "installing")
		}

		if got := m.digest(t); got != want {
			t.Errorf("the state before the snapshot is installed = %s, want %s", got, want)
		}
	})
}
