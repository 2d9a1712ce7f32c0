package main

import (
	"io"
	"net/http"
	"path"
	"strconv"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// listed NODE URI IDX STATUS waits until the public status list has STATUS at IDX. NODE replaces the gateway in URI.
func listed(ts *testscript.TestScript, _ bool, args []string) {
	index, err := strconv.ParseUint(args[2], 10, 32)
	ts.Check(err)
	var got tokenstatus.Status
	met := within(time.Minute, func() bool {
		resp, err := http.Get(args[0] + "/v1/status-lists/" + path.Base(args[1]))
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		token, err := io.ReadAll(resp.Body)
		ts.Check(err)
		list, err := tokenstatus.Parse(token)
		if err != nil || list.Address != args[1] {
			ts.Fatalf("%s answers %d %.200s, %v, want list %s", args[0], resp.StatusCode, token, err, args[1])
		}
		got, err = list.At(index)
		ts.Check(err)
		return int(got) == number(ts, args[3])
	})
	if !met {
		ts.Fatalf("status at %d = %d after a minute, want %s", index, got, args[3])
	}
}
