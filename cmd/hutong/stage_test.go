//go:build integration && linux

package main

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A stage plays pages on which several people type. Each has a directory, a passphrase and a
// terminal of their own. The comment after a command names who types it. A file that a command
// names is carried over from whoever has written it last.
//
// The pages' addresses become loopback addresses. On a machine the stage plays systemd, and the
// machine's directory stands for /etc/hutong.
type stage struct {
	*testing.T
	dir              string
	addresses        *strings.Replacer
	people           map[string]*person
	sharedFiles      map[string]string // the path of each file that can be carried, by the name that commands use
	bundlePassphrase string            // the passphrase of bundles that was printed last
	digest           string            // what $DIGEST has matched in the output that a page shows

	steps       map[string]func(text string) // for <!-- then: NAME -->, and "sql" for a block of SQL
	flags       map[string]string            // more flags for the commands that begin with a key
	answers     []string                     // typed in turn at the prompt "> "
	onNewPerson func(*person)                // prepares a new person; may be nil
	onInstall   func(*person)                // runs before a machine's first start; may be nil
}

type person struct {
	name, dir, passphrase string
	env                   []string
	data                  string            // a machine's data directory
	files                 map[string]string // their content after the last command
	job                   *job
}

func (p *person) isMachine() bool { return p.name == "mirror" || strings.HasPrefix(p.name, "machine") }

func newStage(t *testing.T) *stage {
	s := &stage{
		T:           t,
		dir:         t.TempDir(),
		people:      map[string]*person{},
		sharedFiles: map[string]string{},
		steps:       map[string]func(string){},
	}

	// Only a loaded machine needs longer than the default.
	s.flags = map[string]string{
		"hutong province publish":       "--wait 3m",
		"hutong province enrol":         "--wait 3m",
		"hutong province access remove": "--wait 3m",
	}
	for s.addresses == nil {
		network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(256))
		if claim, err := net.Listen("tcp", network+"254:7099"); err == nil {
			t.Cleanup(func() { claim.Close() })
			s.addresses = strings.NewReplacer("10.31.0.0/16", "127.0.0.0/8", "10.33.0.0/16", "127.0.0.0/8",
				"10.31.0.", network, "10.31.5.", network+"5", "10.33.0.", network+"3", "10.32.0.", network+"2")
		}
	}

	return s
}

func (s *stage) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *stage) person(name string) *person {
	if name == "workstation" {
		name = "Shanghai"
	}

	if s.people[name] == nil {
		dir := filepath.Join(s.dir, strings.ReplaceAll(name, " ", "-"))
		s.must(os.MkdirAll(dir, 0o700))
		s.people[name] = &person{
			name:       name,
			dir:        dir,
			passphrase: "the passphrase of " + name,
			files:      map[string]string{},
			env: []string{
				"PATH=" + os.Getenv("PATH"),
				"HUTONG_LANG=en",
				"XDG_CONFIG_HOME=" + dir + "-config",
				"GOCOVERDIR=" + os.Getenv("GOCOVERDIR"),
				config.TuningVariable + "=diskLimit=2m", // other tests share the disk
			},
		}
		if s.onNewPerson != nil {
			s.onNewPerson(s.people[name])
		}
	}

	return s.people[name]
}

func (s *stage) path(who, name string) string { return filepath.Join(s.person(who).dir, name) }

// writeFile writes a file into somebody's directory. Others can get it from there.
func (s *stage) writeFile(who, name string, content []byte) {
	path := s.path(who, name)
	s.must(os.MkdirAll(filepath.Dir(path), 0o700))
	s.must(os.WriteFile(path, content, 0o600))
	s.sharedFiles[name] = path
}

// shareNewFiles notes the files that p's last command has written. A request and a signer's key travel
// under their owner's name.
func (s *stage) shareNewFiles(p *person) {
	for _, path := range slices.Concat(
		trusttest.Must(filepath.Glob(p.dir+"/*.*")),
		trusttest.Must(filepath.Glob(p.dir+"/profiles/*")),
	) {
		name := filepath.Base(path)
		if content, err := os.ReadFile(path); err == nil && string(content) != p.files[name] {
			p.files[name] = string(content)
			if name == "request.json" || name == "signer.json" {
				name = strings.ToLower(p.name) + ".json"
			}

			s.sharedFiles[name] = path
		}
	}
}

func (s *stage) copyFileTo(p *person, name string) {
	for path := range s.sharedFiles {
		if filepath.Dir(path) == name && name != "." { // a folder comes with its files
			s.copyFileTo(p, path)
		}
	}

	from := s.sharedFiles[name]
	to := filepath.Join(p.dir, name)
	if from != "" && from != to {
		content := trusttest.Must(os.ReadFile(from))
		s.must(os.MkdirAll(filepath.Dir(to), 0o700))
		s.must(os.WriteFile(to, content, 0o600))
		p.files[name] = string(content)
	}
}

