package verdict

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// An AuthorityData is the age of the statuses of an authority that promises signs of life.
type AuthorityData struct {
	IntervalSeconds uint32     `json:"intervalSeconds"`     // its promise
	AsOf            trust.Time `json:"asOf,omitzero"`       // the log has all its changes up to then; absent before its first sign of life
	AgeSeconds      *int64     `json:"ageSeconds,omitzero"` // of asOf, at evaluatedAt; absent with asOf, and if the clock is in doubt
}

// judgeLife judges the issuing authority's signs of life. A status against the credential still decides the result.
func (j *judgement) judgeLife(v *Verdict, log *registry.Log, life registry.Life) {
	if life.Interval == 0 {
		return
	}
	data := &AuthorityData{IntervalSeconds: life.Interval, AsOf: life.Latest}
	if !life.Latest.IsZero() && !j.clockInDoubt {
		data.AgeSeconds = new(int64(max(0, j.in.Now-life.Latest)))
	}
	v.Evidence.Authority = data
	switch {
	case life.Latest.IsZero():
		v.report(AuthorityNotLoaded, "")
	case life.Silent:
		v.report(AuthoritySilent, fmt.Sprintf("last sign of life %s, promised every %d s", life.Latest, life.Interval))
	case !log.Covers(life, j.validAt):
		v.report(StatusNotCovered, fmt.Sprintf("covered since %s, requested time %s", life.First, j.validAt))
	}
}

// silentPastGrace reports whether the authority has been silent for so long that it may have lifted a suspension since.
func (j *judgement) silentPastGrace(s *signer, life registry.Life) bool {
	grace := trust.Time(s.province.Entry.ClocksOf(j.view.National.Policy).Grace)
	return life.Silent && !life.Latest.IsZero() && life.Late(life.Interval, j.in.Now-grace)
}
