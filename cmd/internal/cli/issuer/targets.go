package issuer

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// groupSize is how many credentials are read, sent and reported together. A broken connection
// leaves at most so many unconfirmed.
const groupSize = 250

// A target is one credential of a command that may take many. Reading fills its names, planning its
// events, and sending its result. A target with an err takes no further part.
type target struct {
	argument string

	digests []trust.Digest    // of the signed ranges of a bare file
	ranges  []statement.Range // what the log had about them
	text    string            // of a bare file that cannot be read twice
	licence credentialFlags   // of any other credential
	issued  issued            // only for `issuer affirm`

	stated statuslog.Event   // what the result is compared with
	events []statuslog.Event // stated, and those that follow from it; empty if nothing is to be sent

	out     *pushedOutput
	warning phrase.Text // why an affirmed file does not pass
	notes   []string    // warnings of package statement, which do not affect the exit code
	err     error
}

// keepText keeps the content of a bare file unless readAgain can get it from the disk.
func (t *target) keepText(text string) {
	if info, err := os.Stat(t.argument); err != nil || !info.Mode().IsRegular() {
		t.text = text
	}
}

func (t *target) readAgain(c *cobra.Command) (string, error) {
	if t.text != "" {
		return t.text, nil
	}

	return cli.ReadCredentialArg(c, t.argument)
}

// targetsOf returns a target for each argument.
func targetsOf(args []string) (all []*target) {
	for _, argument := range args {
		all = append(all, &target{argument: argument})
	}

	return all
}

// targetsBelow returns the PDF and OFD files at any depth of a folder, in alphabetical order. A
// folder that cannot be read, or that has no such file, becomes a target with an err.
func targetsBelow(folder string, notices i18n.Printer) (all []*target) {
	skipped := 0
	visit := func(path string, entry fs.DirEntry, err error) error {
		extension := strings.ToLower(filepath.Ext(path))
		switch {
		case err != nil:
			all = append(all, &target{argument: path, err: err})
		case entry.IsDir():
		case (extension == ".pdf" || extension == ".ofd") && entry.Type()&^fs.ModeSymlink == 0:
			all = append(all, &target{argument: path})
		default:
			skipped++
		}

		return nil
	}

	// With the separator, the folder may be a link. visit returns no error.
	_ = filepath.WalkDir(folder+string(filepath.Separator), visit)
	if skipped > 0 {
		notices.Printf("skipped in %s, because they are neither PDF nor OFD files: %d\n", folder, skipped)
	}

	if len(all) == 0 {
		return []*target{{argument: folder, err: errors.New("the folder has no PDF or OFD file")}}
	}

	return all
}

// withoutErrors returns the targets that have not failed.
func withoutErrors(targets []*target) []*target {
	return slices.DeleteFunc(slices.Clone(targets), func(t *target) bool { return t.err != nil })
}

// blame gives a refusal to the targets, so that the command goes on with the others. It returns any
// other error, such as that of a broken connection, which ends the command.
func blame(err error, targets ...*target) error {
	if cli.ExitCode(err) != cli.ExitRefused {
		return err
	}

	for _, t := range targets {
		t.err = err
	}

	return nil
}

// A job is one command's work on its targets.
type job struct {
	c     *cobra.Command
	many  bool                        // results are named and counted
	read  func(*target) error         // may run concurrently; its error is the target's
	apply func(group []*target) error // gives each an out or an err, unless it fails itself

	done, proposed, ineffective, failed, unconfirmed int
}

// run prints the result of each target as soon as its group is done. Its error has the exit code of
// the worst.
func (j *job) run(targets []*target, progress *cli.Progress) error {
	// The heap has little but the files being read. By default the garbage collector would run after
	// nearly each, and take a quarter of the time.
	before := debug.SetGCPercent(300)
	defer debug.SetGCPercent(before)

	j.c.SetOut(progress.Writer(j.c.OutOrStdout()))
	j.c.SetErr(progress.Writer(j.c.ErrOrStderr()))
	report := progress.TrackItems(phrase.New("processing files"))
	defer progress.Stop()

	var stopped error
	printed := 0
	for group := range slices.Chunk(targets, groupSize) {
		j.readAll(withoutErrors(group), func(started int) { report(uint64(printed+started), uint64(len(targets))) })
		stopped = j.apply(withoutErrors(group))
		for _, t := range group {
			printed++
			j.count(t)
			if err := j.print(t, printed); err != nil {
				return err
			}

			*t = target{err: t.err} // frees the rest, because an archive may have millions of files
		}

		if stopped != nil {
			break
		}
	}

	progress.Stop()
	if j.many {
		j.printSummary(len(targets) - printed)
	}

	switch {
	case stopped != nil:
		return stopped
	case j.failed > 0 && !j.many:
		return targets[0].err
	case j.failed > 0:
		return cli.ResultError(cli.ExitRefused)
	case j.ineffective > 0:
		return cli.ResultError(cli.ExitIndeterminate)
	}

	return nil
}

// readAll reads the targets on all cores, and reports how many it has started.
func (j *job) readAll(targets []*target, report func(started int)) {
	queue := make(chan *target)
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for t := range queue {
				t.err = j.read(t)
			}
		})
	}

	for i, t := range targets {
		queue <- t
		report(i + 1)
	}

	close(queue)
	workers.Wait()
}

func (j *job) count(t *target) {
	switch {
	case t.err != nil:
		j.failed++
	case t.out == nil:
		j.unconfirmed++
	case t.out.Proposal != nil:
		j.proposed++
	case !t.out.hasStatusOf(t.stated) || t.warning.Format != "":
		j.ineffective++
	default:
		j.done++
	}
}

// failedOutput stands for a pushedOutput in the results of many credentials.
type failedOutput struct {
	File        string `json:"file"`
	Error       string `json:"error"`
	Unconfirmed bool   `json:"unconfirmed,omitzero"` // the change may be in the log
}

var errUnconfirmed = errors.New("NOT CONFIRMED: the change may or may not be in the log; repeat it")

// print prints the result of the target with a number, from 1.
func (j *job) print(t *target, number int) error {
	name := t.argument
	if !cli.IsFileName(name) { // a code or an identifier is not repeated
		name = fmt.Sprint("#", number)
	}

	if t.err == nil && t.out != nil {
		if j.many {
			t.out.File = name
		}

		err := t.out.emit(j.c, t.stated)
		for _, note := range t.notes {
			cli.Stderr(j.c).Printf("%s: %s\n", name, phrase.Word(note))
		}

		if t.warning.Format != "" {
			cli.Stderr(j.c).Printf("%s: %s\n", name, t.warning)
		}

		return err
	}

	if !j.many {
		return nil // the error is the command's
	}

	out := failedOutput{File: name, Error: cli.ErrorMessage(t.err)}
	if t.err == nil {
		out.Error = errUnconfirmed.Error()
		out.Unconfirmed = true
	}

	cli.Stderr(j.c).Printf("%s: %s\n", name, phrase.Message(out.Error))
	return cli.Emit(j.c, out, func(i18n.Printer) {})
}

func (j *job) printSummary(notBegun int) {
	w := cli.Stderr(j.c)
	w.Printf("done: %d; waiting for a second officer: %d; recorded with another result: %d; failed: %d\n",
		j.done, j.proposed, j.ineffective, j.failed)
	if j.unconfirmed+notBegun > 0 {
		w.Printf("not confirmed: %d; not begun: %d\n", j.unconfirmed, notBegun)
	}
}
