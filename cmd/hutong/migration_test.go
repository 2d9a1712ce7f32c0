//go:build integration

package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const frozenNodeURL = "http://127.0.0.1:8101"

// A frozenRelease describes an archive that .ci/freeze has made. That script shows what it contains.
type frozenRelease struct {
	version string
	// results has the verdicts on the six codes of each authority, at the time of freezing.
	results map[string]string
	// heldState is the state directory of a store's authority with a hold, or "" if there is no store.
	heldState string
}

var frozenReleases = []frozenRelease{
	{
		version: "1.0.0",
		results: map[string]string{"single": "valid invalid valid valid valid invalid"},
	},
	{
		version: "1.3.0",
		results: map[string]string{
			"single": "valid invalid indeterminate indeterminate indeterminate invalid",
			"first":  "valid invalid indeterminate indeterminate indeterminate valid",
			"second": "valid invalid valid valid valid valid",
		},
		heldState: "store-state/1131000070000001XE",
	},
	{
		version: "1.4.0",
		results: map[string]string{
			"single": "valid invalid indeterminate indeterminate indeterminate invalid",
			"first":  "valid invalid indeterminate indeterminate indeterminate valid",
			"second": "valid invalid valid valid valid valid",
		},
		heldState: "store-state/1131000070000001XE",
	},
}

// TestFrozenData checks that whatever a release has stored opens whole. The clock is that of the
// moment after the release stopped, because lists and certificates expire.
//
// The test replaces the default HTTP transport and changes directory, so it cannot be parallel.
func TestFrozenData(t *testing.T) {
	for _, release := range frozenReleases {
		t.Run(release.version, func(t *testing.T) {
			nodetest.RunInBubble(t, func(t *testing.T, _ context.Context) {
				thaw(t, release).assertOpensWhole()
			})
		})
	}
}

func (f *thawedRelease) assertOpensWhole() {
	f.assertResults("the mirror's folder", f.results, "--registry mirror")
	f.assertMirrorConvertsItself("mirror")

	stop := f.startNode("node")
	f.assertConverted()
	f.assertUsageRecords()
	f.assertResults("the data directory", f.results, "")
	f.assertConnectorsContinue()
	f.assertKeyDirectoriesSign()
	stop()

	f.run(cli.ExitOK, "node install old-bundle.tar --dir restored --passphrase-file bundle.passphrase")
	f.run(cli.ExitOK, "backup restore province.backup --dir restored --no-other-province "+
		"--passphrase-file bundle.passphrase")
	defer f.startNode("restored")()

	f.assertConverted()
	f.assertBackupRestored()
}

// A thawedRelease is the content of an archive, in the current directory.
type thawedRelease struct {
	frozenRelease
	t       *testing.T
	network *memnet.Network
	log     *slog.Logger // of the nodes
}

func thaw(t *testing.T, release frozenRelease) *thawedRelease {
	f := &thawedRelease{frozenRelease: release, t: t}
	archive := f.readFile(filepath.Join("testdata", "frozen", release.version+".tar.gz"))
	t.Chdir(t.TempDir())
	f.unpack(archive)
	f.writeFile("old-bundle.tar", f.readFile("province/node-1.tar")) // publishing may write a new one
	f.enterFrozenTime()
	return f
}

// enterFrozenTime sets up the environment, the network and the clock for the data in the current directory.
func (f *thawedRelease) enterFrozenTime() {
	t := f.t
	f.network = memnet.New()
	f.log = slog.New(slog.DiscardHandler)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("HUTONG_PASSPHRASE", "a passphrase of the tests")
	t.Setenv("HUTONG_NODE", frozenNodeURL)
	realTransport := http.DefaultTransport
	http.DefaultTransport = &http.Transport{DialContext: f.network.DialContext}
	t.Cleanup(func() { http.DefaultTransport = realTransport })

	frozenAt := trusttest.Must(time.Parse(time.RFC3339, strings.TrimSpace(f.readFile("frozen-at"))))
	time.Sleep(time.Until(frozenAt.Add(time.Second)))
}