// play runs the blocks of a text. who types the commands that name nobody. A text block is the
// output of the command before it.
func (s *stage) play(who, text string) {
	blocks := pageBlock.FindAllStringSubmatch(s.addresses.Replace(text), -1)
	for i, block := range blocks {
		language := block[1]
		content := block[2]
		switch language {
		case "text", "bash":
		case "sh":
			lines := strings.Split(strings.TrimSpace(content), "\n")
			shown := ""
			for n, line := range lines {
				if n == len(lines)-1 && i+1 < len(blocks) && blocks[i+1][1] == "text" {
					shown = blocks[i+1][2]
				}

				s.runLine(who, line, shown)
			}
		default:
			step := s.steps[cmp.Or(block[3], language)]
			if step == nil {
				s.Fatalf("there is no step for %s", block[0])
			}

			step(content)
		}
	}
}

// anyOutput is the expected output of a command whose output is not checked.
const anyOutput = ""

var lineComment = regexp.MustCompile(`^(.*?)(?: # (.*?)(?:; exit code (\d))?)?$`)

// runLine runs one line of a page, for each person that it names.
func (s *stage) runLine(who, line, shown string) {
	s.Helper()
	m := lineComment.FindStringSubmatch(line)
	command := strings.ReplaceAll(m[1], "$DIGEST", s.digest)
	names := strings.Split(cmp.Or(m[2], who), ", ")
	code, _ := strconv.Atoi(m[3])
	if m[2] == "each machine" {
		names = s.clusterMachines()
	}

	for start, flags := range s.flags {
		if strings.HasPrefix(command, start) {
			command += " " + flags
		}
	}

	for _, name := range names {
		switch p := s.person(name); {
		case command == "kill %1" || command == "systemctl stop hutong":
			s.stopJob(p)
		case strings.HasPrefix(command, "cd "):
			p.dir = filepath.Join(p.dir, strings.TrimPrefix(command, "cd "))
			s.shareNewFiles(p)
		case command == "systemctl start hutong":
			s.startService(p)
		case !strings.HasPrefix(command, "hutong ") ||
			strings.ContainsAny(strings.TrimSuffix(command, " &"), "$&|;<>'\"\\`"):
			s.Fatalf("the page has the command %q, which this test cannot run", command)
		case strings.HasSuffix(command, " &"):
			s.startJob(p, strings.TrimSuffix(command, " &"))
		case strings.HasPrefix(command, "hutong node install "):
			s.installBundle(p, command)
		default:
			s.runAndExpect(p, command, code, shown)
		}
	}
}

// clusterMachines returns the machines of Shanghai's nodes.
func (s *stage) clusterMachines() (names []string) {
	for n := range 9 {
		if name := fmt.Sprint("machine ", n); s.people[name] != nil {
			names = append(names, name)
		}
	}

	return names
}

var printedPassphrase = regexp.MustCompile(`(?m)^passphrase for .*:\n  (\S+)$`)

// runAndExpect runs a command and checks its exit code and output. It repeats one that only reads,
// because changes take a moment to arrive.
func (s *stage) runAndExpect(p *person, command string, code int, shown string) (out string) {
	s.Helper()
	var got int
	met := func() bool { return got == code && matchesOutput(shown, out) }
	waitFor(3*time.Minute, func() bool {
		out, got = s.run(p, command)
		return met() || !readOnlyCommand.MatchString(command+" ")
	})

	s.Logf("%s$ %s\n%.3000s", p.name, command, out)
	if !met() {
		s.Fatalf("exit code %d, want %d and\n%s", got, code, shown)
	}

	if m := printedPassphrase.FindStringSubmatch(out); m != nil {
		s.bundlePassphrase = m[1]
	}

	if pattern := outputPattern(shown); pattern.SubexpIndex("DIGEST") >= 0 {
		s.digest = pattern.FindStringSubmatch(out)[pattern.SubexpIndex("DIGEST")]
	}

	if !p.isMachine() {
		s.shareNewFiles(p)
	}

	return out
}

func (s *stage) newCommand(p *person, command string) *exec.Cmd {
	args := strings.Fields(command)
	for _, arg := range args {
		s.copyFileTo(p, arg)
	}

	c := exec.Command(args[0], args[1:]...)
	c.Dir = p.dir
	c.Env = slices.Clone(p.env)
	return c
}

