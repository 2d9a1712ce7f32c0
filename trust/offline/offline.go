// Package offline verifies credentials without a node, from an in-memory copy of an exported bundle (docs/formats/export.md).
//
// It accepts only data that a node would adopt from a peer. The chain of national lists must start at the pinned list. Heads, trust
// lists and status lists must have the required signatures. Each log must match the root in its head. Rejected data is reported and
// ignored, along with everything that depends on it. Freshness follows from the signed times, as on a node.
//
// A copy has no rollback floors, so only its age reveals an older bundle. It has no proofs of equivocation. It has no subject keys,
// which are needed for the status of a credential with only an identifier. The package writes nothing and uses no network.
//
// It is part of the public API (docs/integrate/go.md).
package offline

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/bundle"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// MaxLogBytes limits the total size of a bundle's leaves and status lists, which stay in memory.
const MaxLogBytes = 1 << 30

// A Copy is the registry data of a bundle. It is read-only and safe for concurrent use.
type Copy struct {
	View     *registry.View
	Exported trust.Time     // unverified; for display only
	Province trust.Province // the exporting province; unverified
	Refused  []string       // one message per rejected line
	Whole    bool           // the end marker is present; otherwise provinces may be missing

	SubjectKeys registry.SubjectKeys // optional; the caller sets it before the first verdict

	logs        map[trust.Province]*log
	cut         map[cutKey][]statuslog.Entry
	statusLists map[listKey]*tokenstatus.List
}

// A reader builds a Copy line by line.
type reader struct {
	copy *Copy
	pin  trust.Digest
	now  trust.Time

	national  *national.Document
	seen      int                          // number of national lists before the pinned one
	provinces map[trust.Province]*incoming // all provinces seen, including adopted ones
	adopted   map[trust.Province]*registry.Province
	newest    trust.Time
	bytes     int // of leaves and status lists
	waiting   []waiting
}

// Read reads a bundle. pin is the digest of a national list in the bundle, obtained out of band; earlier lists are skipped. now is used
// to reject times in the future.
//
// Read returns an error of r or a trust.Refusal: NotPinned if the pinned list is missing, Malformed or TooLarge if r is not a bundle.
// Rejected content is reported in Copy.Refused instead.
func Read(r io.Reader, pin trust.Digest, now trust.Time) (*Copy, error) {
	in := &reader{
		copy: &Copy{logs: map[trust.Province]*log{}, statusLists: map[listKey]*tokenstatus.List{}, cut: map[cutKey][]statuslog.Entry{}},
		pin:  pin, now: now,
		provinces: map[trust.Province]*incoming{}, adopted: map[trust.Province]*registry.Province{},
	}
	scan := bufio.NewScanner(r)
	scan.Buffer(nil, bundle.MaxLineBytes+1)
	lines := 0
	for scan.Scan() && !in.copy.Whole {
		l, err := bundle.Read(scan.Bytes())
		if err == nil && (l.Header != nil) != (lines == 0) {
			err = trust.Refuse(trust.Malformed, "bundle: the header must be the first line and appear once")
		}
		if err != nil {
			return nil, fmt.Errorf("reading line %d: %w", lines+1, err)
		}
		if l.End != nil {
			in.copy.Whole = l.End.Lines == lines
			break
		}
		lines++
		err = in.add(l, lines)
		if _, refused := trust.AsRefusal(err); refused {
			in.copy.Refused = append(in.copy.Refused, fmt.Sprintf("line %d: %v", lines, err))
		} else if err != nil {
			return nil, fmt.Errorf("reading line %d: %w", lines, err)
		}
	}
	if err := scan.Err(); errors.Is(err, bufio.ErrTooLong) {
		return nil, trust.Refuse(trust.TooLarge, "line %d has more than %d bytes", lines+1, bundle.MaxLineBytes)
	} else if err != nil {
		return nil, fmt.Errorf("reading line %d: %w", lines+1, err)
	}
	return in.finish(lines)
}

// finish builds the view from the accepted data.
func (in *reader) finish(lines int) (*Copy, error) {
	switch {
	case lines == 0:
		return nil, trust.Refuse(trust.Malformed, "bundle: the file is empty")
	case in.national == nil:
		return nil, trust.Refuse(trust.NotPinned, "none of the %d national lists in the file has digest %s", in.seen, in.pin)
	}
	v := registry.View{National: in.national, Provinces: in.adopted, Newest: in.newest}
	for i := range in.national.Provinces {
		entry := &in.national.Provinces[i]
		if in.adopted[entry.Code] == nil {
			in.adopted[entry.Code] = &registry.Province{Code: entry.Code, Entry: entry}
		}
	}
	in.copy.View = registry.New(v)
	in.adoptStatusLists()
	return in.copy, nil
}

func (in *reader) add(l *bundle.Line, line int) error {
	switch {
	case l.Header != nil:
		in.copy.Exported, in.copy.Province = l.Header.Exported, l.Header.Province
		return nil
	case l.NationalList != nil:
		return in.addNational(l.NationalList)
	case l.StatusList != nil:
		return in.addStatusList(l.StatusList, line)
	case l.Cut != nil:
		return in.addCut(l.Cut)
	case l.Update == nil:
		return nil
	case in.national == nil:
		return trust.Refuse(trust.NotPinned, "%s before the pinned national list", l.Update.Province)
	}
	return in.addUpdate(l.Update)
}

// addNational extends the chain that starts at the pinned list.
func (in *reader) addNational(raw []byte) error {
	d, err := national.Read(raw)
	if err != nil {
		return err
	}
	switch {
	case len(in.provinces) > 0:
		return trust.Refuse(trust.WrongSuccession, "national list %d must precede the provinces", d.Sequence)
	case in.national == nil && d.Digest != in.pin:
		in.seen++
		return nil
	case in.national == nil:
		err = d.CheckPinned(in.pin)
	default:
		err = d.CheckFollows(in.national)
	}
	if err == nil {
		err = d.CheckTime(in.now, d.Policy.Skew)
	}
	if err != nil {
		return err
	}
	in.national, in.newest = d, max(in.newest, d.Issued)
	return nil
}
