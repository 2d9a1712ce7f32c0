//go:build integration

package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"image"
	"image/draw"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

func TestMain(m *testing.M) {
	// Scripts mostly wait for elections, so more can run than there are cores. The command line
	// overrides this.
	flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0))))
	if _, set := os.LookupEnv("HUTONG_LANG"); !set { // a script may choose another
		os.Setenv("HUTONG_LANG", "en")
	}

	// a script sets its own
	if name := strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe"); name != "hutong" && name != "node-tomorrow" {
		os.Setenv("XDG_CONFIG_HOME", noProfile)
	}

	testscript.Main(m, map[string]func(){"hutong": main, "node-tomorrow": nodeTomorrow})
}

// Each file in testdata/script is a subtest that runs hutong commands in an empty directory, and
// states their expected exit status and output.
func TestScripts(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Cmds:                scriptCommands(),
		Setup:               setUpScript,
	})
}

// testKey is the key of a script's testing.TB in its values.
type testKey struct{}

func setUpScript(env *testscript.Env) error {
	env.Setenv("HUTONG_PASSPHRASE", "a passphrase of the tests")
	env.Setenv("POLICE", "11310000002420084Y")
	env.Setenv("LICENCE", "11100000000013338W011")
	env.Setenv("BOUNCYCASTLE", bouncyCastle)
	examples, err := filepath.Abs("../../docs/examples")
	env.Setenv("EXAMPLES", examples)
	env.Setenv("PKI", filepath.Join(examples, "../../cmd/hutong/testdata/pki.sh"))
	return errors.Join(err, setUpMinimalScript(env))
}

// sequentialT runs a script in the slot of its test, which is parallel already. As a parallel
// subtest, a long script would be queued behind all others and then run alone.
type sequentialT struct{ *testing.T }

func (sequentialT) Parallel()     {}
func (sequentialT) Verbose() bool { return testing.Verbose() }

func (t sequentialT) Run(name string, f func(testscript.T)) {
	t.T.Run(name, func(t *testing.T) { f(sequentialT{t}) })
}

// setUpMinimalScript is the part of the setup that every script needs.
func setUpMinimalScript(env *testscript.Env) error {
	env.Values[testKey{}] = env.T()
	env.Setenv("HUTONG_LANG", "en")
	env.Setenv("XDG_CONFIG_HOME", filepath.Join(env.WorkDir, ".config")) // for `hutong use`
	return nil
}

// bouncyCastle is where Debian's libbcprov-java puts the library that docs/examples/java uses.
const bouncyCastle = "/usr/share/java/bcprov.jar"

