package rules

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// This file reads the notation that testdata/README.md describes. It panics on an unknown word.

const today = dayOne + 100*trusttest.Day

var (
	effectiveTimePattern = regexp.MustCompile(` from=[^ ,]+`)

	oldKey = trusttest.Must(statuslog.ReadSubjectKey(append(make([]byte, 31), 1)))
	newKey = trusttest.Must(statuslog.ReadSubjectKey(append(make([]byte, 31), 2)))

	// rowsByName has the row of each name under the old subject key, and under the new one as NAME/new.
	rowsByName = newRowsByName()
)

func newRowsByName() map[string]Row {
	authority := trusttest.AuthorityCode("310000", 1)
	rows := map[string]Row{
		"unnamed": {Key: NewRowKey(0, trust.Subject{1}), Flaw: ProblemNoLicence},
	}
	for _, name := range []string{"key", "other-key"} {
		subject := statement.LicenceKeySubject(oldKey, authority, statuslog.DefaultSource, name)
		rows[name] = Row{Key: NewRowKey(statuslog.KindCredential, subject), UsesLicenceKey: true}
	}

	for suffix, key := range map[string]*statuslog.SubjectKey{"": oldKey, "/new": newKey} {
		addLicence := func(name, serial string, version int) {
			id := trusttest.Must(identifier.NewLicence("11100000MB03271699001", authority, serial, version)).Text()
			rowKey := NewRowKey(statuslog.KindCredential, key.Subject(id))
			rows[name+suffix] = Row{Key: rowKey, Name: id, Version: version}
		}
		addLicence("v1", "1", 1)
		addLicence("v2", "1", 2)
		addLicence("v3", "1", 3)
		addLicence("unrelated", "2", 1)

		for name, digest := range map[string]trust.Digest{"file": {1}, "resealed": {2}, "resealed-again": {3}} {
			rowKey := NewRowKey(statuslog.KindFile, key.FileSubject(digest))
			rows[name+suffix] = Row{Key: rowKey, RangeDigest: digest, AffirmsFile: true}
		}
	}

	return rows
}

func keyOf(name string) RowKey {
	r, exists := rowsByName[name]
	if !exists {
		panic("unknown name " + name)
	}

	return r.Key
}

func nameOf(subject trust.Subject) string {
	for name, r := range rowsByName {
		if r.Key.Subject() == subject {
			return name
		}
	}

	return subject.String()
}

func parseInt(text string) int64 { return trusttest.Must(strconv.ParseInt(text, 10, 64)) }

func parseDay(text string) trust.Time {
	switch text {
	case "never":
		return statuslog.NoExpiry
	case "start":
		return statuslog.MinEffectiveTime
	}

	return onDay(trust.Time(parseInt(text)))
}

func formatDay(t trust.Time) string {
	if t == statuslog.NoExpiry {
		return "never"
	}

	day := "start"
	if t >= dayOne {
		day = fmt.Sprint(int64((t - dayOne + trusttest.Day/2) / trusttest.Day))
	}

	if seconds := int64(t - parseDay(day)); seconds != 0 {
		return fmt.Sprintf("%s%+ds", day, seconds)
	}

	return day
}

func parseSituation(facts string) *situation {
	s := &situation{reconciled: map[RowKey]*Row{}, pending: map[RowKey]*Row{}}
	s.view = &View{Reader: s, SubjectKeys: []*statuslog.SubjectKey{oldKey}, PositiveSince: dayOne}
	for line := range strings.Lines(strings.TrimSpace(facts)) {
		words := strings.Fields(line)
		s.addFact(words[0], words[1:])
	}

	return s
}

func (s *situation) addFact(keyword string, words []string) {
	switch keyword {
	case "new-subject-key":
		s.view.SubjectKeys = []*statuslog.SubjectKey{newKey, oldKey}
	case "positive-coverage":
		s.view.PositiveSince = parseDay(words[0])
	case "second-officer":
		s.view.HasSecondOfficer = true
	case "log":
		s.addEntries(words)
	case "was", "held":
		s.storeRow(s.parseRow(words), keyword == "held")
	case "was-orphan":
		s.reconciled[keyOf(words[0])], _ = s.view.OrphanRow(keyOf(words[0]), today)
	case "row", "poll":
		s.rows = append(s.rows, s.parseRow(words))
		s.isPoll = keyword == "poll"
	case "no-row":
		s.orphanKey = keyOf(words[0])
	default:
		panic("unknown keyword " + keyword)
	}
}

func (s *situation) storeRow(r Row, isHeld bool) {
	stored, _ := r.InheritFrom(s.storedRow(r.Key), s.reconciled[r.Key], earlierPass)
	if s.storedRow(r.Key) == nil {
		s.view.InheritFromLog(&stored)
	}

	stored.LastAgreedBatch = uint64(len(s.memoryLog))
	if isHeld {
		s.pending[r.Key] = &stored
	} else {
		s.reconciled[r.Key] = &stored
	}
}

