package state

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/trust"
)

// The encoding of a command is part of the Raft log. Changing it requires a new version.
func TestCommandBytes(t *testing.T) {
	got, err := EncodeCommand(&PrepareHead{Now: 946684800})
	want := "830104811a386d4380"
	if err != nil || fmt.Sprintf("%x", got) != want {
		t.Errorf("EncodeCommand(PrepareHead) = %x, %v, want %s", got, err, want)
	}
}

func TestDecodeRefuses(t *testing.T) {
	const versionOffset, kindOffset, unassignedKind = 1, 2, 23
	good, err := EncodeCommand(&PrepareHead{Now: 1})
	if err != nil {
		t.Fatal(err)
	}

	newer := bytes.Clone(good)
	kind := bytes.Clone(good)
	newer[versionOffset] = 2
	kind[kindOffset] = unassignedKind
	for name, tc := range map[string]struct {
		raw         []byte
		wantUnknown bool
	}{
		"nothing":       {wantUnknown: false},
		"cut":           {raw: good[:len(good)-1], wantUnknown: false},
		"longer":        {raw: append(bytes.Clone(good), 0), wantUnknown: false},
		"newer version": {raw: newer, wantUnknown: true},
		"other kind":    {raw: kind, wantUnknown: true},
		"too large":     {raw: make([]byte, MaxCommandBytes+1), wantUnknown: false},
	} {
		t.Run(name, func(t *testing.T) {
			body, err := DecodeCommand(tc.raw)
			if err == nil || errors.Is(err, ErrUnknownCommand) != tc.wantUnknown {
				t.Errorf("DecodeCommand(%s) = %v, %v, want an error, ErrUnknownCommand: %v", name, body, err, tc.wantUnknown)
			}
		})
	}

	if _, err := EncodeCommand("text"); err == nil {
		t.Errorf("EncodeCommand(a string) = nil, want an error")
	}
}

func TestReplyRoundTrip(t *testing.T) {
	for name, want := range map[string]Reply{
		"applied":      {Index: 7},
		"refused":      {Index: 8, Outcome: Refused, Code: trust.Rollback, Detail: "below"},
		"wrong number": {Index: 9, Outcome: WrongNumber, Detail: "A", GotNumber: 3, ExpectedNumber: 2},
		"with a receipt": {
			Index: 10,
			Receipts: []Receipt{{
				Authority:  "A",
				Number:     1,
				Position:   2,
				RecordedAt: 3,
				RaftIndex:  10,
				Digest:     trust.Digest{1},
			}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := DecodeReply(want.Encode())
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("DecodeReply(Encode(%+v)) = %+v, %v", want, got, err)
			}
		})
	}

	wrong := Reply{Outcome: WrongNumber, Detail: "A", GotNumber: 3, ExpectedNumber: 2}.Err()
	var number *BatchNumberError
	refusal, ok := trust.AsRefusal(wrong)
	if !ok {
		t.Fatalf("Err() = %v, want a refusal", wrong)
	}

	if refusal.Code != trust.WrongNumber {
		t.Errorf("refusal code = %v, want %v", refusal.Code, trust.WrongNumber)
	}

	if !errors.As(wrong, &number) {
		t.Fatalf("Err() = %v, want a BatchNumberError", wrong)
	}

	if number.Expected != 2 {
		t.Errorf("Expected = %d, want 2", number.Expected)
	}
}

func FuzzReply(f *testing.F) {
	f.Add(Reply{Index: 1, Outcome: Refused, Code: trust.Rollback}.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := DecodeReply(b); err == nil {
			if again, err := DecodeReply(r.Encode()); err != nil || !reflect.DeepEqual(again.Encode(), r.Encode()) {
				t.Errorf("DecodeReply(Encode(x)) differs for %x: %v", b, err)
			}
		}
	})
}

// Every command has its own number and Go type. Its zero value can be applied to two initially
// empty state machines, whose digests stay equal.
func TestCommandTable(t *testing.T) {
	p := newMachinePair(t)
	for i := range commandDefinitions {
		def := &commandDefinitions[i]
		body := reflect.New(def.bodyType.Elem()).Interface()
		if def.kind.definition() != def {
			t.Errorf("command %d, a %T, shares its number with another", def.kind, body)
		}

		if definitionOf(body) != def {
			t.Errorf("command %d, a %T, shares its type with another", def.kind, body)
		}

		if piece, ok := body.(*CommandFragment); ok {
			piece.Count = 2
		}

		p.applyToBoth(body)
		if !p.hasEqualDigests() {
			t.Errorf("two machines disagree about a %T", body)
		}
	}
}

// The compiler cannot tell that a command with a time is missing its proposedAt method.
func TestCommandTime(t *testing.T) {
	for _, def := range commandDefinitions {
		body := reflect.New(def.bodyType.Elem())
		var want trust.Time
		if now := body.Elem().FieldByName("Now"); now.IsValid() {
			want = 946684800
			now.Set(reflect.ValueOf(want))
		}

		_, isTimed := body.Interface().(timedCommand)
		if hasNow := want != 0; isTimed != hasNow {
			t.Errorf("%s: has a proposedAt method = %t, has a field Now = %t, want both or neither",
				def.kind, isTimed, hasNow)
		}

		if got := CommandTime(body.Interface()); got != want {
			t.Errorf("CommandTime(%s) = %d, want %d", def.kind, got, want)
		}
	}
}
