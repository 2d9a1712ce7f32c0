package national

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// Limits of texts and network addresses in lists.
const (
	MaxTextRunes    = 128 // a name
	MaxReasonRunes  = 256
	MaxTypeBytes    = 128 // a credential type or a pattern of them
	MaxPeers        = 64
	MaxPeerIDBytes  = 128
	MaxPeerAddrs    = 16
	MaxAddressBytes = 256
)

// CheckText validates display text. It must have 1 to 128 printable characters (no line breaks or
// direction marks) and no space at either end. The refusal is Malformed, and its detail starts with at.
func CheckText(at, s string) error {
	if s == "" {
		return trust.BadField(at, "is empty")
	}

	return checkText(at, s, MaxTextRunes)
}

// CheckReason is CheckText for a reason, which may be empty and has up to 256 characters.
func CheckReason(at, s string) error { return checkText(at, s, MaxReasonRunes) }

func checkText(at, s string, maxRunes int) error {
	if len(s) > maxRunes*utf8.UTFMax || utf8.RuneCountInString(s) > maxRunes {
		return trust.BadField(at, "longer than %d characters", maxRunes)
	}

	if !utf8.ValidString(s) {
		return trust.BadField(at, "is not UTF-8")
	}

	if r, found := characters.FindUnprintable(s); found {
		return trust.BadField(at, "contains the unprintable character %U", r)
	}

	if characters.HasSurroundingSpace(s) {
		return trust.BadField(at, "begins or ends with space")
	}

	return nil
}

// ValidType reports whether s has the form of a credential type: 1 to 128 printable ASCII
// characters without space, quotation mark, backslash and *.
func ValidType(s string) bool {
	return s != "" && len(s) <= MaxTypeBytes && visibleASCII(s) && !strings.ContainsAny(s, `"*\`)
}

// CheckPeers validates the number and syntax of peers. Ids must be unique and alphanumeric, and
// addresses must be visible ASCII starting with a slash. It does not check that an address can be
// dialled. The refusal is Malformed, and its detail starts with at.
func CheckPeers(at string, peers []Peer) error {
	if len(peers) > MaxPeers {
		return trust.BadField(at, "%d peers, want at most %d", len(peers), MaxPeers)
	}

	seen := make(map[string]bool, len(peers))
	for i, peer := range peers {
		here := fmt.Sprintf("%s[%d]", at, i)
		if !characters.ConsistsOf(peer.ID, characters.Alphanumeric, MaxPeerIDBytes) {
			return trust.BadField(here+".id", "%.40q, want 1 to %d letters and digits", peer.ID, MaxPeerIDBytes)
		}

		if seen[peer.ID] {
			return trust.BadField(here+".id", "%s appears twice", peer.ID)
		}

		seen[peer.ID] = true
		if len(peer.Addrs) > MaxPeerAddrs {
			return trust.BadField(here+".addrs", "%d addresses, want at most %d", len(peer.Addrs), MaxPeerAddrs)
		}

		for j, addr := range peer.Addrs {
			if !validAddress(addr) {
				return trust.BadField(
					fmt.Sprintf("%s.addrs[%d]", here, j),
					"%.60q, want a multiaddress of at most %d bytes",
					addr, MaxAddressBytes,
				)
			}
		}
	}

	return nil
}

func validAddress(s string) bool {
	if len(s) < 2 || len(s) > MaxAddressBytes || s[0] != '/' || !visibleASCII(s) {
		return false
	}

	return !strings.Contains(s, "/p2p/") && !strings.Contains(s, "/ipfs/") // the id has its own field
}

func visibleASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r >= 0x7f })
}
