//go:build (integration || e2e) && linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A storeSite is a province whose nodes and whose store's connector are real processes. The test plays
// systemd. The fixture's directory stands for /etc/hutong-sync, and has the key directory sh.
type storeSite struct {
	*storeFixture
	program   string
	addresses []string    // of the nodes
	nodes     []*exec.Cmd // in the same order
	client    *client.Client

	connector     *exec.Cmd
	serviceStatus atomic.Pointer[string] // what systemctl would show for the connector
}

// startStoreSite founds the province, and enrols the authorities in the fixture's samples. Their profiles
// are in the folder profiles.
func startStoreSite(f *storeFixture, program string, nodeCount int) *storeSite {
	s := &storeSite{storeFixture: f, program: program, nodes: make([]*exec.Cmd, nodeCount)}
	basePort := freeBasePort(f.t.Fatalf, nodeCount)
	s.run("national init --dir national 国家政务服务平台 --keys 1 --threshold 1 --root state-root.pem")
	s.run(fmt.Sprintf("province init 310000 --dir sh --plain-http --nodes %d --base-port %d", nodeCount, basePort))
	s.run("national admit --dir national sh/request.json --type " + storeLicenceType)
	s.run("national sign --dir national --offline --yes")
	s.run("province join national/national.json --dir sh")
	s.run("province pack --show-passphrase --dir sh >node.passphrase")
	for i := range nodeCount {
		s.addresses = append(s.addresses, fmt.Sprint("http://127.0.0.1:", basePort+1001+i))
		s.run(fmt.Sprintf("node install sh/node-%d.tar --dir node-%[1]d --passphrase-file node.passphrase", i+1))
		s.startNode(i)
	}

	s.client = trusttest.Must(client.New(strings.Join(s.addresses, ","), client.Config{}))
	f.t.Cleanup(s.client.Close)

	s.run("province enrol --dir sh samples cas --sheet anchors.csv")
	s.run("province enrol --dir sh anchors.csv --profiles= --draft")
	s.run("province access add store.csv --machine --dir sh --out profiles")
	s.run("status --wait 3m --node " + strings.Join(s.addresses, " --node "))
	s.run("province publish --dir sh --yes --wait 3m")
	return s
}

// newCommand returns a command that runs a line in the shell, which is replaced by the line's program.
func (s *storeSite) newCommand(line string, env ...string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", "umask 077; exec "+line)
	cmd.Dir = s.dir
	cmd.Env = append([]string{
		"PATH=" + os.Getenv("PATH"),
		"HUTONG_LANG=en",
		"HUTONG_PASSPHRASE=a passphrase of the tests",
		"XDG_CONFIG_HOME=" + filepath.Join(s.dir, "config"),
		config.TuningVariable + "=diskLimit=2m", // other tests share the disk
	}, env...)
	return cmd
}

// run runs hutong with the given arguments. It must succeed.
func (s *storeSite) run(args string) {
	s.t.Helper()
	if output, err := s.newCommand(s.program + " " + args).CombinedOutput(); err != nil {
		s.t.Fatalf("hutong %s: %v\n%s", args, err, output)
	}
}

// start starts a process that is killed at the end of the test.
func (s *storeSite) start(line string, env ...string) *exec.Cmd {
	var log bytes.Buffer
	cmd := s.newCommand(line, env...)
	cmd.Stderr = &log
	s.must(cmd.Start())
	s.t.Cleanup(func() {
		killProcess(cmd)
		if s.t.Failed() {
			s.t.Logf("the end of the log of %s:\n%s", line, log.Bytes()[max(0, log.Len()-3000):])
		}
	})

	return cmd
}

// killProcess is kill -9. The process may have ended already.
func killProcess(cmd *exec.Cmd) {
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}

func (s *storeSite) startNode(i int) {
	s.nodes[i] = s.start(fmt.Sprintf("%s node run --dir node-%d --passphrase-file node.passphrase", s.program, i+1))
}

// configureConnector writes the files that the service needs beside the profiles.
func (s *storeSite) configureConnector(db *servers.Database, columns string) {
	s.writeFile("database.url", []byte(db.Address))
	s.writeFile("licences.sql", []byte("SELECT bfjgdm AS authority, zzbs AS identifier, zt AS status, "+
		"jzrq AS expires, gxsj AS changed"+columns+" FROM licences"))
}

// startConnector runs the commands of the connector's unit, with options in $OPTIONS.
func (s *storeSite) startConnector(options string) {
	unit := readUnit(s.t.(*testing.T), "../../deploy/hutong-sync.service")
	paths := strings.NewReplacer("/usr/bin/hutong", s.program, "/var/lib/hutong-sync", "state")
	if output, err := s.newCommand(paths.Replace(unit["Service.ExecStartPre"][0])).CombinedOutput(); err != nil {
		s.t.Fatalf("ExecStartPre: %v\n%s", err, output)
	}

	socket := fmt.Sprint("@hutong-test-", rand.Uint64())
	systemd := trusttest.Must(net.ListenPacket("unixgram", socket))
	s.t.Cleanup(func() { systemd.Close() })
	s.serviceStatus.Store(new(""))
	go func() {
		message := make([]byte, 4096)
		for {
			size, _, err := systemd.ReadFrom(message)
			if err != nil {
				return
			}

			s.serviceStatus.Store(new(strings.TrimPrefix(string(message[:size]), "STATUS=")))
		}
	}()

	s.connector = s.start(paths.Replace(unit["Service.ExecStart"][0]), "OPTIONS="+options, "NOTIFY_SOCKET="+socket)
}

// waitForText waits until the result of describe starts with a match of pattern.
func (s *storeSite) waitForText(pattern string, describe func() string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()

	want := regexp.MustCompile("^" + pattern)
	got := ""
	err := nodetest.WaitFor(ctx, pattern, func() (bool, error) {
		got = describe()
		return want.MatchString(got), nil
	})
	if err != nil {
		s.t.Fatalf("got %q, want %q", got, pattern)
	}
}

func (s *storeSite) waitForServiceStatus(pattern string) {
	s.t.Helper()
	s.waitForText(pattern, func() string { return *s.serviceStatus.Load() })
}

// describeVerdict returns the result and the reason codes, or the error.
func (s *storeSite) describeVerdict(file []byte) string {
	v, err := s.client.Verify(s.t.Context(), verdict.Request{Credential: string(file)})
	if err != nil {
		return err.Error()
	}

	text := fmt.Sprint(v.Result)
	for _, reason := range v.Reasons {
		text += fmt.Sprint(" ", reason.Code)
	}

	return text
}

func (s *storeSite) waitForVerdict(file []byte, pattern string) {
	s.t.Helper()
	s.waitForText(pattern, func() string { return s.describeVerdict(file) })
}
