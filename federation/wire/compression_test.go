package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/hutong-project/hutong/federation/zstdframe"
	"github.com/hutong-project/hutong/trust"
)

func pushOf(leaf []byte) *Push { return &Push{Head: []byte{1}, List: []byte{}, Leaves: [][]byte{leaf}} }

func withLengthPrefix(body []byte) *bytes.Reader {
	return bytes.NewReader(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
}

// A limitedScope grants reservations until freeBytes is used up.
type limitedScope struct{ freeBytes int }

func (s *limitedScope) ReserveMemory(size int, _ uint8) error {
	if size > s.freeBytes {
		return errors.New("limit reached")
	}

	s.freeBytes -= size
	return nil
}

func TestWhichMessagesAreCompressed(t *testing.T) {
	noise := make([]byte, 20_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for name, test := range map[string]struct {
		id             protocol.ID
		leaf           []byte
		wantCompressed bool
	}{
		"many similar events":    {"/hutong/head/4", make([]byte, 20_000), true},
		"a single revocation":    {"/hutong/head/4", make([]byte, 300), false},
		"nothing to gain":        {"/hutong/head/4", noise, false},
		"to a peer of version 3": {"/hutong/head/3", make([]byte, 20_000), false},
	} {
		sent := pushOf(test.leaf)
		writer, reader := HeadProtocol.NewCodec(test.id), HeadProtocol.NewCodec(test.id)
		var stream bytes.Buffer
		if err := writer.Write(&stream, sent); err != nil {
			t.Fatalf("%s: Write() = %v", name, err)
		}

		body, plainBody := stream.Bytes()[lengthPrefixSize:], must(encode(sent))
		if got := !bytes.Equal(body, plainBody); got != test.wantCompressed {
			t.Errorf("%s: compressed = %v, want %v", name, got, test.wantCompressed)
		}

		received := new(Push)
		if err := reader.Read(&stream, unlimitedScope{}, received); err != nil || !reflect.DeepEqual(received, sent) {
			t.Errorf("%s: Read() = %v, want the message that was written", name, err)
		}

		if want := len(plainBody) - len(body); writer.SavedBytes() != want || reader.SavedBytes() != want {
			t.Errorf("%s: SavedBytes() = %d and %d, want %d", name, writer.SavedBytes(), reader.SavedBytes(), want)
		}
	}
}

func TestInvalidCompressedMessagesAreRefused(t *testing.T) {
	plainBody := must(encode(pushOf(make([]byte, 20_000))))
	valid := zstdframe.Compress(plainBody)
	const undeclaredSize = "\x28\xb5\x2f\xfd\x00\x00\x31\x00\x00\x84\x41\x01\x40\x00\x80" // the shortest push
	for name, test := range map[string]struct {
		id   protocol.ID
		body []byte
		want trust.RefusalCode
	}{
		"in version 3":     {"/hutong/head/3", valid, trust.Malformed},
		"beyond the limit": {"/hutong/head/4", zstdframe.Compress(make([]byte, new(Push).maxSize()+1)), trust.TooLarge},
		"no declared size": {"/hutong/head/4", []byte(undeclaredSize), trust.Malformed},
		"truncated":        {"/hutong/head/4", valid[:len(valid)-1], trust.Malformed},
		"compressed twice": {"/hutong/head/4", zstdframe.Compress(valid), trust.Malformed},
		"trailing byte":    {"/hutong/head/4", zstdframe.Compress(append(plainBody, 0)), trust.Malformed},
	} {
		err := HeadProtocol.NewCodec(test.id).Read(withLengthPrefix(test.body), unlimitedScope{}, new(Push))
		if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != test.want {
			t.Errorf("%s: Read() = %v, want %s", name, err, test.want)
		}
	}
}

// A small frame must neither use memory that was not reserved, nor escape the budget by being invalid.
func TestCompressedFrameCountsWithItsContent(t *testing.T) {
	const size = MaxLeavesBytes
	body := zstdframe.Compress(make([]byte, size))
	neededBytes := len(body) + frameCopies*size
	for _, freeBytes := range []int{neededBytes - 1, neededBytes} {
		codec := LogProtocol.NewCodec(LogProtocol.CompressedID)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := codec.Read(withLengthPrefix(body), &limitedScope{freeBytes}, new(LogResponse))
		runtime.ReadMemStats(&after)

		wantBusy := freeBytes < neededBytes
		if err == nil || errors.Is(err, ErrBusy) != wantBusy {
			t.Errorf("Read() with %d free bytes = %v, want an error with busy = %v", freeBytes, err, wantBusy)
		}

		if allocated := after.TotalAlloc - before.TotalAlloc; wantBusy && allocated > size/16 {
			t.Errorf("Read() allocated %d bytes without a reservation", allocated)
		}

		if got := len(body) + codec.SavedBytes(); got != size {
			t.Errorf("the frame counts as %d bytes, want %d", got, size)
		}
	}
}

func TestPeerNeedsOneOfBothVersions(t *testing.T) {
	for served, want := range map[protocol.ID]string{
		"/hutong/head/2": "only version 2 of this protocol, but this node uses version 4",
		"/hutong/head/3": "",
		"/hutong/head/4": "",
		"/hutong/head/5": "only version 5 of this protocol, but this node uses version 4",
	} {
		err := HeadProtocol.CheckPeerVersion([]protocol.ID{served})
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("CheckPeerVersion(%s) = %v, want %q", served, err, want)
		}
	}
}
