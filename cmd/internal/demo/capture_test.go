//go:build e2e

package demo

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// markerPort receives the datagrams that enclose a capture.
const markerPort = 9

// suites are the names from GB/T 38636, by tshark's output.
var suites = map[string]string{"0xe053": "ECC_SM4_GCM_SM3", "0xe013": "ECC_SM4_CBC_SM3"}

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

// ensureNetworkNamespace reports whether the test has its own network namespace. If not, it first
// reruns the test in a new one.
func ensureNetworkNamespace(t *testing.T) bool {
	const variable = "HUTONG_TEST_ISOLATED"
	if os.Getenv(variable) != "" {
		return true
	}

	cmd := exec.Command("unshare", "--map-root-user", "--net", "sh", "-c", `ip link set lo up && exec "$@"`, "sh",
		os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$", "-capture.keep="+*keepCaptures)
	cmd.Env = append(os.Environ(), variable+"=1", "HUTONG_BINARY="+tier.HutongBinary(t))
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}

	return false
}

// capturePackets writes all packets on loopback during action to file.
func capturePackets(t *testing.T, file string, action func()) {
	out := must(os.Create(file))
	defer out.Close()

	var log bytes.Buffer
	cmd := exec.Command("dumpcap", "-q", "-i", "lo", "-B", "128", "-w", "-")
	cmd.Stdout = out
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	defer func() {
		err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait())
		if err != nil || !regexp.MustCompile(`received/dropped .*: \d+/0 `).Match(log.Bytes()) {
			t.Errorf("dumpcap = %v, want no dropped packet: %s", err, &log)
		}
	}()

	socket := must(net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: markerPort}))
	defer socket.Close()

	sendMarker := func(text string) {
		err := localnet.Retry(t.Context(), text, localnet.Timeout, func(context.Context) error {
			must(socket.WriteTo([]byte(text), socket.LocalAddr()))
			if !bytes.Contains(must(os.ReadFile(file)), []byte(text)) {
				return errors.New("not captured yet")
			}

			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	sendMarker("the start of the capture")
	action()
	sendMarker("the end of the capture")
}

// A stream is a TCP connection that has carried data.
type stream struct {
	sent map[string][]byte // reassembled, by source port
	// As tshark has decoded them:
	versions map[string]bool // of the records
	suite    string          // of the ServerHello
}

func runTshark(file, filter string, fields ...string) string {
	args := []string{
		"-n", "-r", file, "-d", "tcp.port==1-65535,tls", "-o", "tcp.reassemble_out_of_order:TRUE", "-Y", filter,
		"-T", "fields",
	}
	for _, f := range fields {
		args = append(args, "-e", f)
	}

	return string(must(exec.Command("tshark", args...).Output()))
}

// readStreams returns the streams by tshark's numbers.
func readStreams(t *testing.T, file string) map[string]*stream {
	filter := fmt.Sprintf("!tcp && !(udp.dstport == %d)", markerPort)
	if other := runTshark(file, filter, "frame.protocols"); other != "" {
		t.Errorf("packets other than TCP:\n%s", other)
	}

	all := map[string]*stream{}
	packets := runTshark(
		file,
		"tcp.len > 0",
		"tcp.stream",
		"tcp.srcport",
		"tcp.seq",
		"tcp.payload",
		"tls.record.version",
		"tls.handshake.type",
		"tls.handshake.ciphersuite",
	)
	for line := range strings.Lines(packets) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if all[f[0]] == nil {
			all[f[0]] = &stream{sent: map[string][]byte{}, versions: map[string]bool{}}
		}

		s := all[f[0]]
		port := f[1]
		offset := must(strconv.Atoi(f[2])) - 1
		payload := must(hex.DecodeString(f[3]))
		s.sent[port] = append(s.sent[port], make([]byte, max(0, offset+len(payload)-len(s.sent[port])))...)
		copy(s.sent[port][offset:], payload)
		for version := range strings.FieldsFuncSeq(f[4], func(r rune) bool { return r == ',' }) {
			s.versions[version] = true
		}

		if first, _, _ := strings.Cut(f[5], ","); first == "2" && s.suite == "" {
			s.suite = f[6]
		}
	}

	return all
}

// checkTLCP also walks the records, because tshark skips bytes that it cannot decode. A stopped
// process may cut off the last record.
func (s *stream) checkTLCP() error {
	const (
		header           = 5
		changeCipherSpec = 20
		applicationData  = 23
	)
	if len(s.versions) != 1 || !s.versions["0x0101"] {
		return fmt.Errorf("record versions = %v, want only 0x0101", s.versions)
	}

	for port, b := range s.sent {
		for encrypted := false; len(b) >= header; b = b[min(len(b), header+int(binary.BigEndian.Uint16(b[3:]))):] {
			switch {
			case b[0] < changeCipherSpec || b[0] > applicationData || b[1] != 1 || b[2] != 1:
				return fmt.Errorf("port %s sent %x, want a record", port, b[:header])
			case b[0] == changeCipherSpec:
				encrypted = suites[s.suite] != ""
			case b[0] == applicationData && !encrypted:
				return fmt.Errorf("port %s sent data without a handshake for an SM4 suite", port)
			}
		}
	}

	return nil
}
