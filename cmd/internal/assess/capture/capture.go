// Package capture shows an assessor which protocols and cipher suites a node really uses. It reads
// a packet capture with tshark and counts the TCP connections by protocol and algorithm. It
// decrypts nothing and verifies no signature. A summary has no addresses, names or content, so it
// can be handed over.
package capture

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A Protocol says how a connection began.
type Protocol string

// The protocols.
const (
	TLCP    Protocol = "tlcp"    // ServerHello with version 0x0101
	TLS     Protocol = "tls"     // ServerHello with any other version
	Other   Protocol = "other"   // the server sent data without a ServerHello
	Refused Protocol = "refused" // the server sent only a TLCP alert
	Unknown Protocol = "unknown" // the start or the server's response is missing
)

const (
	maxConnections = 200_000
	maxLineBytes   = 4 << 20
	maxAlgorithms  = 16 // for each group
	alertBytes     = 7  // the size of a record with one unencrypted alert
)

var (
	errInvalidOutput    = errors.New("the output of tshark is malformed or has too many connections")
	errTruncatedPackets = errors.New("the capture contains truncated packets; capture again with tcpdump -s 0")
)

// A ConnectionKind is what the connections of a ConnectionGroup have in common.
type ConnectionKind struct {
	Port     int      `json:"port"` // of the server; 0 if unknown
	Protocol Protocol `json:"protocol"`
	Version  string   `json:"version,omitzero"` // of the ServerHello, such as 0x0101
	Suite    string   `json:"suite,omitzero"`   // such as 0xe053
}

// A ConnectionGroup counts the connections of one kind.
type ConnectionGroup struct {
	ConnectionKind
	Connections int      `json:"connections"`
	Mutual      int      `json:"mutual"`              // connections in which the client sent a CertificateVerify
	Own         int      `json:"own"`                 // connections that used one of the certificates passed to Read
	Algorithms  []string `json:"algorithms,omitzero"` // object identifiers of the certificates' keys and signatures
}

// A Summary describes one file. It omits connections without data.
type Summary struct {
	Digest  trust.Digest      `json:"digest"` // SM3 of the file
	From    trust.Time        `json:"from,omitzero"`
	Packets int               `json:"packets"`
	NotTCP  int               `json:"notTCP"` // packets that were not examined
	Groups  []ConnectionGroup `json:"groups"`
}

var tsharkFields = []string{
	"frame.time_epoch", "tcp.stream", "tcp.srcport", "tcp.dstport", "tcp.flags", "tcp.len", "tcp.payload",
	"tls.handshake.type", "tls.handshake.version", "tls.handshake.ciphersuite", "tls.handshake.certificate",
	"x509af.algorithm.id", "frame.len", "frame.cap_len",
}

// Read summarizes a pcap or pcapng file of up to 200,000 connections. nodeCertDigests lists the
// digests of the certificates that ConnectionGroup.Own counts. Read fails if tshark is missing or
// cannot read the whole file, or if a packet is truncated.
func Read(ctx context.Context, path string, nodeCertDigests []trust.Digest) (*Summary, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	cmd := exec.CommandContext(
		ctx, "tshark", "-n", "-r", "-", "-d", "tcp.port==1-65535,tls", "-o", "tcp.reassemble_out_of_order:TRUE",
		"-T", "fields",
	)
	for _, f := range tsharkFields {
		cmd.Args = append(cmd.Args, "-e", f)
	}

	hash := sm3.New()

	// The minimal environment keeps passphrases and personal preferences away from tshark.
	cmd.Stdin = io.TeeReader(file, hash)
	cmd.Env = []string{"HOME=/nonexistent"}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("reading %s with tshark: %w", path, err)
	}

	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("reading %s with tshark: %w", path, err)
	}

	summary, err := summarize(out, nodeCertDigests)
	if err != nil {
		cancel()
	}

	waitErr := cmd.Wait()
	if err == nil {
		err = waitErr
	}

	if errors.As(err, new(*exec.ExitError)) && ctx.Err() == nil {
		return nil, fmt.Errorf("tshark cannot read %s; it must be a complete pcap or pcapng file, so stop the capture first: %w",
			path, err)
	} else if err != nil {
		return nil, fmt.Errorf("reading %s with tshark: %w", path, err)
	}

	summary.Digest = trust.Digest(hash.Sum(nil))
	return summary, nil
}

// A packet maps tshark fields to their comma-separated values.
type packet map[string]string

func (p packet) values(field string) []string {
	return strings.FieldsFunc(p[field], func(r rune) bool { return r == ',' })
}

