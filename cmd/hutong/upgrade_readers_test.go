//go:build release

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// An issuedCredential is a credential that every reader judges in every later comparison.
type issuedCredential struct {
	file          string
	want          verdict.Result
	firstFindings string // the findings of the first verdict, which all others must repeat
}

// assertReleasesAgree lets writer publish new lists, and each reader issue and revoke. When all
// servers have that data, it asks each of them with the commands of each reader. No verdict is asked
// for twice.
//
// It also checks that the later release's documents and responses have the addition. Otherwise the
// old readers would prove nothing.
func (u *upgrade) assertReleasesAgree(when, writer string) {
	u.t.Log("comparing the readers:", when)
	nodes := u.shanghai.Nodes
	u.run(writer, "national", "sign", "--dir", "national", "--yes", "--node", nodes[2].URL())
	u.run(writer, "province", "publish", "--dir", "shanghai", "--yes")
	var revoked []verdict.Request
	for _, program := range u.readers {
		u.issue(program, "police")
		revoked = append(
			revoked,
			u.revoke(program, "traffic", u.zhejiang),
			u.revoke(program, "police", nodes[0]),
			u.revoke(program, "police", nodes[2]),
		)
	}

	nationalList, trustList := u.waitForLists()
	if writer == u.later { // the old commands may keep the extensions of the list before
		u.assertSignedAddition("the national list", nationalList, true)
		u.assertSignedAddition("the trust list", trustList, true)
	}

	for _, n := range u.servers {
		u.waitFor("the revocations", func(ctx context.Context) error { return checkAllRevoked(ctx, n, revoked) })
	}

	// The head that carried the revocations to Zhejiang is new, and every reader must have it or a
	// later one.
	newHead := u.headAt(u.zhejiang)
	u.assertSignedAddition("the head", newHead.Raw, u.finalized)
	for _, n := range u.servers {
		u.waitFor("the head", func(context.Context) error {
			if got := u.headAt(n).Sequence; got < newHead.Sequence {
				return fmt.Errorf("%s has head %d, want %d", n.Name, got, newHead.Sequence)
			}

			return nil
		})
	}

	u.assertProposalAndRejectedAnchorKept()

	var files []string
	for _, c := range u.credentials {
		files = append(files, c.file)
	}

	for _, n := range u.servers {
		u.assertAdditionInResponses(n)
		for _, program := range u.readers {
			out, err := u.tryRun(
				u.t.Context(),
				program,
				slices.Concat([]string{"verify", "-o", "json", "--node", n.URL()}, files)...,
			)
			if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != cli.ExitRefused {
				u.t.Fatalf("verifying at %s: %v, want the exit code of an invalid credential", n.Name, err)
			}

			u.compareVerdicts(filepath.Base(program)+" at "+n.Name, out, newHead)
			u.run(program, "status", "--node", n.URL())
		}
	}

	for _, n := range []*localnet.Node{nodes[0], nodes[2]} { // they differ during an upgrade
		var signed api.SignedVerdict
		u.must(json.Unmarshal(u.post(n, "/v1/verify/receipt", u.readFile(files[0])), &signed))
		u.assertReceiptVerifies(n, []byte(signed.Envelope))
		for _, program := range u.readers {
			for _, line := range []string{
				"status members --token-file operator.token",
				"status federation --token-file operator.token",
				"status evidence --out evidence.json",
				"issuer show --dir police --token-file police.token",
				"verify --batch " + files[0],
			} {
				_, err := u.tryRun(u.t.Context(), program, append(strings.Fields(line), "--node", n.URL())...)
				if err != nil {
					u.t.Error(err)
				}
			}

			u.run(program, "verify", "evidence", "evidence.json", "--national-list", "national/national.json")
		}
	}
}

func (u *upgrade) issue(program, authority string) *issuedCredential {
	c := &issuedCredential{file: fmt.Sprintf("%s-%d.txt", authority, len(u.credentials)), want: verdict.Valid}
	u.writeFile(c.file, u.run(program, "issuer", "issue", upgradeLicence, "--dir", authority))
	u.credentials = append(u.credentials, c)
	return c
}

// revoke issues a credential and revokes it at n.
func (u *upgrade) revoke(program, authority string, n *localnet.Node) verdict.Request {
	c := u.issue(program, authority)
	u.run(
		program, "issuer", "revoke", c.file, "--dir", authority, "--node", n.URL(),
		"--token-file", authority+".token",
	)
	c.want = verdict.Invalid
	u.assertAddition("the batch of "+c.file, u.readFile(authority+"/batches/*"), program == u.later)
	u.assertReceiptVerifies(n, u.readFile(authority+"/receipts/*"))
	return verdict.Request{Credential: strings.TrimSpace(string(u.readFile(c.file)))}
}

// assertReceiptVerifies has each reader confirm a receipt that n signed.
func (u *upgrade) assertReceiptVerifies(n *localnet.Node, envelope []byte) {
	u.assertSignedAddition("a receipt of "+n.Name, envelope, n.Binary == u.later)
	u.writeFile("receipt.json", string(envelope))
	for _, program := range u.readers {
		u.run(program, "verify", "receipt", "receipt.json", "--node", n.URL())
	}
}

