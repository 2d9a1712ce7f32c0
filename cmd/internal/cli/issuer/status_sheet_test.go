//go:build integration

package issuer

import (
	"errors"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestReadStatusSheet(t *testing.T) {
	subject := strings.Repeat("ab", 32)
	for name, c := range map[string]struct{ sheet, wantErr string }{
		"Chinese":           {"证照标识,状态,生效时间\nA,吊销,2024/6/30", ""},
		"doubt":             {"kind,subject,status,expires\naffirmation," + subject + ",valid,never", ""},
		"no rows":           {"identifier,status\n,", "no rows"},
		"unknown column":    {"identifier,status,corrects\nA,revoked,1", "column 3"},
		"valid":             {"identifier,status\nA,valid", "cannot reinstate"},
		"empty status":      {"identifier,status\nA,", "unknown status"},
		"two names":         {"identifier,handle,status\nA," + subject[:32] + ",revoked", "exactly one"},
		"missing kind":      {"subject,status\n" + subject + ",revoked", "exactly one"},
		"placeholder time":  {"identifier,status,effective\nA,revoked,1970-01-01", "effective time"},
		"expiry date":       {"identifier,status,expires\nA,suspended,2030-01-01", "cannot change"},
		"empty expiry date": {"kind,subject,status\naffirmation," + subject + ",valid", "empty"},
	} {
		t.Run(name, func(t *testing.T) {
			rows, err := readStatusSheet([]byte(c.sheet))
			if err == nil {
				err = rows[0].err
			}

			if (err != nil) != (c.wantErr != "") || (err != nil && !strings.Contains(err.Error(), c.wantErr)) {
				t.Errorf("readStatusSheet(%q) = %v, want %q", c.sheet, err, c.wantErr)
			}
		})
	}
}

func FuzzReadStatusSheet(f *testing.F) {
	f.Add([]byte("identifier,status,successor\nA,superseded,B\nC,valid,\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		rows, _ := readStatusSheet(data)
		for _, row := range rows {
			if row.err == nil && row.statesValid() && row.identifier != "" {
				t.Errorf("row %d of %q reinstates an identifier", row.number, data)
			}
		}
	})
}

func TestValidRowInDoubt(t *testing.T) {
	for name, c := range map[string]struct {
		previous statuslog.Status
		doubt    api.Change
		want     error
	}{
		"in doubt here":            {statuslog.StatusInDoubt, api.Change{}, nil},
		"in doubt only elsewhere":  {0, api.Change{}, nil},
		"the list of doubts lags":  {statuslog.StatusSuspended, api.Change{}, errNotInDoubt},
		"the date would stay open": {statuslog.StatusValid, api.Change{InDoubtAfter: 1}, statement.ErrNoExpiry},
	} {
		t.Run(name, func(t *testing.T) {
			row := statusRow{
				event:   statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusValid},
				preview: api.EventPreview{Previous: c.previous, Status: statuslog.StatusValid},
			}
			if err := row.check(c.doubt, true); !errors.Is(err, c.want) {
				t.Errorf("check() = %v, want %v", err, c.want)
			}
		})
	}
}