func (f *thawedRelease) unpack(archive string) {
	files := tar.NewReader(trusttest.Must(gzip.NewReader(strings.NewReader(archive))))
	for {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}

		trusttest.Must(0, err)
		if header.Typeflag == tar.TypeDir {
			trusttest.Must(0, os.Mkdir(header.Name, 0o700))
			continue
		}

		f.writeFile(header.Name, string(trusttest.Must(io.ReadAll(files))))
		trusttest.Must(0, os.Chtimes(header.Name, header.ModTime, header.ModTime))
	}
}

func (f *thawedRelease) readFile(name string) string {
	return string(trusttest.Must(os.ReadFile(name)))
}

// writeFile also sets the time of the file, by which an export is judged.
func (f *thawedRelease) writeFile(name, content string) {
	trusttest.Must(0, os.WriteFile(name, []byte(content), 0o600))
	trusttest.Must(0, os.Chtimes(name, time.Now(), time.Now()))
}

func (f *thawedRelease) execute(command string) (exitCode int, stdout, stderr string) {
	var out, messages bytes.Buffer
	root := newRootCommand()
	root.SetArgs(strings.Fields(command))
	root.SetIn(strings.NewReader(""))
	root.SetOut(&out)
	root.SetErr(&messages)
	err := root.ExecuteContext(f.t.Context()) // cli.Run would wait for signals, which a bubble forbids
	return cli.ExitCode(err), out.String(), fmt.Sprint(&messages, err)
}

// run runs a command that must end with the given exit code, and returns its output.
func (f *thawedRelease) run(wantExitCode int, command string) string {
	f.t.Helper()
	exitCode, stdout, stderr := f.execute(command)
	if exitCode != wantExitCode {
		f.t.Fatalf("hutong %s exits with %d, want %d:\n%s%s", command, exitCode, wantExitCode, stdout, stderr)
	}

	return stdout
}

func (f *thawedRelease) startNode(dir string) (stop func()) {
	cfg := trusttest.Must(config.Load(filepath.Join(dir, config.NodeFile)))
	cfg.Keys.PassphraseFile = "bundle.passphrase"
	env := node.Environment{Network: f.network, KeyRounds: 1}
	n := trusttest.Must(node.OpenWithEnvironment(env, cfg, f.log))

	ctx, cancel := context.WithCancel(f.t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if err := n.Run(ctx); err != nil {
			f.t.Errorf("running the node in %s: %v", dir, err)
		}
	}()

	stop = func() {
		cancel()
		<-stopped
	}
	f.t.Cleanup(stop)
	f.run(cli.ExitOK, "status --wait 5m")
	time.Sleep(30 * time.Second) // for the election and the first head
	return stop
}

func (f *thawedRelease) verify(file, flags string) verdict.Result {
	f.t.Helper()
	_, stdout, stderr := f.execute("verify -o json " + file + " " + flags)
	var v verdict.Verdict
	if err := json.Unmarshal([]byte(stdout), &v); err != nil {
		f.t.Fatalf("verifying %s: %v\n%s", file, err, stderr)
	}

	return v.Result
}

// assertResults checks the verdicts on the codes of the authorities in want.
func (f *thawedRelease) assertResults(situation string, want map[string]string, verifyFlags string) {
	f.t.Helper()
	for authority, results := range want {
		for i, result := range strings.Fields(results) {
			file := fmt.Sprintf("%s-%d.txt", authority, i+1)
			if got := f.verify(file, verifyFlags); string(got) != result {
				f.t.Errorf("%s: %s is %s, want %s", situation, file, got, result)
			}
		}
	}
}

