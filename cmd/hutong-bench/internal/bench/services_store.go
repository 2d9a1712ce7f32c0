package bench

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

// nameOf returns the name of the person with an identity number. Each person needs a different name,
// because a node limits the concurrent checks of one name.
func nameOf(number string) string {
	const firstIdeograph = 0x4e00
	name := []rune("示例")
	for _, c := range number[8:17] {
		name = append(name, firstIdeograph+c)
	}

	return string(name)
}

// A simulatedStore is a licence store with a fixed response time. It has an identity card for every
// number of 18 characters, and one sealed file.
type simulatedStore struct {
	responseTime time.Duration
	personCount  atomic.Int64

	// These fields are set before the first query.
	authority      string
	fileIdentifier string
	fileHolder     string // the holder's number
	file           []byte
}

// newPerson returns an identity number that has not been used before. No region has its prefix.
func (s *simulatedStore) newPerson() string {
	n := s.personCount.Add(1)
	bornAt := time.Date(1950, 1, 1+int(n/1000), 0, 0, 0, 0, time.UTC)
	digits := fmt.Sprintf("990000%s%03d", bornAt.Format("20060102"), n%1000)

	// The check character is that of GB 11643, which uses ISO 7064 MOD 11-2.
	sum := 0
	for _, digit := range digits {
		sum = (sum + int(digit-'0')) * 2 % 11
	}

	return digits + "10X98765432"[sum:sum+1]
}

func (s *simulatedStore) Find(ctx context.Context, r adapter.FindRequest) (adapter.FindResponse, error) {
	licence := adapter.Licence{Authority: s.authority, Type: nodetest.LicenceType, Status: query.StatusActive}
	response := adapter.FindResponse{Licences: []adapter.Licence{}}
	switch {
	case r.Identifier == s.fileIdentifier:
		licence.Identifier = s.fileIdentifier
		licence.Holders = []query.Holder{{Name: nameOf(s.fileHolder), Number: s.fileHolder}}
		response.Licences = append(response.Licences, licence)
	case len(r.Holder.Number) == len(s.fileHolder):
		licence.Identifier = must(identifier.NewLicence(licence.Type, s.authority, r.Holder.Number, 1)).Text()
		licence.Holders = []query.Holder{{Name: nameOf(r.Holder.Number), Number: r.Holder.Number}}
		response.Licences = append(response.Licences, licence)
	}

	return response, delay.Sleep(ctx, s.responseTime)
}

func (s *simulatedStore) Copy(ctx context.Context, _ adapter.CopyRequest) (adapter.CopyResponse, error) {
	return adapter.CopyResponse{File: s.file}, delay.Sleep(ctx, s.responseTime)
}

func (s *simulatedStore) Resolve(context.Context, adapter.ResolveRequest) (adapter.Resolution, error) {
	return adapter.Resolution{}, adapter.ErrNotOffered
}
