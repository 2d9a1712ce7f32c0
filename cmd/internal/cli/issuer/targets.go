package issuer

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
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

// targetsPerGroup is how many credentials are read, sent and reported together. A broken connection
// leaves at most this many unconfirmed. A group fills a batch, because a follower takes up to 100 ms
// to learn of each commit, however small.
const targetsPerGroup = maxBatchEvents

// A target is one credential in a command that may take many. Reading fills in the fields that
// identify it, planning fills in its events, and sending fills in its result. Once err is set, the
// remaining steps skip the target.
type target struct {
	argument string

	rangeDigests  []trust.Digest     // rangeDigestsBySubject are the digests of the signed ranges of a bare file.
	rangeStates   []statement.Range  // the state of those ranges in the log
	cachedContent string             // only for a sealed file that cannot be read twice
	licence       credentialSelector // identifies any other credential
	issuanceInfo  issuanceInfo       // only for `issuer affirm`

	statedEvent statuslog.Event   // what the result is compared with
	events      []statuslog.Event // statedEvent and the events that it implies; empty if there is nothing to send

	result              *pushResult
	verificationWarning phrase.Text // why an affirmed file does not pass verification
	statementWarnings   []string    // do not affect the exit code
	err                 error
}

// cacheContent keeps the content of a sealed file unless rereadContent can get it from the disk.
func (t *target) cacheContent(content string) {
	if info, err := os.Stat(t.argument); err != nil || !info.Mode().IsRegular() {
		t.cachedContent = content
	}
}

func (t *target) rereadContent(c *cobra.Command) (string, error) {
	if t.cachedContent != "" {
		return t.cachedContent, nil
	}

	return cli.ReadCredentialArg(c, t.argument)
}

// targetsFromArgs returns a target for each argument.
func targetsFromArgs(args []string) (targets []*target) {
	for _, argument := range args {
		targets = append(targets, &target{argument: argument})
	}

	return targets
}

// targetsInFolder returns the PDF and OFD files at any depth of a folder, in alphabetical order. A
// folder that cannot be read, or that has no such file, becomes a target with an err.
func targetsInFolder(folder string, notices i18n.Printer) (targets []*target) {
	skippedCount := 0
	visit := func(path string, entry fs.DirEntry, err error) error {
		extension := strings.ToLower(filepath.Ext(path))
		switch {
		case err != nil:
			targets = append(targets, &target{argument: path, err: err})
		case entry.IsDir():
		case (extension == ".pdf" || extension == ".ofd") && entry.Type()&^fs.ModeSymlink == 0:
			targets = append(targets, &target{argument: path})
		default:
			skippedCount++
		}

		return nil
	}

	// With the separator, the folder may be a link. visit returns no error.
	_ = filepath.WalkDir(folder+string(filepath.Separator), visit)
	if skippedCount > 0 {
		notices.Printf("files skipped in %s because they are neither PDF nor OFD: %d\n", folder, skippedCount)
	}

	if len(targets) == 0 {
		return []*target{{argument: folder, err: errors.New("the folder contains no PDF or OFD files")}}
	}

	return targets
}

// withoutFailedTargets returns the targets that have not failed.
func withoutFailedTargets(targets []*target) []*target {
	return slices.DeleteFunc(slices.Clone(targets), func(t *target) bool { return t.err != nil })
}

// recordRefusal records err on the targets if it is a refusal, so that the command continues with
// the other targets. It returns any other error, such as a broken connection, which ends the
// command.
func recordRefusal(err error, targets ...*target) error {
	if cli.ExitCode(err) != cli.ExitRefused {
		return err
	}

	for _, t := range targets {
		t.err = err
	}

	return nil
}

// A targetJob is one command's work on its targets.
type targetJob struct {
	cmd        *cobra.Command
	isBulk     bool                        // each result is labelled, and a summary is printed
	readTarget func(*target) error         // may run concurrently; its error is recorded on the target
	applyGroup func(group []*target) error // applyGroup sets result or err on each target, unless it returns an error.

	doneCount, proposedCount, ineffectiveCount, failedCount, unconfirmedCount int
}