func (f *thawedRelease) assertUsageRecords() {
	wantByFile := map[string][]string{"single-1.txt": {"valid"}, "single-2.txt": {"invalid"}, "single-3.txt": nil}
	for file, want := range wantByFile {
		var page struct{ Uses []struct{ Result string } }
		output := f.run(cli.ExitOK, "issuer uses -o json --token-file officer.token "+file)
		trusttest.Must(0, json.Unmarshal([]byte(output), &page))

		var got []string
		for _, use := range page.Uses {
			got = append(got, use.Result)
		}

		if !slices.Equal(got, want) {
			f.t.Errorf("usage records of %s = %v, want %v", file, got, want)
		}
	}
}

func (f *thawedRelease) assertConnectorsContinue() {
	f.assertHoldContinues("single", "single.csv", "single-state", "--state single-state --token-file single.token")
	if f.heldState != "" {
		f.assertHoldContinues("first", "store.csv", f.heldState, "--state store-state --profiles profiles")
	}
}

// assertHoldContinues checks that two suspensions wait for the confirmation of the stored code, and
// that an unreadable date can be repaired.
func (f *thawedRelease) assertHoldContinues(authority, table, heldState, flags string) {
	sync := "issuer sync --whole --limit 1 " + table + " " + flags
	code := connector.UnconfirmedCode(heldState)
	f.run(cli.ExitRefused, sync)
	f.assertResults("during the hold", map[string]string{authority: "valid invalid indeterminate indeterminate"}, "")

	trusttest.Must(0, connector.ConfirmHold(heldState, code))
	f.writeFile(table, strings.ReplaceAll(f.readFile(table), "6/30/2045", "2045-06-30"))
	if exitCode, stdout, stderr := f.execute(sync); exitCode != cli.ExitOK && exitCode != cli.ExitIndeterminate {
		f.t.Fatalf("after the confirmation, the connector exits with %d:\n%s%s", exitCode, stdout, stderr)
	}

	f.assertResults("after the hold", map[string]string{authority: "valid invalid invalid invalid valid"}, "")
}

// assertKeyDirectoriesSign has the coordinator, a signer, the province and an authority each sign something new.
func (f *thawedRelease) assertKeyDirectoriesSign() {
	f.run(cli.ExitOK, "national set policy --max-head-age 10m --dir national")
	f.run(cli.ExitOK, "national sign national/national.json --dir signer --yes")
	f.run(cli.ExitOK, "province pack --dir province") // a bundle of 1.0.0 counts as out of date
	f.run(cli.ExitOK, "province publish --dir province --yes")

	nodeClient := trusttest.Must(client.New(frozenNodeURL, client.Config{}))
	defer nodeClient.Close()

	nodeState := trusttest.Must(nodeClient.Node(f.t.Context()))
	if got := nodeState.National.Sequence; got != 2 {
		f.t.Errorf("the national list in force is number %d, want 2", got)
	}

	nationalList := trusttest.Must(national.Read([]byte(f.readFile("national/national.json"))))
	if got := nationalList.Policy.FormatVersion; got != 2 {
		f.t.Errorf("the new national list has format %d, want 2", got)
	}

	if got := nodeState.Provinces[0]; got.TrustList != 2 || got.Anchors != 4 {
		f.t.Errorf("trust list %d is in force with %d anchors, want list 2 with 4", got.TrustList, got.Anchors)
	}

	f.writeFile("new.txt", f.run(cli.ExitOK, fmt.Sprintf("issuer issue 11100000000013338W011 --dir single --handle %032d", 1)))
	if got := f.verify("new.txt", ""); got != verdict.Valid {
		f.t.Errorf("a new code of licence 1 is %s, want valid", got)
	}
}

// assertBackupRestored checks the adverse statuses. After a restore, the others wait for a heartbeat.
func (f *thawedRelease) assertBackupRestored() {
	for _, file := range []string{"single-2.txt", "single-6.txt"} {
		if got := f.verify(file, ""); got != verdict.Invalid {
			f.t.Errorf("after the restore, %s is %s, want invalid", file, got)
		}
	}
}