// waitForLists waits until all servers have the last published lists, and returns the national list
// and Shanghai's trust list.
func (u *upgrade) waitForLists() (nationalList, trustList []byte) {
	waitForList := func(path, files string) []byte {
		want := u.readFile(files)
		for _, n := range u.servers {
			u.waitFor(path+" at "+n.Name, func(ctx context.Context) error {
				got, err := n.Client.FetchRaw(ctx, path)
				if err == nil && !bytes.Equal(u.payload(got), u.payload(want)) {
					err = errors.New("it has another list")
				}

				return err
			})
		}

		return want
	}

	waitForList("/v1/trust-lists/330000", "zhejiang/published/*.json")
	return waitForList("/v1/national-list", "national/national.json"),
		waitForList("/v1/trust-lists/310000", "shanghai/published/*.json")
}

// headAt returns the head of Shanghai that n has.
func (u *upgrade) headAt(n *localnet.Node) *head.Document {
	var heads []api.HeadState
	u.must(json.Unmarshal(trusttest.Must(n.Client.FetchRaw(u.t.Context(), "/v1/heads")), &heads))
	return trusttest.Must(head.Read(heads[0].Envelope)) // ascending by code
}

// compareVerdicts checks a reader's output, which has the form of `hutong verify -o json` for all
// credentials. Verdicts on Shanghai's credentials must rest on since or a later head.
func (u *upgrade) compareVerdicts(reader, output string, since *head.Document) {
	var out struct {
		Answers []struct{ Verdict *verdict.Verdict }
	}
	if json.Unmarshal([]byte(output), &out) != nil || len(out.Answers) != len(u.credentials) {
		u.t.Fatalf("%s gave no %d answers: %s", reader, len(u.credentials), output)
	}

	for i, c := range u.credentials {
		v := out.Answers[i].Verdict
		if v == nil {
			u.t.Fatalf("%s gave no verdict on %s: %s", reader, c.file, output)
		}

		findings := fmt.Sprint(v.Result, v.StatusSince)
		for _, r := range v.Reasons {
			findings += " " + string(r.Code)
		}

		if c.firstFindings == "" {
			c.firstFindings = findings
		}

		if v.Result != c.want || findings != c.firstFindings {
			u.t.Errorf("%s on %s: %s, want %s; the first verdict was %s",
				reader, c.file, findings, c.want, c.firstFindings)
			continue
		}

		if v.Issuer.Province != since.Province {
			continue
		}

		e := v.Evidence
		usesOtherLists := e.TrustList.Version != since.TrustList.Number || e.NationalList != since.NationalList.Sequence
		if e.Head.Sequence < since.Sequence || usesOtherLists {
			u.t.Errorf("%s on %s used head %d, trust list %d and national list %d, want those of %+v", reader, c.file,
				e.Head.Sequence, e.TrustList.Version, e.NationalList, since.Head)
		}
	}
}

// assertAdditionInResponses checks n's responses of each shape: verdicts, a stream, an object, an
// array and a problem.
func (u *upgrade) assertAdditionInResponses(n *localnet.Node) {
	code := u.readFile(u.credentials[0].file)
	for _, path := range []string{"/v1/verify", "/v1/verify/batch", "/v1/no-such-route"} {
		u.assertAddition(path+" of "+n.Name, u.post(n, path, code), n.Binary == u.later)
	}

	for _, path := range []string{"/v1/node", "/v1/heads"} {
		body := trusttest.Must(n.Client.FetchRaw(u.t.Context(), path))
		u.assertAddition(path+" of "+n.Name, body, n.Binary == u.later)
	}
}

func (u *upgrade) post(n *localnet.Node, path string, text []byte) []byte {
	response, err := n.HTTP.Post(n.URL()+path, "text/plain", bytes.NewReader(text))
	u.must(err)
	defer response.Body.Close()

	return trusttest.Must(io.ReadAll(response.Body))
}

func (u *upgrade) payload(envelope []byte) []byte {
	e, err := dsse.Parse(envelope, len(envelope))
	u.must(err)
	return e.Payload
}

func (u *upgrade) assertSignedAddition(what string, envelope []byte, want bool) {
	u.t.Helper()
	u.assertAddition(what, u.payload(envelope), want)
}

func (u *upgrade) assertAddition(what string, data []byte, want bool) {
	u.t.Helper()
	if got := bytes.Contains(data, []byte(addition)); got != want {
		u.t.Errorf("%s has the addition: %v, want %v", what, got, want)
	}
}

// checkAllRevoked returns an error unless n calls all credentials invalid.
func checkAllRevoked(ctx context.Context, n *localnet.Node, credentials []verdict.Request) error {
	for i, in := range credentials {
		v, err := n.Client.Verify(ctx, verdict.Request{Credential: in.Credential})
		if err != nil || v.Result != verdict.Invalid {
			return fmt.Errorf("%s is missing revocation %d: %v", n.Name, i, err)
		}
	}

	return nil
}
