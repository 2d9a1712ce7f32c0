// Package capture shows an assessor which protocols and cipher suites a node really uses. It has
// the program tshark read a packet capture, and counts the TCP connections by protocol and
// algorithm. It decrypts nothing and verifies no signature. A summary has no addresses, names or
// content, so it can be handed over.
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
	TLS     Protocol = "tls"     // ServerHello with another version
	Other   Protocol = "other"   // the server sent data without a ServerHello
	Refused Protocol = "refused" // the server sent only a TLCP alert
	Unknown Protocol = "unknown" // the start or the server's response is missing
)

const (
	maxConnections = 200_000
	maxLineBytes   = 4 << 20
	maxAlgorithms  = 16 // for each group
	alertBytes     = 7  // a record with one plain alert
)

var (
	errOutput    = errors.New("the output of tshark is malformed or has too many connections")
	errShortened = errors.New("packets are shortened; capture again with tcpdump -s 0")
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
	Mutual      int      `json:"mutual"`              // with a CertificateVerify of the client
	Own         int      `json:"own"`                 // with one of the given certificates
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

var fields = []string{
	"frame.time_epoch", "tcp.stream", "tcp.srcport", "tcp.dstport", "tcp.flags", "tcp.len", "tcp.payload",
	"tls.handshake.type", "tls.handshake.version", "tls.handshake.ciphersuite", "tls.handshake.certificate",
	"x509af.algorithm.id", "frame.len", "frame.cap_len",
}

// Read summarizes a pcap or pcapng file of up to 200,000 connections. own lists the digests of the
// certificates that Group.Own counts. It fails if tshark is missing or cannot read the whole file,
// or if a packet is shortened.
func Read(ctx context.Context, path string, own []trust.Digest) (*Summary, error) {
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
	for _, f := range fields {
		cmd.Args = append(cmd.Args, "-e", f)
	}

	hash := sm3.New()

	// neither passphrases nor personal preferences
	cmd.Stdin = io.TeeReader(file, hash)
	cmd.Env = []string{"HOME=/nonexistent"}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}

	if err != nil {
		return nil, fmt.Errorf("reading %s with tshark: %w", path, err)
	}

	s, err := summarize(out, own)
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

	s.Digest = trust.Digest(hash.Sum(nil))
	return s, nil
}

// A packet maps fields to their values, which commas separate.
type packet map[string]string

func (p packet) list(field string) []string {
	return strings.FieldsFunc(p[field], func(r rune) bool { return r == ',' })
}

func (p packet) number(field string) int {
	whole, _, _ := strings.Cut(p[field], ".")
	n, _ := strconv.ParseUint(whole, 0, 32) // 0 if the packet lacks the field
	return int(n)
}

func summarize(lines io.Reader, own []trust.Digest) (*Summary, error) {
	s := new(Summary)
	streams := map[string]*Group{}
	scanner := bufio.NewScanner(lines)
	scanner.Buffer(nil, maxLineBytes)
	for scanner.Scan() {
		values := bytes.Split(scanner.Bytes(), []byte("\t"))
		p := packet{}
		if len(values) != len(fields) || len(streams) > maxConnections {
			return nil, errOutput
		}

		for i, f := range fields {
			p[f] = string(values[i])
		}

		if p.number("frame.cap_len") < p.number("frame.len") { // half a ServerHello would count as another protocol
			return nil, errShortened
		}

		s.Packets++
		s.From = cmp.Or(s.From, trust.Time(p.number("frame.time_epoch")))
		id := p["tcp.stream"]
		if id == "" {
			s.NotTCP++
			continue
		}

		if streams[id] == nil {
			streams[id] = new(Group)
		}

		streams[id].observe(p, own)
	}

	s.Groups = merge(streams)
	return s, scanner.Err()
}

// observe adds a packet to a group of one connection.
func (g *Group) observe(p packet, own []trust.Digest) {
	const (
		syn               = 0x02
		ack               = 0x10
		alert             = "150101"
		serverHello       = "2"
		certificateVerify = "15"
	)
	if p.number("tcp.flags")&(syn|ack) == syn {
		g.Port = p.number("tcp.dstport")
	}

	from := p.number("tcp.srcport")
	size := p.number("tcp.len")
	messages := p.list("tls.handshake.type")
	switch {
	case size == 0:
		return
	case g.Version != "":
	case slices.Contains(messages, serverHello):
		g.Kind = (Kind{from, TLS, p["tls.handshake.version"], p["tls.handshake.ciphersuite"]})
		if g.Version == "0x0101" {
			g.Protocol = TLCP
		}
	case from != g.Port:
		g.Protocol = cmp.Or(g.Protocol, Unknown)
	case g.Protocol != Other && size == alertBytes && strings.HasPrefix(p["tcp.payload"], alert):
		// tshark misses an alert after plaintext
		g.Protocol = Refused
	default:
		g.Protocol = Other
	}

	if slices.Contains(messages, certificateVerify) {
		g.Mutual = 1
	}

	for _, text := range p.list("tls.handshake.certificate") {
		if der, err := hex.DecodeString(text); err == nil && slices.Contains(own, sm3.Sum(der)) {
			g.Own = 1
		}
	}

	g.addAlgorithms(p.list("x509af.algorithm.id"))
}

func (g *Group) addAlgorithms(ids []string) {
	all := slices.Concat(g.Algorithms, ids)
	slices.Sort(all)
	all = slices.Compact(all)
	g.Algorithms = all[:min(len(all), maxAlgorithms)]
}

func merge(streams map[string]*Group) []Group {
	groups := map[Kind]Group{}
	for _, one := range streams {
		if g := groups[one.Kind]; one.Protocol != "" {
			g.addAlgorithms(one.Algorithms)
			groups[one.Kind] = Group{one.Kind, g.Connections + 1, g.Mutual + one.Mutual, g.Own + one.Own, g.Algorithms}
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
