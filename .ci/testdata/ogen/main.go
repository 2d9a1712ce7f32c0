// Command ogen verifies a licence of the demo at the present local time and against its holder, and
// fetches a copy, through the client that .ci/ogen generates.
// Its input is the output of hutong demo --serve --json.
package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"
	_ "time/tzdata" // for a machine without a zone database

	ogenhttp "github.com/ogen-go/ogen/http"
	"github.com/ogen-go/ogen/ogenerrors"

	"client/api"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	var step struct{ URL, Documents, Tokens, Identifier, Name, Number string } // from the last two lines
	steps := json.NewDecoder(os.Stdin)
	for step.Documents == "" {
		if err := steps.Decode(&step); err != nil {
			return fmt.Errorf("waiting for the demo: %w", err)
		}
	}

	file, err := os.ReadFile(filepath.Join(step.Documents, "driving.ofd"))
	if err != nil {
		return err
	}

	token, err := os.ReadFile(filepath.Join(step.Tokens, "officer.token"))
	if err != nil {
		return err
	}

	node, _, _ := strings.Cut(step.URL, "/console")
	client, err := api.NewClient(node, tokenSource(bytes.TrimSpace(token)))
	if err != nil {
		return err
	}

	if err := verifyAtLocalTime(client, file); err != nil {
		return err
	}

	if err := verifyHolder(client, file, step.Name, step.Number); err != nil {
		return err
	}

	return fetchCopy(client, step.Identifier)
}

// A tokenSource authenticates with a bearer token only.
type tokenSource string

func (s tokenSource) Token(context.Context, api.OperationName) (api.Token, error) {
	return api.Token{Token: string(s)}, nil
}

func (tokenSource) Signature(context.Context, api.OperationName) (api.Signature, error) {
	return api.Signature{}, ogenerrors.ErrSkipClientSecurity
}

func (tokenSource) Tlcp(context.Context, api.OperationName) (api.Tlcp, error) {
	return api.Tlcp{}, ogenerrors.ErrSkipClientSecurity
}

// verifyHolder sends the file in a form, with its holder's name and then with a different name.
func verifyHolder(client *api.Client, file []byte, holderName, holderNumber string) error {
	for _, name := range []string{holderName, "示例乙"} {
		response, err := client.PostVerify(context.Background(), &api.PostVerifyReqMultipartFormData{
			Credential:   ogenhttp.MultipartFile{Name: "driving.ofd", File: bytes.NewReader(file)},
			HolderName:   api.NewOptString(name),
			HolderNumber: api.NewOptString(holderNumber),
		}, api.PostVerifyParams{})
		if err != nil {
			return fmt.Errorf("form: %w", err)
		}

		verdict, ok := response.(*api.Verdict)
		if !ok || (verdict.Result == "valid") != (name == holderName) {
			return fmt.Errorf("form for %s: got %+v, want valid only for the holder", name, response)
		}

		fmt.Printf("form: %s for %s\n", verdict.Result, name)
	}

	return nil
}

func fetchCopy(client *api.Client, identifier string) error {
	response, err := client.PostQueries(context.Background(), &api.Query{
		Operation:  "copy",
		Identifier: api.NewOptString(identifier),
		Purpose:    api.NewOptString("示例事项"),
		Format:     api.NewOptString("pdf"),
	})
	if err != nil {
		return fmt.Errorf("copy: %w", err)
	}

	answer, ok := response.(*api.Answer)
	if !ok {
		return fmt.Errorf("copy: got %+v, want an answer", response)
	}

	file, err := base64.StdEncoding.DecodeString(answer.File.Value)
	if err != nil || !bytes.HasPrefix(file, []byte("%PDF")) {
		return fmt.Errorf("copy: got %q, want a PDF", answer.En)
	}

	fmt.Printf("copy: a PDF of %d bytes\n", len(file))
	return nil
}

func verifyAtLocalTime(client *api.Client, file []byte) error {
	now := time.Now()
	if _, offset := now.Zone(); offset == 0 {
		return fmt.Errorf("the local time is %s, want a zone other than UTC", now)
	}

	at := api.NewOptDateTime(now)
	encoded := base64.StdEncoding.EncodeToString(file)
	for _, call := range []struct {
		name  string
		body  api.PostVerifyReq
		query api.PostVerifyParams
	}{
		{"JSON", &api.Request{Credential: encoded, ValidAt: at}, api.PostVerifyParams{}},
		{"query", &api.PostVerifyReqApplicationOfd{Data: bytes.NewReader(file)}, api.PostVerifyParams{ValidAt: at}},
	} {
		response, err := client.PostVerify(context.Background(), call.body, call.query)
		if err != nil {
			return fmt.Errorf("%s: %w", call.name, err)
		}

		verdict, ok := response.(*api.Verdict)
		if !ok || verdict.Result != "valid" || verdict.ValidAt.Unix() != now.Unix() {
			return fmt.Errorf("%s: got %+v, want valid at %s", call.name, response, now)
		}

		fmt.Printf("%s: %s at %s\n", call.name, verdict.Result, now.Format(time.RFC3339))
	}

	return nil
}