// assertConverted checks that the running node has converted itself, and serves the published trust list.
func (f *thawedRelease) assertConverted() {
	nodeClient := trusttest.Must(client.New(frozenNodeURL, client.Config{}))
	defer nodeClient.Close()

	token := strings.TrimSpace(f.readFile("operator.token"))
	versions := trusttest.Must(nodeClient.Upgrade(f.t.Context(), token, false))
	if versions.InForce != state.VersionListBlocks || versions.Unconverted > 0 {
		f.t.Errorf("the versions are %+v, want version 2 and nothing unconverted", versions)
	}

	want := f.readFirstTrustList()
	served := trusttest.Must(nodeClient.FetchRaw(f.t.Context(), "/v1/trust-lists/310000?digest="+want.Digest.String()))
	if !bytes.Equal(served, want.Raw) {
		f.t.Errorf("the first trust list = %.60q, want %.60q", served, want.Raw)
	}
}

func (f *thawedRelease) readFirstTrustList() *list.Document {
	files := trusttest.Must(filepath.Glob("province/published/*.json"))
	return trusttest.Must(list.Read([]byte(f.readFile(files[0]))))
}

func (f *thawedRelease) openMirror(disk vfs.FS, dir string) *standalone.Registry {
	pin := trusttest.Must(datadir.ReadIdentity(disk, disk.PathJoin(dir, "registry"))).Pin
	return trusttest.Must(standalone.Open(standalone.Config{Dir: dir, Pin: pin, FS: disk}))
}

// assertMirrorConvertsItself runs the registry of the mirror in dir, which has no upstream.
func (f *thawedRelease) assertMirrorConvertsItself(dir string) {
	r := f.openMirror(vfs.Default, dir)
	ctx, cancel := context.WithTimeout(f.t.Context(), 2*time.Second)
	defer cancel()

	trusttest.Must(0, r.Run(ctx))
	tx := r.ReadTx()
	unconverted := trusttest.Must(state.CountUnconvertedProvinces(tx.StoreReader()))
	if tx.View.ClusterVersion != state.VersionListBlocks || unconverted > 0 {
		f.t.Errorf("%s has version %d and %d unconverted provinces, want 2 and 0", dir, tx.View.ClusterVersion, unconverted)
	}

	want := f.readFirstTrustList()
	if got := trusttest.Must(r.ListEnvelope(want.Province, want.Digest)); !bytes.Equal(got, want.Raw) {
		f.t.Errorf("the trust list in %s = %.60q, want %.60q", dir, got, want.Raw)
	}

	trusttest.Must(0, errors.Join(tx.Close(), r.Close()))
	f.assertResults(dir, f.results, "--registry "+dir)
}

// A nearlyFullDisk has room for updates, but not for a conversion.
type nearlyFullDisk struct{ vfs.FS }

func (nearlyFullDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 60 << 20}, nil
}

func TestMirrorWithoutRoomForTheMigration(t *testing.T) {
	nodetest.RunInBubble(t, func(t *testing.T, _ context.Context) {
		f := thaw(t, frozenReleases[0])
		r := f.openMirror(nearlyFullDisk{vfs.Default}, "mirror")
		indexBefore := r.View().AppliedIndex

		const want = "free space is 60 MiB, but converting the trust lists needs 65"
		if err := r.Migrate(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("Migrate() = %v, want %q", err, want)
		}

		if view := r.View(); view.ClusterVersion != 1 || view.AppliedIndex != indexBefore {
			t.Errorf("the mirror has version %d at entry %d, want 1 at %d", view.ClusterVersion, view.AppliedIndex, indexBefore)
		}

		trusttest.Must(0, r.Close())
		f.assertResults("without room", f.results, "--registry mirror")
		f.assertMirrorConvertsItself("mirror")
	})
}
