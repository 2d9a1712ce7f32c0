// Package pattern recognizes the codes that provinces and ministries show in their own apps or
// print on paper, such as Shanghai's 随申码.
//
// Such a code carries nothing that another province can verify, so recognizing it only says whom to
// ask. Its shape is data in signed lists: the national list grants a member a prefix, called a
// start, and the member's trust list describes the codes with that start.
//
// A live code, one that an app shows for a short time, is a bearer secret. That is why a member
// needs a grant before codes are sent to it, and why nothing in this package repeats a code in an
// error or keeps it. docs/formats/code-patterns.md specifies the rules.
package pattern

import (
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// Limits. Lengths are in bytes.
const (
	MaxCodeBytes     = 4096 // the largest code known, CTID's
	MinCodeBytes     = 6
	MaxBareCodeBytes = 256 // a code without a start
	MaxStartBytes    = 128
	MaxEndBytes      = 16
	MaxIDBytes       = 32
	MaxNameBytes     = 128
	MaxPatterns      = 32 // patterns per list, and grants per member
)

// A Kind says what showing a code proves.
type Kind string

// The kinds.
const (
	Live    Kind = "live"    // an app shows it for a short time to its signed-in holder
	Printed Kind = "printed" // it is on paper, and anyone can copy or compute it
)

// An Alphabet names the characters between a code's start and its end.
type Alphabet string

// The alphabets.
const (
	Digits       Alphabet = "digits"
	Hex          Alphabet = "hex" // in either case
	Alphanumeric Alphabet = "alphanumeric"
	Base64       Alphabet = "base64" // both alphabets of RFC 4648, and =
	ASCII        Alphabet = "ascii"  // ! to ~
	Text         Alphabet = "text"   // printable UTF-8
	Bytes        Alphabet = "bytes"  // anything; only after a start
)

// Alphabets lists all alphabets.
var Alphabets = []Alphabet{Digits, Hex, Alphanumeric, Base64, ASCII, Text, Bytes}

// containsAll reports whether every character of s is in the alphabet. It returns false for an
// unknown alphabet.
func (a Alphabet) containsAll(s string) bool {
	switch a {
	case Digits:
		return strings.TrimLeft(s, characters.Digits) == ""
	case Hex:
		return strings.TrimLeft(s, characters.Digits+"abcdefABCDEF") == ""
	case Alphanumeric:
		return strings.TrimLeft(s, characters.Alphanumeric) == ""
	case Base64:
		return strings.TrimLeft(s, characters.Alphanumeric+"+/-_=") == ""
	case ASCII:
		return !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
	case Text:
		_, found := characters.FindUnprintable(s)
		return !found
	}

	return a == Bytes
}

// A Pattern is the shape of one kind of code.
type Pattern struct {
	ID        string   `json:"id"`        // unique in its list, 1–32 of [a-z0-9.-]
	Name      string   `json:"name"`      // as the holder knows it, such as 随申码
	Start     string   `json:"start"`     // exactly a granted start; empty for a code without one
	MinLength int      `json:"minLength"` // bytes of the whole code, with start and end
	MaxLength int      `json:"maxLength"`
	Alphabet  Alphabet `json:"alphabet"`
	End       string   `json:"end,omitzero"`
	Kind      Kind     `json:"kind"`
}

// Matches reports whether code has the shape that p describes. Only Set.Recognize says whose code
// it is.
func (p *Pattern) Matches(code string) bool {
	if len(code) < p.MinLength || len(code) > p.MaxLength {
		return false
	}

	rest, hasStart := strings.CutPrefix(code, p.Start)
	rest, hasEnd := strings.CutSuffix(rest, p.End)
	return hasStart && hasEnd && p.Alphabet.containsAll(rest)
}

// A Grant, in the national list, lets a member list patterns with exactly this start. A longer
// start is not allowed, because it would take precedence over another member with the same grant.
type Grant struct {
	Start string `json:"start"` // empty: codes without a start, such as bare numbers
	Kind  Kind   `json:"kind"`  // Live allows both kinds
}

// CheckGranted returns an OverClaim refusal unless one of grants allows p.
func (p *Pattern) CheckGranted(grants []Grant) error {
	for _, g := range grants {
		switch {
		case g.Start != p.Start:
		case g.Kind == Live || p.Kind == Printed:
			return nil
		default:
			return trust.Refuse(trust.OverClaim, "code %s is live, but the start %q is granted only for printed codes",
				p.ID, p.Start)
		}
	}

	return trust.Refuse(trust.OverClaim, "code %s: the national list does not grant the start %q", p.ID, p.Start)
}

// Ministries is the member that the codes of ministries belong to.
const Ministries trust.Province = "100000"

// An OutsideCode is a pattern in the national list that describes the codes of a ministry that has
// not joined. Such codes are never sent anywhere.
type OutsideCode struct {
	Pattern Pattern `json:"pattern"`
	App     string  `json:"app"` // the official app or site that checks them
}
