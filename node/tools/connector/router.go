package connector

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/issuing/statustable"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/review"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A StrayCount counts rows of a store that belong to no connected authority. Nothing is sent for them.
type StrayCount struct {
	// Authority is the code under which the rows are filed. It is empty for all values that are not
	// credit codes, because a misplaced cell may be personal data.
	Authority string `json:"authority"`
	Rows      int    `json:"rows"`
	Valid     int    `json:"valid"` // the rows that say valid; their licences are not listed
}

// maxStrayCodes bounds the memory for strays. The rows under additional codes count as having none.
const maxStrayCodes = 20_000

var (
	errNoAuthorityColumn = errors.New("the column \"authority\" is missing; with --profiles, each row needs the credit code of its issuing authority (颁发机构代码)")

	// A truncation may remove only a row or two of each authority, which no daily limit would notice.
	errTruncatedExport = errors.New("the export looks truncated, because it does not end with a line break; export the table again, or add the line break if the file is complete")
)

// A router divides the rows of one read among the tenants of a store.
type router struct {
	snapshot *snapshot
	members  *members
	cfg      *Config

	hasAuthorityColumn bool
	latestChangeText   string // the cell that has snapshot.latestChangeAt
	strays             map[string]StrayCount
	unmappedWords      map[string]bool // stops growing above maxUnmappedWords
}

func newRouter(s *snapshot, m *members) *router {
	s.shares = map[*tenant]*share{}
	return &router{
		snapshot:      s,
		members:       m,
		cfg:           &s.connector.cfg,
		strays:        map[string]StrayCount{},
		unmappedWords: map[string]bool{},
	}
}

// readRows reads the source into the snapshot.
func (r *router) readRows(ctx context.Context) (err error) {
	s := r.snapshot
	s.ReadResult, err = r.cfg.Source.Read(ctx, s.since, func(row *source.Row) error { return r.route(ctx, row) })
	switch {
	case err != nil:
		return err
	case s.rowCount > 0 && !r.hasAuthorityColumn:
		return errNoAuthorityColumn
	case s.rowCount > 0 && s.OmitsLineBreak:
		return errTruncatedExport
	}

	s.signs.hasManyUnmappedWords = len(r.unmappedWords) > maxUnmappedWords
	for _, code := range slices.Sorted(maps.Keys(r.strays)) {
		s.strays = append(s.strays, r.strays[code])
	}

	return explainSpillError(s.releaseBuffers())
}

func (r *router) route(ctx context.Context, row *source.Row) error {
	s := r.snapshot
	if s.since.IsZero() && s.rowCount%1024 == 0 {
		s.connector.reportReadProgress(s.rowCount, row.TotalRows)
	}

	s.rowCount++
	r.hasAuthorityColumn = r.hasAuthorityColumn || row.HasAuthorityColumn
	r.noteChangeTime(row.Fields[source.ColumnChangedAt])

	word := row.Fields[source.ColumnStatus]
	status, isKnownStatus := parseStatus(r.cfg.StatusByWord, word)
	if !isKnownStatus && len(r.unmappedWords) <= maxUnmappedWords {
		r.unmappedWords[word] = true
	}

	code, err := r.findOwner(ctx, row)
	if err != nil {
		return err
	}

	if t := r.members.byCode[code]; t != nil {
		return explainSpillError(s.add(t, row, isKnownStatus && status != statuslog.StatusValid))
	}

	r.countStray(code, isKnownStatus && status == statuslog.StatusValid && !row.Malformed)
	return nil
}

// findOwner returns the code of the authority that a row belongs to, which may have no tenant.
//
// An identifier takes precedence over the column, because only its issuer can report the licence's
// status, and after a merger the column often names the successor. That holds even if the issuer is not
// connected. Its row would be of no use to the column's authority.
func (r *router) findOwner(ctx context.Context, row *source.Row) (string, error) {
	column := strings.ToUpper(sheet.Compact(row.Fields[source.ColumnAuthority]))
	cell := row.Fields[source.ColumnIdentifier]
	if column != "" && issuerPart(cell) == column { // as in nearly every row; parsing would not change the result
		return column, nil
	}

	licence, _, isParsed := statustable.ParseIdentifier(cell)
	if !isParsed {
		return column, nil
	}

	if r.members.byCode[licence.Issuer] != nil {
		return licence.Issuer, nil
	}

	c := r.snapshot.connector
	isListed, err := c.isAuthorityListed(ctx, c.province.Load(), licence.Issuer)
	if isListed || column == "" {
		return licence.Issuer, err
	}

	return column, err
}

// issuerPart returns the seventh of a cell's ten parts, which is the issuer if the cell is a 证照标识. It
// returns "" if the cell has a different number of parts.
func issuerPart(cell string) string {
	if strings.Count(cell, ".") != 9 {
		return ""
	}

	for range 6 {
		_, cell, _ = strings.Cut(cell, ".")
	}

	issuer, _, _ := strings.Cut(cell, ".")
	return issuer
}

func (r *router) countStray(code string, isValid bool) {
	_, isCounted := r.strays[code]
	if !isCounted && (len(r.strays) >= maxStrayCodes || !isSafeToQuote(code)) {
		code = ""
	}

	count := r.strays[code]
	count.Authority = code
	count.Rows++
	if isValid {
		count.Valid++
	}

	r.strays[code] = count
}

// isSafeToQuote reports whether a cell is certainly a credit code. Some identity numbers pass for one.
func isSafeToQuote(code string) bool {
	_, err := identifier.ParseCitizenNumber(code)
	return err != nil && review.IsCreditCode(code)
}

// noteChangeTime finds the latest time of change in the whole table. With only its own latest time, a
// dormant authority would make each poll start months ago.
func (r *router) noteChangeTime(text string) {
	// A database writes times so that they sort as text. Missing the latest time would only lengthen a poll.
	if text <= r.latestChangeText {
		return
	}

	now := time.Now()
	changedAt, err := statement.ParseTime(text, r.cfg.Zone)
	if err != nil || changedAt.After(now.Add(time.Duration(rules.MaxClockSkew)*time.Second)) {
		return
	}

	r.latestChangeText = text
	r.snapshot.latestChangeAt = max(r.snapshot.latestChangeAt, min(changedAt.UnixMicro(), now.UnixMicro()))
}

// explainSpillError leaves out the file's name, which is random and would make a lasting failure look
// like a new one each time.
func explainSpillError(err error) error {
	if err == nil {
		return nil
	}

	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}

	return fmt.Errorf("cannot save the query's result; check the free space in the state directory: %w", err)
}