// scriptCommands are the commands that scripts have beside testscript's own.
func scriptCommands() map[string]func(*testscript.TestScript, bool, []string) {
	return map[string]func(*testscript.TestScript, bool, []string){
		// base NAME: sets $NAME to a base port for --base-port, $NAME_API to the first node's
		// address, $NAME_API2 …, $NAME_P2P to the port of the first node's federation listener and
		// $NAME_RAFT to that of its cluster traffic. With $NAME_LESS as its base port a fourth node
		// has the ports of the third.
		"base": func(ts *testscript.TestScript, _ bool, args []string) {
			base := freeBasePort(ts.Fatalf, 3)
			ts.Setenv(args[0], strconv.Itoa(base))
			ts.Setenv(args[0]+"_API", fmt.Sprintf("http://127.0.0.1:%d", base+1001))
			ts.Setenv(args[0]+"_P2P", strconv.Itoa(base+101))
			ts.Setenv(args[0]+"_RAFT", strconv.Itoa(base+1))
			ts.Setenv(args[0]+"_LESS", strconv.Itoa(base-1))
			ts.Setenv(args[0]+"_API2", fmt.Sprintf("http://127.0.0.1:%d", base+1002))
			ts.Setenv(args[0]+"_API3", fmt.Sprintf("http://127.0.0.1:%d", base+1003))
		},
		"proxy": proxyCommand,
		// need TOOL: see tier.RequireTool.
		"need": func(ts *testscript.TestScript, _ bool, args []string) {
			tier.RequireTool(ts.Value(testKey{}).(testing.TB), args[0])
		},
		// code N PROGRAM ARG…: runs it and wants exit code N.
		"code": func(ts *testscript.TestScript, _ bool, args []string) {
			want := parseInt(ts, args[0])
			got := execChecked(ts, args[1:])
			if got != want {
				ts.Fatalf("%v: exit code %d, want %d\n%s%s",
					args[1:], got, want, ts.ReadFile("stdout"), ts.ReadFile("stderr"))
			}
		},
		// eventually N PROGRAM ARG…: retries until the exit code is N.
		"eventually": func(ts *testscript.TestScript, _ bool, args []string) {
			want := parseInt(ts, args[0])
			got := -1
			met := waitFor(3*time.Minute, func() bool {
				got = execChecked(ts, args[1:])
				return got == want
			})
			if !met {
				ts.Fatalf("%v: exit code still %d after three minutes, want %d\n%s%s",
					args[1:], got, want, ts.ReadFile("stdout"), ts.ReadFile("stderr"))
			}
		},
		// shows REGEXP PROGRAM ARG…: retries until the program succeeds and its output matches.
		"shows": func(ts *testscript.TestScript, _ bool, args []string) {
			wanted := regexp.MustCompile("(?m)" + args[0])
			met := waitFor(time.Minute, func() bool {
				return execChecked(ts, args[1:]) == 0 && wanted.MatchString(ts.ReadFile("stdout"))
			})
			if !met {
				ts.Fatalf("%v: does not print %q within a minute\n%s%s",
					args[1:], args[0], ts.ReadFile("stdout"), ts.ReadFile("stderr"))
			}
		},
		// unpack DIR NAME…
		"unpack": unpack,
		// last-settings DIR
		"last-settings": signLastSettings,
		// expire DIR, renumber DIR FROM TO NODE…
		"expire":   expireCertificates,
		"renumber": moveClusterPorts,
		// stops CONFIG DATADIR
		"stops": assertStopsCleanly,
		// existing N
		"existing": writeExistingPKI,
		// enrolment-files
		"enrolment-files": writeEnrolmentFiles,
		// seal OUT PROVINCE SIGNER MAKER IDENTIFIER
		"seal":       sealDocument,
		"specimen":   sealSpecimen,
		"sealed-pdf": writeSealedPDF,
		"bare-ofd":   writeBareOFD,
		// store-files N
		"store-files": writeStoreFilesCommand,
		// save-sheet FILE OUT AUTHORITY…
		"save-sheet": saveSheetCommand,
		// strangers-files
		"strangers-files": writeStrangersFiles,
		// crl OUT DIR NUMBER ARG…
		"crl": makeCRL,
		// next-second waits until the clock shows a later second, because signed times are whole seconds.
		"next-second": func(*testscript.TestScript, bool, []string) {
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
		},
		// token NAME PROVINCE AUTHORITY: adds an officer to the draft, and writes the token to NAME.token.
		"token": func(ts *testscript.TestScript, _ bool, args []string) {
			ts.Check(ts.Exec("hutong", "province", "access", "add", args[0], "--dir", args[1], "--authority", args[2],
				"--out", "-"))
			ts.Check(os.WriteFile(ts.MkAbs(args[0]+".token"), []byte(ts.ReadFile("stdout")), 0o600))
		},
		// setenv NAME: sets $NAME to what the last command printed.
		"setenv": func(ts *testscript.TestScript, _ bool, args []string) {
			text := ts.ReadFile("stdout")
			ts.Setenv(args[0], text[:max(0, len(text)-1)])
		},
		// capture NAME REGEXP: sets $NAME to the first group of a match in the last command's output.
		"capture": func(ts *testscript.TestScript, _ bool, args []string) {
			found := regexp.MustCompile(args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
			if len(found) != 2 {
				ts.Fatalf("no match of %q with one group", args[1])
			}

			ts.Setenv(args[0], found[1])
		},
		// picture FILE TEXTFILE…: draws the codes side by side, or a blank image.
		"picture": writePicture,
		// digest LIST: sets $DIGEST to that of a national list.
		"digest": func(ts *testscript.TestScript, _ bool, args []string) {
			d, err := national.Read([]byte(ts.ReadFile(args[0])))
			ts.Check(err)
			ts.Setenv("DIGEST", d.Digest.String())
		},
		// head FILE N OUT: writes the first N bytes of a file to another.
		"head": func(ts *testscript.TestScript, _ bool, args []string) {
			ts.Check(os.WriteFile(ts.MkAbs(args[2]), []byte(ts.ReadFile(args[0])[:parseInt(ts, args[1])]), 0o600))
		},
		// join OUT FILE…: writes files one after the other, each on a line of its own.
		"join": func(ts *testscript.TestScript, _ bool, args []string) {
			var all strings.Builder
			for _, name := range args[1:] {
				all.WriteString(strings.TrimRight(ts.ReadFile(name), "\n") + "\n")
			}

			ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(all.String()), 0o600))
		},
		// hangup: sends SIGHUP to the background commands.
		"hangup": func(ts *testscript.TestScript, _ bool, _ []string) {
			for _, c := range ts.BackgroundCmds() {
				ts.Check(c.Process.Signal(syscall.SIGHUP))
			}
		},
		// replace FILE TEXT OTHER: replaces the first TEXT in a file; \n in OTHER begins a line.
		"replace": func(ts *testscript.TestScript, _ bool, args []string) {
			path := ts.MkAbs(args[0])
			before := ts.ReadFile(path)
			after := strings.Replace(before, args[1], strings.ReplaceAll(args[2], `\n`, "\n"), 1)
			if before == after {
				ts.Fatalf("%s does not hold %q", args[0], args[1])
			}

			ts.Check(os.WriteFile(path, []byte(after), 0o600))
		},
	}
}