// addEntries reads DAY AUTHOR NAME STATUS, and any options.
func (s *situation) addEntries(words []string) {
	e := statuslog.Entry{Recorded: parseDay(words[0])}
	e.Effective = e.Recorded
	e.SourceStatusCode = strings.TrimPrefix(words[1], "officer")
	e.Subject = keyOf(words[2]).Subject()
	e.Kind = statuslog.KindAffirmation
	e.Status = statuslog.StatusValid
	if words[3] != "affirmed" {
		e.Kind = keyOf(words[2]).Kind()
		e.Status = trusttest.Must(statuslog.ParseStatus(words[3]))
	}

	count := int64(1)
	for _, word := range words[4:] {
		switch option, value, _ := strings.Cut(word, "="); option {
		case "from":
			e.Effective = parseDay(value)
		case "expires":
			e.Expires = parseDay(value)
		case "link":
			e.Licence = new(keyOf(value).Subject())
		case "corrects":
			e.Corrects = &statuslog.EventRef{Position: uint64(parseInt(value))}
		case "void":
			e.Void = true
		case "times":
			count = parseInt(value)
		default:
			panic("unknown option " + word)
		}
	}

	for range count {
		e.Number = uint64(len(s.memoryLog) + 1)
		e.Ref.Position = e.Number
		s.memoryLog = append(s.memoryLog, e)
	}
}

// subjectsOf returns the subjects of a name under the present subject keys, the newest first.
func (s *situation) subjectsOf(name string) (subjects []trust.Subject) {
	if r, exists := rowsByName[name+"/new"]; exists && len(s.view.SubjectKeys) > 1 {
		subjects = append(subjects, r.Key.Subject())
	}

	return append(subjects, keyOf(name).Subject())
}

// versionSubjectsOf returns Row.VersionSubjects for a valid licence.
func (s *situation) versionSubjectsOf(name string) (subjects []trust.Subject) {
	if rowsByName[name].Version <= 1 {
		return nil
	}

	for version := rowsByName[name].Version; version >= 1; version-- {
		subjects = append(subjects, s.subjectsOf(fmt.Sprint("v", version))...)
	}

	return subjects
}

func (s *situation) newRow(name string) Row {
	r := rowsByName[name]
	if subjects := s.subjectsOf(name); len(subjects) > 1 {
		r.Subjects = subjects
	}

	switch name {
	case "resealed":
		r.EarlierRangeSubjects = s.subjectsOf("file")
	case "resealed-again":
		r.EarlierRangeSubjects = slices.Concat(s.subjectsOf("resealed"), s.subjectsOf("file"))
	}

	return r
}

// parseRow reads NAME STATUS, and any options.
func (s *situation) parseRow(words []string) Row {
	if words[1] == "deleted" {
		return Row{Key: keyOf(words[0]), IsMissing: true}
	}

	r := s.newRow(words[0])
	r.Status = trusttest.Must(statuslog.ParseStatus(words[1]))
	r.StatusChangedAt = int64(onDay(1)) * 1e6
	r.VersionSubjects = s.versionSubjectsOf(words[0])
	for _, word := range words[2:] {
		option, value, hasValue := strings.Cut(word, "=")
		if hasValue {
			s.setRowValue(&r, option, value)
		} else {
			setRowFlag(&r, option)
		}
	}

	r.ExpiryChangedAt = r.StatusChangedAt
	isInForce := r.Status == statuslog.StatusValid && r.EffectiveAt <= today
	if !isInForce && !r.ImpliedByHigherVersion {
		r.VersionSubjects = nil
	}

	return r
}

func (s *situation) setRowValue(r *Row, option, value string) {
	switch option {
	case "changed":
		r.StatusChangedAt = int64(parseDay(value)) * 1e6
	case "from":
		r.EffectiveAt = parseDay(value)
	case "expires":
		r.ExpiresAt = parseDay(value)
	case "flaw":
		r.Flaw = Problem(slices.Index(problemNames[:], value))
	case "word":
		r.SourceStatus = value
	case "reason":
		r.Reason = value
	case "spelling", "count":
		r.SpellingChecksum = parseInt(value)
	case "link":
		r.LicenceSubjects = s.subjectsOf(value)
		r.UsesLicenceKey = rowsByName[value].UsesLicenceKey
		r.Version = rowsByName[value].Version
		r.VersionSubjects = s.versionSubjectsOf(value)
	case "also":
		r.ReplacedKeySubject = keyOf(value).Subject()
	case "implied-by":
		r.ImpliedByHigherVersion = true
		r.VersionSubjects = s.versionSubjectsOf(value)
	default:
		panic("unknown option " + option)
	}
}

func setRowFlag(r *Row, flag string) {
	switch flag {
	case "permanent":
		r.IsPermanent = true
	case "undated":
		r.IsUndated = true
	case "has-file":
		r.HasLinkedFile = true
	case "paper":
		r.HasEmptyName = true
	case "stopped":
		r.IsStopped = true
	case "as-earlier-revision":
		r.AffirmsFile = false
		r.EarlierRangeSubjects = nil
	case "bad-effective":
		r.HasBadEffective = true
		r.Flaw = ProblemMalformed
	case "bad-expires":
		r.HasBadExpires = true
		r.Flaw = max(r.Flaw, ProblemBadTime)
	case "bad-changed":
		r.HasBadChanged = true
		r.StatusChangedAt = UnknownChangeTime
		r.Flaw = max(r.Flaw, ProblemBadTime)
	default:
		panic("unknown flag " + flag)
	}
}