// run prints the result of each target as soon as its group is done. Its error carries the exit
// code of the worst result.
func (j *targetJob) run(targets []*target, progress *cli.Progress) error {
	// The heap holds little besides the files being read. By default, the garbage collector would
	// run after nearly every file and take a quarter of the time.
	oldGCPercent := debug.SetGCPercent(300)
	defer debug.SetGCPercent(oldGCPercent)

	j.cmd.SetOut(progress.Writer(j.cmd.OutOrStdout()))
	j.cmd.SetErr(progress.Writer(j.cmd.ErrOrStderr()))
	reportProgress := progress.TrackItems(phrase.New("processing files"))
	defer progress.Stop()

	var applyErr error
	printedCount := 0
	for group := range j.readGroups(targets, reportProgress) {
		applyErr = j.applyGroup(withoutFailedTargets(group))
		for _, t := range group {
			printedCount++
			j.countResult(t)
			if err := j.printResult(t, printedCount); err != nil {
				return err
			}

			*t = target{err: t.err} // frees the rest, because an archive may have millions of files
		}

		if applyErr != nil {
			break
		}
	}

	progress.Stop()
	if j.isBulk {
		j.printSummary(len(targets) - printedCount)
	}

	switch {
	case applyErr != nil:
		return applyErr
	case j.failedCount > 0 && !j.isBulk:
		return targets[0].err
	case j.failedCount > 0:
		return cli.ExitCodeError(cli.ExitRefused)
	case j.ineffectiveCount > 0:
		return cli.ExitCodeError(cli.ExitIndeterminate)
	}

	return nil
}

// readGroups yields the targets in groups that have been read. It reads the next group meanwhile,
// because the caller mostly waits for the node.
func (j *targetJob) readGroups(targets []*target, reportProgress func(done, total uint64)) iter.Seq[[]*target] {
	return func(yield func([]*target) bool) {
		var reader sync.WaitGroup
		var previousGroup []*target
		readCount := 0
		for group := range slices.Chunk(targets, targetsPerGroup) {
			reader.Go(func() {
				j.readTargets(
					withoutFailedTargets(group),
					func(started int) { reportProgress(uint64(readCount+started), uint64(len(targets))) },
				)
			})

			hasCallerStopped := previousGroup != nil && !yield(previousGroup)
			reader.Wait()
			if hasCallerStopped {
				return
			}

			previousGroup = group
			readCount += len(group)
		}

		if previousGroup != nil {
			yield(previousGroup)
		}
	}
}

// readTargets reads the targets on all cores, and reports how many it has started.
func (j *targetJob) readTargets(targets []*target, reportProgress func(started int)) {
	targetCh := make(chan *target)
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for t := range targetCh {
				t.err = j.readTarget(t)
			}
		})
	}

	for i, t := range targets {
		targetCh <- t
		reportProgress(i + 1)
	}

	close(targetCh)
	workers.Wait()
}

func (j *targetJob) countResult(t *target) {
	switch {
	case t.err != nil:
		j.failedCount++
	case t.result == nil:
		j.unconfirmedCount++
	case t.result.Proposal != nil:
		j.proposedCount++
	case !t.result.reflectsEvent(t.statedEvent) || t.verificationWarning.Format != "":
		j.ineffectiveCount++
	default:
		j.doneCount++
	}
}

// failedOutput replaces pushResult for a credential that failed in a bulk command.
type failedOutput struct {
	File        string `json:"file"`
	Error       string `json:"error"`
	Unconfirmed bool   `json:"unconfirmed,omitzero"` // the change may be in the log
}

var errUnconfirmed = errors.New("NOT CONFIRMED: the change may or may not be in the log; submit it again")

// printResult prints the result of a target. number is the target's position, starting at 1.
func (j *targetJob) printResult(t *target, number int) error {
	name := t.argument
	if !cli.LooksLikeFileName(name) { // never echo a code or an identifier
		name = fmt.Sprint("#", number)
	}

	if t.err == nil && t.result != nil {
		if j.isBulk {
			t.result.File = name
		}

		err := t.result.emit(j.cmd, t.statedEvent)
		for _, note := range t.statementWarnings {
			cli.Stderr(j.cmd).Printf("%s: %s\n", name, phrase.Word(note))
		}

		if t.verificationWarning.Format != "" {
			cli.Stderr(j.cmd).Printf("%s: %s\n", name, t.verificationWarning)
		}

		return err
	}

	if !j.isBulk {
		return nil // the command itself returns the error
	}

	out := failedOutput{File: name, Error: cli.ErrorMessage(t.err)}
	if t.err == nil {
		out.Error = errUnconfirmed.Error()
		out.Unconfirmed = true
	}

	cli.Stderr(j.cmd).Printf("%s: %s\n", name, phrase.Message(out.Error))
	return cli.Emit(j.cmd, out, func(i18n.Printer) {})
}

func (j *targetJob) printSummary(notStartedCount int) {
	w := cli.Stderr(j.cmd)
	w.Printf("done: %d; waiting for a second officer: %d; recorded with a different result: %d; failed: %d\n",
		j.doneCount, j.proposedCount, j.ineffectiveCount, j.failedCount)
	if j.unconfirmedCount+notStartedCount > 0 {
		w.Printf("not confirmed: %d; not started: %d\n", j.unconfirmedCount, notStartedCount)
	}
}
