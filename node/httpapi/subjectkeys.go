package httpapi

import (
	"cmp"
	"encoding/hex"
	"errors"
	"net/http"
	"slices"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// Errors about credentials that have an identifier only. Neither repeats the identifier.
var (
	// errNoSubjectKey is returned when the province's trust list names no subject key.
	errNoSubjectKey = errors.New("the province keeps no statuses by identifier")
	// errSubjectKeyMissing is returned when a subject key that the list names is not held on this node.
	errSubjectKeyMissing = errors.New("a subject key is not held here")
)

// A SubjectKeys answer holds the subject keys of the own province, for its authorities.
type SubjectKeys struct {
	Province trust.Province `json:"province"`
	Keys     []SubjectKey   `json:"keys"` // the present one first, then the earlier ones, the latest first
}

// A SubjectKey is one of them.
type SubjectKey struct {
	Digest trust.Digest `json:"digest"` // its SM3, as the trust list names it
	Key    string       `json:"key"`    // 64 hexadecimal digits: a secret
}

// StatusRequest asks for the status of one credential, in a body: an identifier in an address would stand in logs.
// Exactly one of Handle and Identifier is given.
type StatusRequest struct {
	Province    trust.Province `json:"province"`
	Handle      string         `json:"handle,omitzero"`      // 32 hexadecimal digits
	Identifier  string         `json:"identifier,omitzero"`  // 证照标识, root and check character included; needs an access token
	Consistency string         `json:"consistency,omitzero"` // local (default) or linearizable
	Index       uint64         `json:"index,omitzero"`       // of a receipt that the registry must hold
}

// subjectKeys answers GET /v1/subject-keys to holders of an access token: the province's authorities and operators.
func (s *Server) subjectKeys(w http.ResponseWriter, r *http.Request) {
	const route = "GET /v1/subject-keys"
	if _, err := s.principal(r); err != nil {
		fail(w, s.cfg.Logger, route, err)
		return
	}
	reading := s.cfg.Reader.Reading()
	defer reading.Close()
	keys, err := s.keysOf(reading.View, s.cfg.Province)
	if err != nil {
		fail(w, s.cfg.Logger, route, err)
		return
	}
	answer := SubjectKeys{Province: s.cfg.Province, Keys: []SubjectKey{}}
	for _, k := range keys {
		answer.Keys = append(answer.Keys, SubjectKey{Digest: k.Digest(), Key: hex.EncodeToString(k.Bytes())})
	}
	w.Header().Set("Cache-Control", "no-store")
	writeJSON(w, s.cfg.Logger, route, answer)
}

// askStatus answers POST /v1/credentials/status.
func (s *Server) askStatus(w http.ResponseWriter, r *http.Request) {
	const route = "POST /v1/credentials/status"
	answer, err := s.statusAnswer(w, r)
	if err != nil {
		fail(w, s.cfg.Logger, route, err)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	writeJSON(w, s.cfg.Logger, route, answer)
}

func (s *Server) statusAnswer(w http.ResponseWriter, r *http.Request) (none CredentialStatus, err error) {
	body, done, err := s.questions.read(w, r, maxCredential)
	defer done()
	if err != nil {
		return none, err
	}
	var in StatusRequest
	if err := strictjson.Unmarshal(body, &in); err != nil {
		return none, malformed("", err)
	}
	if (in.Handle == "") == (in.Identifier == "") {
		return none, trust.Refuse(trust.Malformed, "give exactly one of handle and identifier")
	}
	// Without the demand for a token anybody who may ask here could try identifiers out, which the key is to prevent.
	var who access.Principal
	if in.Identifier != "" {
		if who, err = s.principal(r); err != nil {
			return none, err
		}
	}
	wish, err := readWish(in.Consistency, "")
	if err != nil {
		return none, err
	}
	wish.index = in.Index
	reading, err := s.reading(r.Context(), wish)
	if err != nil {
		return none, err
	}
	defer reading.Close()
	p := reading.View.Provinces[in.Province]
	if p == nil || p.Entry == nil {
		return none, trust.Refuse(trust.UnknownProvince, "the national list has no such province")
	}
	if in.Handle != "" {
		handle, err := parseHandle(in.Handle)
		if err != nil {
			return none, malformed("", err)
		}
		entries, err := reading.Events(in.Province, "", statuslog.KindCredential, statuslog.HandleSubject(handle))
		if err != nil {
			return none, err
		}
		return s.statusOf(reading.View, p, entries), nil
	}
	subjects, err := s.subjectsOf(reading, in.Province, in.Identifier)
	if err != nil {
		return none, err
	}
	var all []statuslog.Entry
	for _, subject := range subjects {
		entries, err := reading.Events(in.Province, "", statuslog.KindCredential, subject)
		if err != nil {
			return none, err
		}
		all = append(all, entries...)
	}
	slices.SortStableFunc(all, func(a, b statuslog.Entry) int {
		return cmp.Or(cmp.Compare(a.Ref.Position, b.Ref.Position), cmp.Compare(a.Ref.Index, b.Ref.Index))
	})
	answer := s.statusOf(reading.View, p, all)
	if in.Province == s.cfg.Province && who.Authority != "" {
		subject, err := spokenOf(reading, in.Province, who.Authority, subjects)
		if err != nil {
			return none, err
		}
		answer.Subject = subject
	}
	return answer, nil
}

// errOnlyUses is returned where the platform for holders asks for anything but records of use.
var errOnlyUses = errors.New("the token shows records of use only")

// principal returns the holder of the request's token, an authority or an operator.
func (s *Server) principal(r *http.Request) (access.Principal, error) {
	who, err := s.cfg.Tokens.Principal(access.BearerToken(r.Header.Get("Authorization")))
	if err == nil && who.Holders() {
		err = errOnlyUses
	}
	return who, err
}

// keysOf returns the subject keys that a province's list names, the present one first.
func (s *Server) keysOf(v *registry.View, code trust.Province) ([]*statuslog.SubjectKey, error) {
	p := v.Provinces[code]
	if p == nil || p.List == nil || len(p.List.SubjectKeys()) == 0 {
		return nil, errNoSubjectKey
	}
	var keys []*statuslog.SubjectKey
	for _, digest := range p.List.SubjectKeys() {
		var key *statuslog.SubjectKey
		if s.cfg.SubjectKeys != nil {
			key = s.cfg.SubjectKeys.SubjectKey(digest)
		}
		if key == nil {
			return nil, errSubjectKeyMissing
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// subjectsOf returns the subjects that the credential with this identifier may have, that under the present key first.
func (s *Server) subjectsOf(reading *consensus.Reading, code trust.Province, identifier string) ([]trust.Subject, error) {
	if err := statuslog.CheckIdentifier(identifier); err != nil {
		return nil, err
	}
	keys, err := s.keysOf(reading.View, code)
	if err != nil {
		return nil, err
	}
	subjects := make([]trust.Subject, len(keys))
	for i, key := range keys {
		subjects[i] = key.Subject(identifier)
	}
	return subjects, nil
}

// spokenOf returns under which of its subjects an authority goes on to speak of a credential: the one of which it has
// spoken, so that a credential keeps its subject when the key changes; else that under the present key.
func spokenOf(reading *consensus.Reading, code trust.Province, authority string, subjects []trust.Subject) (trust.Subject, error) {
	for _, subject := range subjects {
		if len(subjects) == 1 {
			break
		}
		entries, err := reading.Events(code, authority, statuslog.KindCredential, subject)
		if err != nil {
			return trust.Subject{}, err
		}
		if len(entries) > 0 {
			return subject, nil
		}
	}
	return subjects[0], nil
}

// identified returns what makes subjects of the identifiers in an authority's events. The identifier goes no further.
func (s *Server) identified(reading *consensus.Reading, authority string) func(identifier string) (trust.Subject, error) {
	return func(identifier string) (trust.Subject, error) {
		subjects, err := s.subjectsOf(reading, s.cfg.Province, identifier)
		if err != nil {
			return trust.Subject{}, err
		}
		return spokenOf(reading, s.cfg.Province, authority, subjects)
	}
}
