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

// A Kind is what the connections of a Group have in common.
type Kind struct {
	Port     int      `json:"port"` // of the server; 0 if unknown
	Protocol Protocol `json:"protocol"`
	Version  string   `json:"version,omitzero"` // of the ServerHello, such as 0x0101
	Suite    string   `json:"suite,omitzero"`   // such as 0xe053
}

// A Group counts the connections of one kind.
type Group struct {
	Kind
	Connections int      `json:"connections"`
	Mutual      int      `json:"mutual"`              // connections in which the client sent a CertificateVerify
	Own         int      `json:"own"`                 // connections that used one of the certificates passed to Read
	Algorithms  []string `json:"algorithms,omitzero"` // object identifiers of the certificates' keys and signatures
}

// A Summary describes one file. It omits connections without data.
type Summary struct {
	Digest  trust.Digest `json:"digest"` // SM3 of the file
	From    trust.Time   `json:"from,omitzero"`
	Packets int          `json:"packets"`
	NotTCP  int          `json:"notTCP"` // packets that were not examined
	Groups  []Group      `json:"groups"`
}

var tsharkFields = []string{
	"frame.time_epoch", "tcp.stream", "tcp.srcport", "tcp.dstport", "tcp.flags", "tcp.len", "tcp.payload",
	"tls.handshake.type", "tls.handshake.version", "tls.handshake.ciphersuite", "tls.handshake.certificate",
	"x509af.algorithm.id", "frame.len", "frame.cap_len",
}

// Read summarizes a pcap or pcapng file of up to 200,000 connections. nodeCerts lists the digests
// of the certificates that Group.Own counts. Read fails if tshark is missing or cannot read the
// whole file, or if a packet is truncated.
func Read(ctx context.Context, path string, nodeCerts []trust.Digest) (*Summary, error) {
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
	if err == nil {
		err = cmd.Start()
	}

	if err != nil {
		return nil, fmt.Errorf("reading %s with tshark: %w", path, err)
	}

	summary, err := summarize(out, nodeCerts)
	if err != nil {
		cancel()
	}

	waitErr := cmd.Wait()
	if err == nil {
		err = waitErr
	}

	if errors.As(err, new(*exec.ExitError)) && ctx.Err() == nil {
		return nil, fmt.Errorf(
			"tshark cannot read %s; it must be a complete pcap or pcapng file, so stop the capture first: %w",
			path, err,
		)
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

func (p packet) number(field string) int {
	integerPart, _, _ := strings.Cut(p[field], ".")
	n, _ := strconv.ParseUint(integerPart, 0, 32) // 0 if the field is missing
	return int(n)
}

func summarize(lines io.Reader, nodeCerts []trust.Digest) (*Summary, error) {
	summary := new(Summary)
	streams := map[string]*Group{}
	scanner := bufio.NewScanner(lines)
	scanner.Buffer(nil, maxLineBytes)
	for scanner.Scan() {
		values := bytes.Split(scanner.Bytes(), []byte("\t"))
		pkt := packet{}
		if len(values) != len(tsharkFields) || len(streams) > maxConnections {
			return nil, errInvalidOutput
		}

		for i, f := range tsharkFields {
			pkt[f] = string(values[i])
		}

		// half a ServerHello would count as a different protocol
		if pkt.number("frame.cap_len") < pkt.number("frame.len") {
			return nil, errTruncatedPackets
		}

		summary.Packets++
		summary.From = cmp.Or(summary.From, trust.Time(pkt.number("frame.time_epoch")))
		id := pkt["tcp.stream"]
		if id == "" {
			summary.NotTCP++
			continue
		}

		if streams[id] == nil {
			streams[id] = new(Group)
		}

		streams[id].addPacket(pkt, nodeCerts)
	}

	summary.Groups = groupByKind(streams)
	return summary, scanner.Err()
}

// addPacket adds a packet to a group that represents a single connection.
func (g *Group) addPacket(pkt packet, nodeCerts []trust.Digest) {
	const (
		syn               = 0x02
		ack               = 0x10
		alert             = "150101"
		serverHello       = "2"
		certificateVerify = "15"
	)
	if pkt.number("tcp.flags")&(syn|ack) == syn {
		g.Port = pkt.number("tcp.dstport")
	}

	srcPort := pkt.number("tcp.srcport")
	size := pkt.number("tcp.len")
	messages := pkt.values("tls.handshake.type")
	switch {
	case size == 0:
		return
	case g.Version != "":
	case slices.Contains(messages, serverHello):
		g.Kind = (Kind{srcPort, TLS, pkt["tls.handshake.version"], pkt["tls.handshake.ciphersuite"]})
		if g.Version == "0x0101" {
			g.Protocol = TLCP
		}
	case srcPort != g.Port:
		g.Protocol = cmp.Or(g.Protocol, Unknown)
	case g.Protocol != Other && size == alertBytes && strings.HasPrefix(pkt["tcp.payload"], alert):
		// tshark misses an alert after plaintext
		g.Protocol = Refused
	default:
		g.Protocol = Other
	}

	if slices.Contains(messages, certificateVerify) {
		g.Mutual = 1
	}

	for _, text := range pkt.values("tls.handshake.certificate") {
		if der, err := hex.DecodeString(text); err == nil && slices.Contains(nodeCerts, sm3.Sum(der)) {
			g.Own = 1
		}
	}

	g.addAlgorithms(pkt.values("x509af.algorithm.id"))
}

func (g *Group) addAlgorithms(ids []string) {
	merged := slices.Concat(g.Algorithms, ids)
	slices.Sort(merged)
	merged = slices.Compact(merged)
	g.Algorithms = merged[:min(len(merged), maxAlgorithms)]
}

func groupByKind(streams map[string]*Group) []Group {
	groups := map[Kind]Group{}
	for _, stream := range streams {
		if g := groups[stream.Kind]; stream.Protocol != "" {
			g.addAlgorithms(stream.Algorithms)
			groups[stream.Kind] = Group{
				stream.Kind,
				g.Connections + 1,
				g.Mutual + stream.Mutual,
				g.Own + stream.Own,
				g.Algorithms,
			}
		}
	}

	return slices.SortedFunc(maps.Values(groups), func(a, b Group) int {
		return cmp.Or(
			a.Port-b.Port,
			cmp.Compare(a.Protocol, b.Protocol),
			cmp.Compare(a.Version+a.Suite, b.Version+b.Suite),
		)
	})
}
