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
// direction marks) and no space at either end. The refusal is Malformed, and its detail starts with
// path.
func CheckText(path, s string) error {
	if s == "" {
		return trust.BadField(path, "is empty")
	}

	return checkText(path, s, MaxTextRunes)
}

// CheckReason is CheckText for a reason, which may be empty and has up to 256 characters.
func CheckReason(path, s string) error { return checkText(path, s, MaxReasonRunes) }

func checkText(path, text string, maxRunes int) error {
	if len(text) > maxRunes*utf8.UTFMax || utf8.RuneCountInString(text) > maxRunes {
		return trust.BadField(path, "must be at most %d characters", maxRunes)
	}

	if !utf8.ValidString(text) {
		return trust.BadField(path, "is not valid UTF-8")
	}

	if r, found := characters.FindUnprintable(text); found {
		return trust.BadField(path, "contains the unprintable character %U", r)
	}

	if characters.HasSurroundingSpace(text) {
		return trust.BadField(path, "must not begin or end with a space")
	}

	return nil
}

// IsValidType reports whether s has the form of a credential type: 1 to 128 printable ASCII
// characters without space, quotation mark, backslash and *.
func IsValidType(s string) bool {
	return s != "" && len(s) <= MaxTypeBytes && isVisibleASCII(s) && !strings.ContainsAny(s, `"*\`)
}

// CheckPeers validates the number and syntax of peers. Ids must be unique and alphanumeric, and
// addresses must be visible ASCII starting with a slash. It does not check that an address can be
// dialled. The refusal is Malformed, and its detail starts with path.
func CheckPeers(path string, peers []Peer) error {
	if len(peers) > MaxPeers {
		return trust.BadField(path, "has %d peers, must have at most %d", len(peers), MaxPeers)
	}

	seenIDs := make(map[string]bool, len(peers))
	for i, peer := range peers {
		peerPath := fmt.Sprintf("%s[%d]", path, i)
		if !characters.ConsistsOf(peer.ID, characters.Alphanumeric, MaxPeerIDBytes) {
			return trust.BadField(peerPath+".id", "invalid value %.40q: must be 1 to %d letters and digits",
				peer.ID, MaxPeerIDBytes)
		}

		if seenIDs[peer.ID] {
			return trust.BadField(peerPath+".id", "%s appears twice", peer.ID)
		}

		seenIDs[peer.ID] = true
		if len(peer.Addrs) > MaxPeerAddrs {
			return trust.BadField(peerPath+".addrs", "has %d addresses, must have at most %d",
				len(peer.Addrs), MaxPeerAddrs)
		}

		for j, addr := range peer.Addrs {
			if !isValidPeerAddress(addr) {
				return trust.BadField(fmt.Sprintf("%s.addrs[%d]", peerPath, j),
					"invalid address %.60q: must be a multiaddress of at most %d bytes", addr, MaxAddressBytes)
			}
		}
	}

	return nil
}

func isValidPeerAddress(s string) bool {
	if len(s) < 2 || len(s) > MaxAddressBytes || s[0] != '/' || !isVisibleASCII(s) {
		return false
	}

	return !strings.Contains(s, "/p2p/") && !strings.Contains(s, "/ipfs/") // the id has its own field
}

func isVisibleASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r >= 0x7f })
}
