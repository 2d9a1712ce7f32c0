package issuing

import (
	"cmp"
	"encoding/hex"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// errAskHome leaves other provinces' credentials to package queries, which checks rights, limits
// guesses and keeps records of use.
var errAskHome = route.Forbidden(
	"An authority looks up only its own credentials by identifier; send others to POST /v1/queries",
)

func (h *Handler) statusByQuery(c *route.Call) (err error) {
	query := c.R.URL.Query()
	in := api.StatusRequest{Handle: query.Get("handle"), Consistency: query.Get("consistency")}
	noteBody(c, &in)
	if in.Province, err = trust.ParseProvince(query.Get("province")); err != nil {
		return route.Malformed("", err)
	}

	if in.Index, err = route.ParseIndex(query.Get("index")); err != nil {
		return err
	}

	return h.lookUp(c, in, route.NotFound("The national list has no such province"))
}

func (h *Handler) statusByBody(c *route.Call) error {
	var in api.StatusRequest
	if err := c.ReadJSON(h.VerifyBodies, route.MaxSmallBody, &in); err != nil {
		return err
	}

	file := in.File != (trust.Digest{})
	if (in.Handle != "" && in.Identifier != "") || file == (in.Handle != "" || in.Identifier != "") {
		return trust.Refuse(trust.Malformed, "give exactly one of handle, identifier and file")
	}

	// Without a token any client could enumerate identifiers or files, which subject keys exist to
	// prevent.
	if in.Handle == "" {
		if err := route.AuthorityOrOperator(c); err != nil {
			return err
		}
	}

	c.W.Header().Set("Cache-Control", "no-store")
	return h.lookUp(c, in, trust.Refuse(trust.UnknownProvince, "the national list has no such province"))
}

// lookUp responds with the status of a credential. It returns unknownProvince if the national list
// lacks the province.
func (h *Handler) lookUp(c *route.Call, in api.StatusRequest, unknownProvince error) (err error) {
	subjects := make([]trust.Subject, 1)
	kind := statuslog.KindCredential
	if in.File != (trust.Digest{}) {
		kind = statuslog.KindFile
	}

	keyed := in.Identifier != "" || kind == statuslog.KindFile
	own := keyed && c.Principal.Authority != "" // such a caller sees only its own statements
	if !keyed {
		subjects[0], err = route.HandleSubject(in.Handle)
	}

	if err := cmp.Or(err, route.CheckConsistency(in.Consistency)); err != nil {
		return err
	}

	tx, err := h.Source.ReadTxAt(c.R.Context(), in.Consistency, in.Index)
	if err != nil {
		return err
	}
	defer tx.Close()

	p := tx.View.Provinces[in.Province]
	if p == nil || p.Entry == nil {
		return unknownProvince
	}

	if own && in.Province != h.Province {
		return errAskHome
	}

	if identifier.IsLocal(in.Identifier) {
		return statement.ErrLocalNumber
	}

	if own && p.NamesOtherAuthority(in.Identifier, c.Principal.Authority) {
		return route.ErrOthersIdentifier
	}

	log, err := tx.Log(c.R.Context(), in.Province, h.Now())
	if err != nil {
		return err
	}

	if kind == statuslog.KindFile {
		subjects, err = h.Keys.FileSubjects(tx.View, in.Province, in.File)
	} else if keyed {
		subjects, err = h.Keys.Subjects(tx.View, in.Province, in.Identifier)
	}

	if err != nil {
		return err
	}

	if keyed {
		c.Audit.NoteSubjects(subjects...)
	}

	out := api.CredentialStatus{
		Province: in.Province,
		Standing: log.Standing,
		NotFresh: !h.Fresh(),
		Overdue:  log.Overdue(),
		Log:      route.LogState(log.Province),
	}
	authority := ""
	if own {
		authority = c.Principal.Authority
	}

	if out.Statuses, out.Affirmations, err = statusesAndAffirmations(&log, authority, kind, subjects); err != nil {
		return err
	}

	doubts, err := h.lowerDoubts(&log, authority, in.Identifier, out.Statuses)
	if err != nil {
		return err
	}

	out.Statuses = append(out.Statuses, doubts...)
	if out.DisputedSince, err = log.DisputedSince(subjects, log.Now); err != nil {
		return err
	}

	if own {
		if out.Subject, err = route.SubjectInUse(&log, authority, kind, subjects); err != nil {
			return err
		}

		if handle, ok := p.Handle(h.Keys.Held, in.Identifier); ok && statuslog.HandleSubject(handle[:]) == out.Subject {
			out.Handle = hex.EncodeToString(handle[:])
		}
	}

	return c.WriteJSON(out)
}

// lowerDoubts returns a status for each authority, or only the given one, that has none in stated
// and whose events about a lower version leave an identifier in doubt. id may be empty.
func (h *Handler) lowerDoubts(
	log *registry.Log,
	only, id string,
	stated []api.AuthorityStatus,
) (doubts []api.AuthorityStatus, _ error) {
	var authorities []string
	for _, lower := range statement.LookBack(id) {
		entries, err := h.eventsAbout(log, only, lower)
		if err != nil {
			return nil, err
		}

		for _, e := range entries {
			authorities = append(authorities, e.Authority)
		}
	}

	slices.Sort(authorities)
	for _, authority := range slices.Compact(authorities) {
		if slices.ContainsFunc(stated, func(s api.AuthorityStatus) bool { return s.Authority == authority }) {
			continue
		}

		lower, err := h.lowerDoubt(log, authority, id)
		if err != nil {
			return nil, err
		}

		if lower.Version > 0 {
			doubt := statusOf(statuslog.State{Status: statuslog.StatusInDoubt, Since: lower.Since, Entry: lower.Entry})
			doubt.LowerVersion = lower.Version
			doubts = append(doubts, doubt)
		}
	}

	return doubts, nil
}

// lowerDoubt is statement.LowerDoubt for one authority's events in log.
func (h *Handler) lowerDoubt(log *registry.Log, authority, id string) (statement.VersionState, error) {
	return statement.LowerDoubt(id, func(lower string) (statuslog.State, error) {
		entries, err := h.eventsAbout(log, authority, lower)
		return statuslog.Fold(entries, log.Now).At(log.Now), err
	})
}

// eventsAbout returns the events about an identifier. The caller has checked that the node has all
// subject keys.
func (h *Handler) eventsAbout(log *registry.Log, only, id string) ([]statuslog.Entry, error) {
	subjects, _ := log.Province.Subjects(h.Keys.Held, id)
	return log.Events(only, statuslog.KindCredential, subjects...)
}

// statusesAndAffirmations is statusesOf for a licence, whose affirmations are nil, or for a file.
func statusesAndAffirmations(
	log *registry.Log,
	only string,
	kind statuslog.Kind,
	subjects []trust.Subject,
) (statuses, affirmations []api.AuthorityStatus, err error) {
	if !kind.OfFile() {
		statuses, err = statusesOf(log, only, kind, subjects)
		return statuses, nil, err
	}

	if statuses, err = statusesOf(log, only, statuslog.KindFile, subjects); err != nil {
		return nil, nil, err
	}

	affirmations, err = statusesOf(log, only, statuslog.KindAffirmation, subjects)
	return statuses, affirmations, err
}

// statusesOf folds the events of each authority, or only of the given one.
func statusesOf(
	log *registry.Log,
	only string,
	kind statuslog.Kind,
	subjects []trust.Subject,
) ([]api.AuthorityStatus, error) {
	entries, err := log.Events(only, kind, subjects...)
	all := []api.AuthorityStatus{}
	byAuthority := map[string][]statuslog.Entry{}
	order := []string{}
	for _, e := range entries {
		if _, seen := byAuthority[e.Authority]; !seen {
			order = append(order, e.Authority)
		}

		byAuthority[e.Authority] = append(byAuthority[e.Authority], e)
	}

	for _, authority := range order {
		state, err := log.State(byAuthority[authority], log.Now)
		if err != nil {
			return nil, err
		}

		if state.Entry != nil {
			all = append(all, statusOf(state))
		}
	}

	return all, err
}

func statusOf(state statuslog.State) api.AuthorityStatus {
	e := state.Entry
	return api.AuthorityStatus{
		Authority: e.Authority,
		Status:    state.Status,
		StatusZH:  state.Status.Chinese(),
		Since:     state.Since,
		Expires:   state.Expires,
		Licence:   state.Licence,
		Recorded:  e.Recorded,
		Position:  api.Position{Position: e.Ref.Position, Index: e.Ref.Index},
		Reason:    e.Event.Reason,
		Source:    e.Event.SourceCode,
		Operator:  e.Operator,
	}
}