func (p packet) intValue(field string) int {
	integerPart, _, _ := strings.Cut(p[field], ".")
	n, _ := strconv.ParseUint(integerPart, 0, 32) // 0 if the field is missing
	return int(n)
}

func summarize(tsharkOutput io.Reader, nodeCertDigests []trust.Digest) (*Summary, error) {
	summary := new(Summary)
	connectionsByStream := map[string]*ConnectionGroup{}
	scanner := bufio.NewScanner(tsharkOutput)
	scanner.Buffer(nil, maxLineBytes)
	for scanner.Scan() {
		values := bytes.Split(scanner.Bytes(), []byte("\t"))
		pkt := packet{}
		if len(values) != len(tsharkFields) || len(connectionsByStream) > maxConnections {
			return nil, errInvalidOutput
		}

		for i, f := range tsharkFields {
			pkt[f] = string(values[i])
		}

		// Half a ServerHello would count as a different protocol.
		if pkt.intValue("frame.cap_len") < pkt.intValue("frame.len") {
			return nil, errTruncatedPackets
		}

		summary.Packets++
		summary.From = cmp.Or(summary.From, trust.Time(pkt.intValue("frame.time_epoch")))
		streamID := pkt["tcp.stream"]
		if streamID == "" {
			summary.NotTCP++
			continue
		}

		if connectionsByStream[streamID] == nil {
			connectionsByStream[streamID] = new(ConnectionGroup)
		}

		connectionsByStream[streamID].addPacket(pkt, nodeCertDigests)
	}

	summary.Groups = groupByKind(connectionsByStream)
	return summary, scanner.Err()
}

// addPacket adds a packet to a group that represents a single connection.
func (g *ConnectionGroup) addPacket(pkt packet, nodeCertDigests []trust.Digest) {
	const (
		syn               = 0x02
		ack               = 0x10
		alertPrefixHex    = "150101"
		serverHello       = "2"
		certificateVerify = "15"
	)
	if pkt.intValue("tcp.flags")&(syn|ack) == syn {
		g.Port = pkt.intValue("tcp.dstport")
	}

	srcPort := pkt.intValue("tcp.srcport")
	payloadSize := pkt.intValue("tcp.len")
	handshakeTypes := pkt.values("tls.handshake.type")
	switch {
	case payloadSize == 0:
		return
	case g.Version != "":
	case slices.Contains(handshakeTypes, serverHello):
		g.ConnectionKind = ConnectionKind{
			srcPort,
			TLS,
			pkt["tls.handshake.version"],
			pkt["tls.handshake.ciphersuite"],
		}
		if g.Version == "0x0101" {
			g.Protocol = TLCP
		}
	case srcPort != g.Port:
		g.Protocol = cmp.Or(g.Protocol, Unknown)
	case g.Protocol != Other && payloadSize == alertBytes && strings.HasPrefix(pkt["tcp.payload"], alertPrefixHex):
		// tshark misses an alert after plaintext
		g.Protocol = Refused
	default:
		g.Protocol = Other
	}

	if slices.Contains(handshakeTypes, certificateVerify) {
		g.Mutual = 1
	}

	for _, text := range pkt.values("tls.handshake.certificate") {
		if der, err := hex.DecodeString(text); err == nil && slices.Contains(nodeCertDigests, sm3.Sum(der)) {
			g.Own = 1
		}
	}

	g.addAlgorithms(pkt.values("x509af.algorithm.id"))
}

func (g *ConnectionGroup) addAlgorithms(ids []string) {
	merged := slices.Concat(g.Algorithms, ids)
	slices.Sort(merged)
	merged = slices.Compact(merged)
	g.Algorithms = merged[:min(len(merged), maxAlgorithms)]
}

func groupByKind(connectionsByStream map[string]*ConnectionGroup) []ConnectionGroup {
	groups := map[ConnectionKind]ConnectionGroup{}
	for _, conn := range connectionsByStream {
		if g := groups[conn.ConnectionKind]; conn.Protocol != "" {
			g.addAlgorithms(conn.Algorithms)
			groups[conn.ConnectionKind] = ConnectionGroup{
				conn.ConnectionKind,
				g.Connections + 1,
				g.Mutual + conn.Mutual,
				g.Own + conn.Own,
				g.Algorithms,
			}
		}
	}

	return slices.SortedFunc(maps.Values(groups), func(a, b ConnectionGroup) int {
		return cmp.Or(
			a.Port-b.Port,
			cmp.Compare(a.Protocol, b.Protocol),
			cmp.Compare(a.Version+a.Suite, b.Version+b.Suite),
		)
	})
}