func writePicture(ts *testscript.TestScript, _ bool, args []string) {
	desk := image.NewGray(image.Rect(0, 0, 1600, 800))
	draw.Draw(desk, desk.Bounds(), image.White, image.Point{}, draw.Src)
	for i, name := range args[1:] {
		drawn, err := qrcode.RenderPNG(strings.TrimSpace(ts.ReadFile(name)))
		ts.Check(err)
		code, err := png.Decode(bytes.NewReader(drawn))
		ts.Check(err)
		draw.Draw(desk, code.Bounds().Add(image.Pt(800*i, 0)), code, image.Point{}, draw.Src)
	}

	var b bytes.Buffer
	ts.Check(png.Encode(&b, desk))
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), b.Bytes(), 0o600))
}

func parseInt(ts *testscript.TestScript, s string) int {
	n, err := strconv.Atoi(s)
	ts.Check(err)
	return n
}

// formattingError matches what package fmt prints if a format and its arguments do not fit.
var formattingError = regexp.MustCompile(`.*%!\w?\(.*`)

// execChecked runs a command and returns its exit code. It fails the script if the output has a
// formatting error.
func execChecked(ts *testscript.TestScript, command []string) int {
	code := exitCodeOf(ts.Exec(command[0], command[1:]...))
	if line := formattingError.FindString(ts.ReadFile("stdout") + ts.ReadFile("stderr")); line != "" {
		ts.Fatalf("%v prints a formatting error: %s", command, line)
	}

	return code
}

func exitCodeOf(err error) int {
	var exit *exec.ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.ExitCode()
	}

	return -1
}

// waitFor polls until met returns true or limit has elapsed. The pause grows, because most polls
// start a process, which costs about 50 ms of CPU time: at a fixed short pause, the scripts that
// wait would take the cores from the nodes that they wait for.
//
// HUTONG_SCRIPT_WAIT shortens the limit, so that the author of a script need not wait minutes for a
// failure.
func waitFor(limit time.Duration, met func() bool) bool {
	if d, err := time.ParseDuration(os.Getenv("HUTONG_SCRIPT_WAIT")); err == nil {
		limit = min(limit, d)
	}

	end := time.Now().Add(limit)
	for pause := 100 * time.Millisecond; !met(); pause = min(2*pause, time.Second) {
		if time.Now().After(end) {
			return false
		}

		time.Sleep(pause)
	}

	return true
}
