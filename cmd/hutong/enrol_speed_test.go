//go:build integration && unix

package main

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// BenchmarkEnrol measures the CPU time of `enrol` for 10,000 new authorities. The nodes' time is not
// included.
//
//	export HUTONG_BINARY=$PWD/hutong
//	go test -tags integration -timeout 1h ./cmd/hutong -run '^$' -bench Enrol -benchtime 1x
func BenchmarkEnrol(b *testing.B) {
	program := os.Getenv("HUTONG_BINARY")
	if program == "" {
		b.Skip("set HUTONG_BINARY to the program to measure")
	}

	files := b.TempDir()
	writeEnrolSamples(b, files, 10_000)
	samples := filepath.Join(files, "samples")

	_, cpuTimes := measureCommands(b, program, files, enrolLine+samples)
	b.ReportMetric(cpuTimes[0].Seconds(), "cpu-s")
}

const enrolLine = "province enrol --dir sh --enrol proposed --yes --wait 10m "

// BenchmarkOneMoreSeal measures what 2,000 listed anchors add to the CPU time of enrolling one seal. The
// unit x-draft is that time over the time to decode, encode and hash the draft once.
func BenchmarkOneMoreSeal(b *testing.B) {
	const anchorCount = 2000
	program := os.Getenv("HUTONG_BINARY")
	if program == "" {
		b.Skip("set HUTONG_BINARY to the program to measure")
	}

	files := b.TempDir()
	writeEnrolSamples(b, files, anchorCount+2)
	samples := filepath.Join(files, "samples")
	licences := trusttest.Must(filepath.Glob(filepath.Join(samples, "licences", "*")))
	first, last := filepath.Join(files, "first.ofd"), filepath.Join(files, "last.ofd")
	trusttest.Must(0, errors.Join(os.Rename(licences[0], first), os.Rename(licences[1], last)))

	dir, cpuTimes := measureCommands(b, program, files,
		enrolLine+first+" "+filepath.Join(samples, "ca.cer"), enrolLine+samples, enrolLine+last)
	addedTime := cpuTimes[2] - cpuTimes[0]
	b.ReportMetric(addedTime.Seconds(), "added-cpu-s")
	b.ReportMetric(addedTime.Seconds()/timeDraftRoundTrip(filepath.Join(dir, "sh", "draft.json")).Seconds(), "x-draft")
}

// timeDraftRoundTrip returns the shortest of many rounds, because other work can double the mean.
func timeDraftRoundTrip(path string) time.Duration {
	durations := make([]time.Duration, 40)
	for i := range durations {
		startedAt := time.Now()
		var draft any
		trusttest.Must(0, json.Unmarshal(trusttest.Must(os.ReadFile(path)), &draft))
		sm3.Sum(trusttest.Must(json.Marshal(draft)))
		durations[i] = time.Since(startedAt)
	}

	return slices.Min(durations)
}

// writeEnrolSamples writes root.cer, and the folder samples with a CA and one licence of each authority.
func writeEnrolSamples(b *testing.B, dir string, authorityCount int) {
	now := trust.TimeOf(time.Now())
	issue := func(ca ofdtest.Identity, template certs.Template) ofdtest.Identity {
		template.NotBefore = now - 100*trusttest.Day
		template.NotAfter = now + 600*trusttest.Day
		return ca.Issue(b, template)
	}

	write := func(name string, content []byte) {
		path := filepath.Join(dir, name)
		trusttest.Must(0, os.MkdirAll(filepath.Dir(path), 0o700))
		trusttest.Must(0, os.WriteFile(path, content, 0o600))
	}

	root := ofdtest.NewRootCA(b, "Root")
	ca := issue(root, certs.Template{CommonName: "CA", IsCA: true})
	maker := issue(ca, certs.Template{CommonName: "制章系统"})
	write("root.cer", root.Certificate.Raw)
	write("samples/ca.cer", ca.Certificate.Raw)

	for n := range authorityCount {
		code := string(trusttest.Must(identifier.MakeUSCC("11", "310000", fmt.Sprintf("7%07d", n))))
		signer := issue(ca, certs.Template{CommonName: fmt.Sprintf("示例第%d局", n), OrganizationCode: code})
		seal := ofdtest.Seal{
			Version:   4,
			Maker:     maker,
			Signers:   [][]byte{signer.Certificate.Raw},
			CreatedAt: signer.Certificate.NotBefore,
			NotBefore: signer.Certificate.NotBefore,
			NotAfter:  signer.Certificate.NotAfter,
		}
		value := ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal.Make(b), Time: now - trusttest.Day}
		id := trusttest.Must(identifier.NewLicence(licence, code, "00000000001", 1))
		document := ofdtest.Document("证照标识", id.Text(), "有效期截止日期", "长期")
		write("samples/licences/"+code+".ofd", document.Sign(b, ofdtest.SignOptions{Value: value}).Zip(b))
	}
}

// measureCommands founds a province with one node under the root in files, and returns the working directory
// and the CPU time that program then needs for each of lines. Every command must succeed.
func measureCommands(b *testing.B, program, files string, lines ...string) (dir string, cpuTimes []time.Duration) {
	dir = b.TempDir()
	newCommand := func(line string) *exec.Cmd {
		cmd := exec.Command(program, strings.Fields(line)...)
		cmd.Dir = dir
		cmd.Env = []string{
			"HUTONG_LANG=en",
			"HUTONG_PASSPHRASE=a passphrase of the tests",
			"XDG_CONFIG_HOME=" + filepath.Join(dir, "config"),
			config.TuningVariable + "=diskLimit=2m", // other tests share the disk
		}
		return cmd
	}

	run := func(line string) (stdout []byte, cpuTime time.Duration) {
		var stderr strings.Builder
		cmd := newCommand(line)
		cmd.Stderr = &stderr
		stdout, err := cmd.Output()
		if err != nil {
			b.Fatalf("hutong %s: %v\n%s%s", line, err, stdout[max(0, len(stdout)-2000):], &stderr)
		}

		return stdout, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}

	run("national init --dir national 协调方 --keys 1 --threshold 1 --root " + filepath.Join(files, "root.cer"))
	run(fmt.Sprint("province init 310000 --dir sh --plain-http --nodes 1 --base-port ", freeBasePort(b.Fatalf, 1)))
	run("national admit --dir national sh/request.json")
	run("national sign --dir national --offline --yes")
	run("province join national/national.json --dir sh")
	passphrase, _ := run("province pack --show-passphrase --dir sh")
	trusttest.Must(0, os.WriteFile(filepath.Join(dir, "node.passphrase"), passphrase, 0o600))
	run("node install sh/node-1.tar --dir node --passphrase-file node.passphrase")

	node := newCommand("node run --dir node --passphrase-file node.passphrase")
	trusttest.Must(0, node.Start())
	defer func() {
		_ = node.Process.Kill()
		_ = node.Wait()
	}()

	run("use sh/hutong.profile")
	run("status --wait 3m")
	run("province publish --dir sh --yes --wait 3m")

	for _, line := range lines {
		_, cpuTime := run(line)
		b.Logf("%.1f s: %s", cpuTime.Seconds(), line)
		cpuTimes = append(cpuTimes, cpuTime)
	}

	return dir, cpuTimes
}
