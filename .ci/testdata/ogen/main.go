// Command ogen verifies a licence of the demo at the present local time, through the client that
// .ci/ogen generates. Its input is the output of hutong demo --serve --json.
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

	"client/api"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	var step struct{ URL, Documents string }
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

	node, _, _ := strings.Cut(step.URL, "/console")
	client, err := api.NewClient(node, nil)
	if err != nil {
		return err
	}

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
