package demo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus/storage/osfile"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The provinces that enrol and that verify the user's files, as indexes into demoProvinces.
const (
	filesHomeIndex     = 2 // Guangdong
	filesVerifierIndex = 1 // Zhejiang
)

// FilesOptions configures a demo on the user's own files.
type FilesOptions struct {
	Binary   string   // path of this program, which also runs the nodes
	Paths    []string // files and folders
	JSON     bool     // print one object per line instead of text
	Serve    bool     // keep the nodes and the pages running until the context is done
	Out      i18n.Printer
	Progress *cli.Progress
}

// A userFile is one of the user's files. Its content is read whenever it is needed, and never kept.
type userFile struct {
	path                    string
	signers                 enrol.FileSigners // empty unless the file is an intact sample
	authorityCode           string            // credit code; empty unless the signers are enrolled
	obstacle                phrase.Text       // why the file was not enrolled or affirmed
	isAffirmed              bool
	logSizeAfterAffirmation uint64 // size of the home province's status log
	verdict                 *verdict.Verdict
	verifyErr               error // why there is no verdict
}

func (f *userFile) extension() string { return strings.TrimPrefix(filepath.Ext(f.path), ".") }

// A filesDemo is the state of RunOnFiles.
type filesDemo struct {
	*demoFederation
	options       FilesOptions
	files         []*userFile
	enrolment     *enrolmentPlan
	officerTokens map[string]string // one per authority, by credit code
}

// RunOnFiles enrols the signers of the user's files in Guangdong, affirms the intact files there,
// and prints the verdict of Zhejiang on each file. It trusts every signer, and says so.
//
// A bad file is reported and does not stop the others. RunOnFiles returns an error before it starts
// any node if a path does not exist, a folder is empty, or no file is intact. It connects only to
// loopback, only reads the files, and removes its temporary directory before it returns.
func RunOnFiles(ctx context.Context, opts FilesOptions) (err error) {
	defer opts.Progress.Stop()

	d := &filesDemo{
		demoFederation: &demoFederation{passphrase: rand.Text()},
		options:        opts,
		officerTokens:  map[string]string{},
	}
	if err := d.readSigners(ctx); err != nil {
		return err
	}

	if d.enrolment, err = planEnrolment(demoProvinces[filesHomeIndex].code, d.files); err != nil {
		return err
	}

	if len(d.enrolment.anchorsByID) == 0 {
		return errors.Join(d.printObstacles(), errNothingToEnrol)
	}

	dir, err := osfile.MkdirTemp("hutong-demo-")
	if err != nil {
		return fmt.Errorf("creating a directory for the demo: %w", err)
	}

	defer func() {
		_ = d.Close() // after an interrupt, nodes that are still starting do not exit cleanly
		err = errors.Join(err, os.RemoveAll(dir))
	}()

	d.printf("Starting three provinces on this machine. Your files stay here, unchanged.\n")
	if err := d.createProvinces(ctx, dir, opts.Binary, nodesPerProvince); err != nil {
		return err
	}

	fileSteps := []func(context.Context) error{
		d.startFederation,
		d.awaitSync,
		d.affirmFiles,
		d.awaitSync,
		d.verifyFiles,
	}
	for _, step := range fileSteps {
		if err := step(ctx); err != nil {
			return err
		}
	}

	if err := d.printResults(); err != nil {
		return err
	}

	return d.serve(ctx)
}

var errNothingToEnrol = errors.New("the demo needs at least one intact sealed OFD or PDF file")

// forEachFile calls process concurrently for all files, and shows the progress.
func (d *filesDemo) forEachFile(ctx context.Context, step phrase.Text, process func(*userFile)) error {
	defer d.options.Progress.Stop()

	const maxWorkers = 4 // limits the files in memory and the requests to a node
	reportProgress := d.options.Progress.TrackItems(step)
	var mu sync.Mutex // guards doneCount, and keeps its reports in order
	var doneCount uint64
	var workers errgroup.Group
	workers.SetLimit(min(runtime.GOMAXPROCS(0), maxWorkers))
	for _, f := range d.files {
		workers.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}

			process(f)

			mu.Lock()
			defer mu.Unlock()

			doneCount++
			reportProgress(doneCount, uint64(len(d.files)))
			return ctx.Err()
		})
	}

	return workers.Wait()
}

func (d *filesDemo) readSigners(ctx context.Context) error {
	for _, path := range d.options.Paths {
		if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("file or folder %q does not exist", path)
		}
	}

	paths, err := cli.ExpandFolders(d.options.Paths)
	if err != nil {
		return err
	}

	for _, path := range paths {
		d.files = append(d.files, &userFile{path: path})
	}

	return d.forEachFile(ctx, phrase.New("reading the signers"), func(f *userFile) {
		signers, reason := enrol.ReadSigners(ctx, f.path)
		if signers == nil {
			f.obstacle = reason
			return
		}

		f.signers = *signers
	})
}

// startFederation starts the federation, with the signers in the national list and in the home
// province's trust list.
func (d *filesDemo) startFederation(ctx context.Context) error {
	if err := d.admitProvincesAndSigners(); err != nil {
		return err
	}

	home := d.members[filesHomeIndex]
	for i, authorityCode := range d.enrolment.authorityCodes() {
		officer, err := d.createAccount(
			home,
			access.Principal{Name: fmt.Sprint("officer-", i+1), Authority: authorityCode},
		)
		if err != nil {
			return err
		}

		d.officerTokens[authorityCode] = officer.token
	}

	for _, n := range d.Nodes() {
		n.Env = append(slices.Clip(n.Env), console.DemoNoticeEnvVar+"=1")
	}

	if err := d.startNodes(ctx); err != nil {
		return err
	}

	if err := d.WaitForNational(ctx, 1); err != nil {
		return err
	}

	if err := d.enrolment.importAnchors(home.Province.Province); err != nil {
		return err
	}

	return localnet.Parallel(d.members, func(m *member) error { return d.publishList(ctx, m) })
}

