package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/bundle"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/tokenstatus"
)

// CarryType is the media type of carried data: JSON, one object a line.
const BundleType = "application/jsonl"

// Carrier is the registry as carried data is read from it and taken into it, by the checks of every other way in.
type Bundles interface {
	AdoptNational(ctx context.Context, chain [][]byte) error
	AdoptUpdate(ctx context.Context, u registry.Update) error
	StageLeaves(ctx context.Context, u registry.Update) error
	AdoptCompaction(ctx context.Context, u registry.Update) error
	Leaves(p trust.Province, generation, from, to uint64, maxBytes int) ([][]byte, error)
	Compaction(p trust.Province, generation uint64) ([]byte, error)
	StatusListRaw(p trust.Province, address string) ([]byte, trust.Digest, error)
	AdoptStatusList(ctx context.Context, p trust.Province, address string, raw []byte) error
}

// Carried is the answer to one line.
type Imported struct {
	Item    string `json:"item"`
	Adopted bool   `json:"adopted"` // false: it was held already, or is this cluster's own
}

var errNoCarrier = errors.New("the node carries no data")

// export streams all signed data that the node holds, in the order in which another site can take it in.
func (s *Server) export(w http.ResponseWriter, r *http.Request) {
	const route = "GET /v1/federation/export"
	err := s.operator(r)
	if err == nil && s.cfg.Bundles == nil {
		err = errNoCarrier
	}
	if err != nil {
		fail(w, s.cfg.Logger, route, err)
		return
	}
	w.Header().Set("Content-Type", BundleType)
	out := &patient{w: w, control: http.NewResponseController(w), step: s.times.write}
	if err := s.writeExport(out); err != nil { // the reader knows by the last line, which is missing
		s.cfg.Logger.Warn("an export broke off", "bytes", out.n, "error", err)
	}
}

func (s *Server) writeExport(w io.Writer) error {
	reading := s.cfg.Reader.Reading()
	v := reading.Published()
	reading.Close()
	lines := 0
	put := func(l *bundle.Line) error {
		lines++
		raw, err := l.Marshal()
		if err == nil {
			_, err = w.Write(append(raw, '\n'))
		}
		return err
	}
	if err := put(&bundle.Line{Header: &bundle.Header{Version: bundle.FormatVersion, Province: s.cfg.Province, Exported: s.now()}}); err != nil {
		return err
	}
	if v.National == nil {
		return put(&bundle.Line{End: &bundle.End{Lines: lines}})
	}
	chain, err := s.cfg.Reader.NationalChain(1, 1<<30)
	if err != nil {
		return err
	}
	for _, raw := range chain {
		if err := put(&bundle.Line{NationalList: raw}); err != nil {
			return err
		}
	}
	for _, code := range v.Codes() {
		if err := s.exportProvince(v.Provinces[code], put); err != nil {
			return fmt.Errorf("exporting %s: %w", code, err)
		}
	}
	for _, code := range v.Codes() {
		if err := s.exportStatusLists(v.Provinces[code], put); err != nil {
			return fmt.Errorf("exporting status lists of %s: %w", code, err)
		}
	}
	return put(&bundle.Line{End: &bundle.End{Lines: lines}})
}

func (s *Server) exportProvince(p *registry.Province, put func(*bundle.Line) error) error {
	if p.Head == nil || p.List == nil || p.List.Digest != p.Head.TrustList.Digest || p.Log.Generation != p.Head.Log.Generation {
		return nil // nothing that a head pins
	}
	log := p.Head.Log
	earlier, err := s.earlierStatements(p.Code, log.Generation)
	if err != nil {
		return err
	}
	for from := uint64(0); ; {
		var leaves [][]byte
		if from < log.Size {
			var err error
			if leaves, err = s.cfg.Bundles.Leaves(p.Code, log.Generation, from, log.Size, bundle.MaxLeafBytes); err != nil {
				return err
			}
			if len(leaves) == 0 {
				return fmt.Errorf("leaf %d of %d is no longer held", from, log.Size)
			}
		}
		u := &bundle.Update{
			Province: p.Code, Head: p.Head.Raw, List: p.List.Raw(), Generation: log.Generation, From: from, Leaves: leaves,
			Last: from+uint64(len(leaves)) == log.Size,
		}
		if p.Compaction != nil {
			u.Compaction, u.Earlier = p.Compaction.Raw, earlier
		}
		if err := put(&bundle.Line{Update: u}); err != nil || u.Last {
			return err
		}
		from += uint64(len(leaves))
	}
}

// exportStatusLists writes the copies that are held of the status lists that a trust list names.
func (s *Server) exportStatusLists(p *registry.Province, put func(*bundle.Line) error) error {
	for _, address := range p.StatusLists() {
		raw, _, err := s.cfg.Bundles.StatusListRaw(p.Code, address)
		if err != nil {
			return err
		}
		if raw == nil {
			continue
		}
		if err := put(&bundle.Line{StatusList: &bundle.StatusList{Province: p.Code, Token: raw}}); err != nil {
			return err
		}
	}
	return nil
}

