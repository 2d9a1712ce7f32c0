package offline_test

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline"
	"github.com/hutong-project/hutong/trust/verdict"
)

// exported returns what a verifier is handed: a file from hutong federation export, the digest of a national list, and two credentials.
func exported() (file io.Reader, pin trust.Digest, good, revoked string) {
	text, pin, good, revoked := offline.Sample()
	return bytes.NewReader(text), pin, good, revoked
}

func Example() {
	file, pin, good, revoked := exported()
	now := trust.TimeOf(time.Now())
	registry, err := offline.Read(file, pin, now)
	if err != nil {
		log.Fatal(err)
	}
	for _, credential := range []string{good, revoked} {
		v := registry.Judge(credential, verdict.Input{Now: now})
		fmt.Println(v.Result, v.Has(verdict.CredentialRevoked))
	}
	// Output:
	// valid false
	// invalid true
}

// An hour after the export, a credential may have been revoked unseen. The verifier decides whether to take that risk.
func ExampleCopy_Judge_stale() {
	file, pin, good, _ := exported()
	q := verdict.Input{Now: trust.TimeOf(time.Now().Add(time.Hour))}
	registry, err := offline.Read(file, pin, q.Now)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(registry.Judge(good, q).Result)
	q.AcceptStale = true
	fmt.Println(registry.Judge(good, q).Result)
	// Output:
	// indeterminate
	// valid
}