// run runs a command at a terminal, and returns all that it prints and its exit code.
func (s *stage) run(p *person, command string) (string, int) {
	keyboard := trusttest.Must(os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0))
	defer keyboard.Close()

	s.must(unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	n := trusttest.Must(unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN))
	terminal := trusttest.Must(os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0))
	defer terminal.Close()

	c := s.newCommand(p, command)
	out := &screen{keyboard: keyboard, passphrase: p.passphrase, answers: &s.answers}
	c.Stdin = terminal
	c.Stdout = out
	c.Stderr = out
	code := exitCodeOf(c.Run())
	if line := formattingError.FindString(out.String()); line != "" {
		s.Errorf("%s prints a formatting error: %s", command, line)
	}

	return out.String(), code
}

// A screen collects output. With a keyboard it answers the questions in it.
type screen struct {
	mu         sync.Mutex
	text       []byte
	keyboard   *os.File
	passphrase string
	answers    *[]string
}

var passphrasePrompt = regexp.MustCompile(`^(Passphrase for the \w+|Repeat the passphrase): $`)

func (s *screen) Write(b []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.text = append(s.text, b...)
	switch line := s.text[bytes.LastIndexByte(s.text, '\n')+1:]; {
	case s.keyboard == nil:
	case passphrasePrompt.Match(line):
		_, err = s.keyboard.WriteString(s.passphrase + "\n")
	case string(line) == "> " && len(*s.answers) == 0:
		_, err = s.keyboard.WriteString("\x04") // the end of the input
	case string(line) == "> ":
		answer := (*s.answers)[0] + "\n"
		*s.answers = (*s.answers)[1:]
		s.text = append(s.text, answer...)
		_, err = s.keyboard.WriteString(answer)
	case bytes.HasSuffix(line, []byte("[y/N] ")):
		s.text = append(s.text, "y\n"...)
		_, err = s.keyboard.WriteString("y\n")
	}

	return len(b), err
}

func (s *screen) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.text)
}

var installOutput = regexp.MustCompile("(?s)its data is in (\\S+).*start or restart it with `(\\S+=\\S+)? ?hutong node run")

// installBundle runs `node install`, and then does what it leaves to the package: it keeps the
// passphrase and the pin, and starts the service.
func (s *stage) installBundle(p *person, command string) {
	s.Helper()
	if strings.HasSuffix(command, " /data") {
		s.must(os.MkdirAll(p.dir+"-disk/lost+found", 0o700))
		command = strings.TrimSuffix(command, "/data") + p.dir + "-disk"
	}

	p.passphrase = s.bundlePassphrase
	out := s.runAndExpect(p, command+" --dir .", cli.ExitOK, "start or restart it with …\n")
	m := installOutput.FindStringSubmatch(out)
	p.data = m[1]
	p.env = append(p.env, keyfile.PassphraseEnvVar+"="+p.passphrase)
	if m[2] != "" {
		p.env = append(p.env, m[2])
	}

	if s.onInstall != nil {
		s.onInstall(p)
	}

	s.startService(p)
}

// A job is a command in the background.
type job struct {
	*exec.Cmd
	ended chan struct{}
}

func (s *stage) startJob(p *person, command string, env ...string) {
	j := &job{s.newCommand(p, command), make(chan struct{})}
	log := new(screen)
	j.Env = append(j.Env, env...)
	j.Stdout = log
	j.Stderr = log
	s.must(j.Start())
	p.job = j
	go func() {
		defer close(j.ended)
		j.Wait()
	}()

	s.Cleanup(func() {
		j.Process.Kill()
		<-j.ended
		text := log.String()
		if s.Failed() {
			s.Logf("the end of the log of %s:\n%s", p.name, text[max(0, len(text)-4000):])
		}
	})
}

// startService starts a machine's node, and waits like systemctl until it reports that it has started.
func (s *stage) startService(p *person) {
	s.Helper()
	socket := fmt.Sprint("@hutong-test-", rand.Uint64())
	systemd := trusttest.Must(net.ListenPacket("unixgram", socket))
	defer systemd.Close()

	s.startJob(p, "hutong node run", "NOTIFY_SOCKET="+socket)
	go func(j *job) {
		<-j.ended
		systemd.Close()
	}(p.job)

	s.must(systemd.SetDeadline(time.Now().Add(3 * time.Minute)))
	for message := make([]byte, 1024); !bytes.Contains(message, []byte("READY=1")); {
		if _, _, err := systemd.ReadFrom(message); err != nil {
			s.Fatalf("the service of %s did not start: %v", p.name, err)
		}
	}
}

// stopJob ends p's job, if one runs, and wants a clean exit.
func (s *stage) stopJob(p *person) {
	s.Helper()
	if j := p.job; j != nil {
		p.job = nil
		s.must(j.Process.Signal(unix.SIGTERM))
		<-j.ended
		if !j.ProcessState.Success() {
			s.Fatalf("the job of %s ended with %s", p.name, j.ProcessState)
		}
	}
}