// admitProvincesAndSigners signs a national list with the provinces and the signers' certificates.
func (d *filesDemo) admitProvincesAndSigners() error {
	for i, m := range d.members {
		var terms coordinator.AdmissionTerms
		if i == filesHomeIndex {
			terms = d.enrolment.admissionTerms()
		}

		if err := d.coordinator.AdmitProvince(m.Province, terms); err != nil {
			return err
		}
	}

	if err := d.coordinator.AddRoots(slices.Collect(maps.Values(d.enrolment.caSigners)), now()); err != nil {
		return err
	}

	_, err := d.coordinator.SignNationalList(nationalListDays)
	return err
}

// awaitSync waits until every node has all trust lists, and all batches that have been acknowledged.
func (d *filesDemo) awaitSync(ctx context.Context) error {
	const goal = "to know every province"
	return d.WaitForAllNodes(ctx, goal, localnet.Timeout, func(n *localnet.Node, ctx context.Context) error {
		for i, m := range d.members {
			state, _, err := n.ProvinceState(ctx, m.Code)
			if err != nil {
				return err
			}

			isBehind := i == filesHomeIndex && state.Log.Size < d.expectedLogSize()
			if isBehind || state.Freshness != "fresh" || state.TrustList == 0 {
				return fmt.Errorf("province is not in sync: %s %s %s", state.Province, state.Freshness, state.LastError)
			}
		}

		return nil
	})
}

// expectedLogSize returns how many batches the home province's status log has after the
// affirmations so far.
func (d *filesDemo) expectedLogSize() (size uint64) {
	for _, f := range d.files {
		size = max(size, f.logSizeAfterAffirmation)
	}

	return size
}

func (d *filesDemo) affirmFiles(ctx context.Context) error {
	leader, err := d.members[filesHomeIndex].cluster.WaitForLeader(ctx)
	if err != nil {
		return err
	}

	return d.forEachFile(ctx, phrase.New("affirming the files"), func(f *userFile) {
		if f.authorityCode == "" {
			return
		}

		err := d.retryWhileUnavailable(
			ctx,
			func(ctx context.Context) error { return d.affirmFile(ctx, leader.Client, f) },
		)
		f.isAffirmed = err == nil
		if err != nil && f.obstacle.Format == "" {
			f.obstacle = phrase.New("%s", phrase.Message(cli.ErrorMessage(err)))
		}
	})
}

// retryWhileUnavailable repeats a request while the node is busy or has no leader.
func (d *filesDemo) retryWhileUnavailable(ctx context.Context, request func(context.Context) error) error {
	return d.retry(ctx, "the node", localnet.Timeout, func(ctx context.Context) error {
		err := request(ctx)
		_, isResponse := errors.AsType[*client.ProblemError](err)
		isTemporaryRefusal := isResponse && cli.ExitCode(err) != cli.ExitRefused
		if err == nil || errors.Is(err, errNoSubjectKey) || isTemporaryRefusal {
			return err
		}

		return localnet.Permanent(err)
	})
}

// affirmFile makes the same requests as the authority's page. The node refuses a file that has
// changed, and replaces "never" with the expiry date that the file states.
func (d *filesDemo) affirmFile(ctx context.Context, node *client.Client, f *userFile) error {
	content, err := cli.ReadCredentialFile(f.path)
	if err != nil {
		return err
	}

	token := d.officerTokens[f.authorityCode]
	draft, err := node.DraftAffirmation(ctx, token, client.Affirmation{
		File:      content,
		Extension: f.extension(),
		Expires:   "never",
	})
	if err != nil || len(draft.Events) == 0 { // no events means that a duplicate was already affirmed
		return err
	}

	receipt, err := node.PushEvents(ctx, token, api.Events{Authority: f.authorityCode, Events: draft.Events})
	if err != nil {
		return err
	}

	f.logSizeAfterAffirmation = receipt.Position + 1
	return nil
}

// errNoSubjectKey is temporary: a node fetches the key after it has accepted the trust list.
var errNoSubjectKey = errors.New("the node has not received the subject key yet")

func (d *filesDemo) verifyFiles(ctx context.Context) error {
	verifier := d.members[filesVerifierIndex].cluster.Nodes[0].Client
	return d.forEachFile(ctx, phrase.New("verifying"), func(f *userFile) {
		f.verifyErr = d.retryWhileUnavailable(ctx, func(ctx context.Context) (err error) {
			f.verdict, err = verifyFile(ctx, verifier, f)
			return err
		})
	})
}

// verifyFile returns the verdict on a file. It does not upload a file that contains no credential.
func verifyFile(ctx context.Context, verifier *client.Client, f *userFile) (*verdict.Verdict, error) {
	content, err := cli.ReadCredentialFile(f.path)
	if _, isTooLarge := trust.AsRefusal(err); err != nil && !isTooLarge {
		return nil, err
	}

	if err == nil && f.authorityCode == "" {
		_, err = formats.ReadAs(content, f.extension(), budget.New(verdict.MaxWork, ctx.Done()))
	}

	if err != nil {
		return verdict.JudgeReadError(nil, err, verdict.Input{Now: now()}), nil
	}

	v, err := verifier.Verify(ctx, verdict.Request{Credential: content, As: f.extension()})
	if err != nil {
		return nil, err
	}

	if v.HasFinding(verdict.SubjectKeyMissing) {
		return nil, errNoSubjectKey
	}

	return v, nil
}