// importLine takes in one line of a file, so that a refusal names what was refused and stops nothing after it.
func (s *Server) importLine(w http.ResponseWriter, r *http.Request) {
	const route = "POST /v1/federation/import"
	err := s.operator(r)
	if err == nil && s.cfg.Bundles == nil {
		err = errNoCarrier
	}
	if err != nil {
		fail(w, s.cfg.Logger, route, err)
		return
	}
	// A line is large: the body gets the time of an answer instead of that of a request.
	if err := http.NewResponseController(w).SetReadDeadline(time.Now().Add(s.times.write)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		fail(w, s.cfg.Logger, route, err)
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, bundle.MaxLineBytes))
	if err != nil {
		fail(w, s.cfg.Logger, route, readError(err))
		return
	}
	l, err := bundle.Read(body)
	if err != nil {
		fail(w, s.cfg.Logger, route, err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.times.propose)
	defer cancel()
	out, err := s.takeLine(ctx, l)
	if err != nil {
		fail(w, s.cfg.Logger, route, err)
		return
	}
	writeJSON(w, s.cfg.Logger, route, out)
}

func (s *Server) takeLine(ctx context.Context, l *bundle.Line) (Imported, error) {
	switch {
	case l.Header != nil:
		return Imported{Item: "header"}, nil
	case l.End != nil:
		return Imported{Item: "end"}, nil
	case l.NationalList != nil:
		before := s.nationalSequence()
		if err := s.cfg.Bundles.AdoptNational(ctx, [][]byte{l.NationalList}); err != nil {
			return Imported{}, err
		}
		return Imported{Item: "national list", Adopted: s.nationalSequence() > before}, nil
	case l.StatusList != nil:
		return s.takeStatusList(ctx, l.StatusList)
	}
	u := l.Update.Registry()
	out := Imported{Item: fmt.Sprintf("%s from leaf %d", u.Province, u.From)}
	held := s.province(u.Province)
	if held == nil {
		return out, trust.Refuse(trust.UnknownProvince, "%s is not in the national list", u.Province)
	}
	if held.Local && s.settled() { // else it may be what this cluster has lost
		return out, nil
	}
	if u.Compaction != nil && (held.Compaction == nil || held.Log.Generation != u.Generation) {
		followed, err := s.followCarried(ctx, l.Update, held)
		if err != nil || !followed {
			out.Adopted = err == nil
			return out, err
		}
		held = s.province(u.Province)
	}
	if l.Update.Last {
		before := held.Head
		if err := s.cfg.Bundles.AdoptUpdate(ctx, u); err != nil {
			return out, err
		}
		out.Adopted = s.province(u.Province).Head != before
		return out, nil
	}
	have := uint64(0)
	if held.Log.Generation == u.Generation {
		have = held.Log.Size
	}
	if end := u.From + uint64(len(u.Leaves)); end <= have {
		return out, nil
	}
	if u.From < have {
		u.From, u.Leaves = have, u.Leaves[have-u.From:]
	}
	out.Adopted = true
	return out, s.cfg.Bundles.StageLeaves(ctx, u)
}

// takeStatusList takes in a status list as if it had been fetched. One that is older than the copy that is held is no news.
func (s *Server) takeStatusList(ctx context.Context, l *bundle.StatusList) (Imported, error) {
	token, err := tokenstatus.Parse(l.Token)
	if err != nil {
		return Imported{}, err
	}
	out := Imported{Item: fmt.Sprintf("status list %s of %s", token.Address, l.Province)}
	_, before, err := s.cfg.Bundles.StatusListRaw(l.Province, token.Address)
	if err != nil {
		return out, err
	}
	err = s.cfg.Bundles.AdoptStatusList(ctx, l.Province, token.Address, l.Token)
	if refusal, refused := trust.AsRefusal(err); refused && refusal.Code == trust.Rollback {
		return out, nil
	}
	if err != nil {
		return out, err
	}
	_, after, err := s.cfg.Bundles.StatusListRaw(l.Province, token.Address)
	out.Adopted = after != before
	return out, err
}

// province returns what is held of a province now; nil: it is not in the national list.
func (s *Server) province(code trust.Province) *registry.Province {
	reading := s.cfg.Reader.Reading()
	defer reading.Close()
	return reading.View.Provinces[code]
}

func (s *Server) settled() bool {
	reading := s.cfg.Reader.Reading()
	defer reading.Close()
	return reading.View.Recovering == nil
}

func (s *Server) nationalSequence() uint64 {
	reading := s.cfg.Reader.Reading()
	defer reading.Close()
	if n := reading.View.National; n != nil {
		return n.Sequence
	}
	return 0
}
