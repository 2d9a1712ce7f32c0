package issuing

import (
	"encoding/hex"
	"slices"

	"github.com/hutong-project/hutong/consensus"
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

	return h.lookUpHandle(c, in, route.NotFound("The national list has no such province"))
}

func (h *Handler) statusByBody(c *route.Call) error {
	var in api.StatusRequest
	if err := c.ReadJSON(h.VerifyBodies, route.MaxSmallBody, &in); err != nil {
		return err
	}

	hasHandle := in.Handle != ""
	hasIdentifier := in.Identifier != ""
	namesLicence := hasHandle || hasIdentifier
	namesFile := in.File != trust.Digest{}
	if namesLicence == namesFile || (hasHandle && hasIdentifier) {
		return trust.Refuse(trust.Malformed, "give exactly one of handle, identifier and file")
	}

	// Without a token any client could enumerate identifiers or files, which subject keys exist to
	// prevent.
	if !hasHandle {
		if err := route.AuthorityOrOperator(c); err != nil {
			return err
		}
	}

	c.W.Header().Set("Cache-Control", "no-store")
	unknownProvince := trust.Refuse(trust.UnknownProvince, "the national list has no such province")
	if hasHandle {
		return h.lookUpHandle(c, in, unknownProvince)
	}

	return h.lookUpIdentifierOrFile(c, in, unknownProvince)
}

// lookUpHandle responds with what all authorities have stated under a handle.
func (h *Handler) lookUpHandle(c *route.Call, in api.StatusRequest, unknownProvince error) error {
	subject, err := route.HandleSubject(in.Handle)
	if err != nil {
		return err
	}

	tx, err := h.beginLookup(c, in, unknownProvince)
	if err != nil {
		return err
	}
	defer tx.Close()

	log, err := tx.Log(c.R.Context(), in.Province, h.Now())
	if err != nil {
		return err
	}

	out, err := h.credentialStatus(&log, "", statuslog.KindCredential, []trust.Subject{subject})
	if err != nil {
		return err
	}

	return c.WriteJSON(out)
}

// lookUpIdentifierOrFile responds with the status under a name that needs the subject keys. An
// authority sees only its own statements, and an operator sees all.
func (h *Handler) lookUpIdentifierOrFile(c *route.Call, in api.StatusRequest, unknownProvince error) error {
	tx, err := h.beginLookup(c, in, unknownProvince)
	if err != nil {
		return err
	}
	defer tx.Close()

	authority := c.Principal.Authority // empty for an operator
	province := tx.View.Provinces[in.Province]
	switch {
	case authority != "" && in.Province != h.Province:
		return errAskHome
	case identifier.IsLocal(in.Identifier):
		return statement.ErrLocalNumber
	case authority != "" && province.NamesOtherAuthority(in.Identifier, authority):
		return route.ErrOthersIdentifier
	}

	log, err := tx.Log(c.R.Context(), in.Province, h.Now())
	if err != nil {
		return err
	}

	kind, subjects, err := h.subjectsOf(tx.View, in)
	if err != nil {
		return err
	}

	c.Audit.NoteSubjects(subjects...)
	out, err := h.credentialStatus(&log, authority, kind, subjects)
	if err != nil {
		return err
	}

	doubts, err := h.lowerDoubts(&log, authority, in.Identifier, out.Statuses)
	if err != nil {
		return err
	}

	out.Statuses = append(out.Statuses, doubts...)

	// An authority also learns the subject for its next event, and the handle for its codes.
	if authority != "" {
		if out.Subject, err = route.SubjectInUse(&log, authority, kind, subjects); err != nil {
			return err
		}

		handle, ok := province.CodeHandle(h.Keys.Held, in.Identifier)
		if ok && statuslog.HandleSubject(handle[:]) == out.Subject {
			out.Handle = hex.EncodeToString(handle[:])
		}
	}

	return c.WriteJSON(out)
}

// beginLookup returns a ReadTx with the requested consistency, which the caller must close. It
// returns unknownProvince if the national list lacks the province.
func (h *Handler) beginLookup(c *route.Call, in api.StatusRequest, unknownProvince error) (*consensus.ReadTx, error) {
	if err := route.CheckConsistency(in.Consistency); err != nil {
		return nil, err
	}

	tx, err := h.Source.ReadTxAt(c.R.Context(), in.Consistency, in.Index)
	if err != nil {
		return nil, err
	}

	if p := tx.View.Provinces[in.Province]; p == nil || p.Entry == nil {
		tx.Close()
		return nil, unknownProvince
	}

	return tx, nil
}

// subjectsOf returns the subjects of the requested file or identifier, one for each subject key.
func (h *Handler) subjectsOf(v *registry.View, in api.StatusRequest) (statuslog.Kind, []trust.Subject, error) {
	if in.File != (trust.Digest{}) {
		subjects, err := h.Keys.FileSubjects(v, in.Province, in.File)
		return statuslog.KindFile, subjects, err
	}

	subjects, err := h.Keys.Subjects(v, in.Province, in.Identifier)
	return statuslog.KindCredential, subjects, err
}

// credentialStatus returns what each authority, or only the given one, has stated under subjects.
func (h *Handler) credentialStatus(
	log *registry.Log,
	only string,
	kind statuslog.Kind,
	subjects []trust.Subject,
) (out api.CredentialStatus, err error) {
	out = api.CredentialStatus{
		Province: log.Province.Code,
		Standing: log.Standing,
		NotFresh: !h.Fresh(),
		Overdue:  log.OverdueAuthorities(),
		Log:      route.LogState(log.Province),
	}
	if out.Statuses, out.Affirmations, err = statusesAndAffirmations(log, only, kind, subjects); err != nil {
		return out, err
	}

	out.DisputedSince, err = log.DisputedSince(subjects, log.Now)
	return out, err
}

// lowerDoubts returns a status for each authority, or only the given one, that has none in stated
// and whose events about a lower version leave an identifier in doubt (rule V11 of docs/spec.md).
// id may be empty.
func (h *Handler) lowerDoubts(
	log *registry.Log,
	only, id string,
	stated []api.AuthorityStatus,
) (doubts []api.AuthorityStatus, _ error) {
	var authorities []string
	for _, lower := range statement.RecentLowerVersions(id) {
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
	return statement.FindDoubtSource(id, func(lower string) (statuslog.State, error) {
		entries, err := h.eventsAbout(log, authority, lower)
		return statuslog.Fold(entries, log.Now).ApplyExpiry(log.Now), err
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
	if !kind.HasFileSubject() {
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
	if err != nil {
		return nil, err
	}

	return foldByAuthority(log, entries)
}

// foldByAuthority returns the current status by each authority, in the order of their first entries.
func foldByAuthority(log *registry.Log, entries []statuslog.Entry) ([]api.AuthorityStatus, error) {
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

	return all, nil
}

func statusOf(state statuslog.State) api.AuthorityStatus {
	e := state.Entry
	return api.AuthorityStatus{
		Authority:        e.Authority,
		Status:           state.Status,
		StatusZH:         state.Status.Chinese(),
		Since:            state.Since,
		Expires:          state.Expires,
		Licence:          state.Licence,
		Recorded:         e.Recorded,
		Position:         api.Position{Position: e.Ref.Position, Index: e.Ref.Index},
		Reason:           e.Event.Reason,
		SourceStatusCode: e.Event.SourceStatusCode,
		Operator:         e.Operator,
	}
}
