package consensus

import (
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// An incoming snapshot reports its progress and changes nothing until it is installed. A truncated
// or corrupt one changes nothing at all. The node is sent its own snapshot.
func TestInstalling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		c.revokeHandleInBatch("first", 1)
		c.waitForPublication()
		meta, stream, err := m.replica.Snapshots().Open("state")
		if err != nil {
			t.Fatal(err)
		}

		archive, err := io.ReadAll(stream)
		if err != nil || int64(len(archive)) != meta.Size {
			t.Fatalf("the archive has %d bytes, %v, want %d", len(archive), err, meta.Size)
		}

		stream.Close()
		want := m.stateDigest(t)
		files := len(mustList(t, m.fs.List, "data/state"))
		createSink := func() raft.SnapshotSink {
			sink, err := m.replica.Snapshots().Create(
				1, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil,
			)
			if err != nil {
				t.Fatal(err)
			}

			return sink
		}

		for at := 0; at < len(archive); at += 1 + len(archive)/60 {
			for _, flipBit := range []bool{true, false} {
				bad := append([]byte(nil), archive...)
				if flipBit {
					bad[at] ^= 4
				} else {
					bad = bad[:at]
				}

				sink := createSink()
				if _, err := sink.Write(bad); err != nil || (flipBit && at%2 == 0) {
					sink.Cancel()
				} else if err := sink.Close(); err == nil && at > 0 {
					t.Errorf("Close() with byte %d flipBit=%v = nil, want an error", at, flipBit)
				}

				if m.Health().IncomingSnapshot != nil {
					t.Errorf("after byte %d flipBit=%v a snapshot is still on its way", at, flipBit)
				}
			}
		}

		got := m.stateDigest(t)
		n := len(mustList(t, m.fs.List, "data/state"))
		if got != want {
			t.Errorf("after corrupt snapshots: state digest = %v, want %v", got, want)
		}

		if n != files {
			t.Errorf("after corrupt snapshots: number of files = %v, want %v", n, files)
		}

		sink := createSink()
		if _, err := sink.Write(archive[:len(archive)/2]); err != nil {
			t.Fatal(err)
		}

		synctest.Wait() // the header is read
		progress := m.Health().IncomingSnapshot
		if progress == nil {
			t.Fatal("halfway: IncomingSnapshot is nil")
		}

		if progress.Phase != "receiving" {
			t.Errorf("halfway: Phase = %q, want receiving", progress.Phase)
		}

		if progress.ReceivedBytes != uint64(len(archive)/2) {
			t.Errorf("halfway: ReceivedBytes = %d, want %d", progress.ReceivedBytes, uint64(len(archive)/2))
		}

		if progress.ExpectedBytes != uint64(len(archive)) {
			t.Errorf("halfway: ExpectedBytes = %d, want %d", progress.ExpectedBytes, uint64(len(archive)))
		}

		if progress.Index != meta.Index {
			t.Errorf("halfway: Index = %v, want %v", progress.Index, meta.Index)
		}

		if _, err := sink.Write(archive[len(archive)/2:]); err != nil {
			t.Fatal(err)
		}

		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}

		if progress := m.Health().IncomingSnapshot; progress.Phase != "installing" {
			t.Errorf("phase of a whole snapshot = %q, want %q", progress.Phase, "installing")
		}

		if got := m.stateDigest(t); got != want {
			t.Errorf("the state before the snapshot is installed = %s, want %s", got, want)
		}
	})
}
