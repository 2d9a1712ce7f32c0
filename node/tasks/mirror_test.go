package tasks

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/api"
)

func TestMirrorGetsItsOwnAdvice(t *testing.T) {
	for lastError, want := range map[string][]advice{
		"":           {adviceWait, advicePublishNationalList, adviceFixMirror},
		"not-pinned": {adviceFixUpstream, adviceFixUpstream, adviceFixMirror},
	} {
		var r report
		r.addReadinessFailures("[-] caught-up: no data\n[-] national-list: none accepted yet")
		r.checkNodeState(&api.NodeState{Warnings: []string{"no home node is responding"}}, 0)
		adaptAdviceToMirror(r.tasks, &api.MirrorState{LastError: lastError})
		var got []advice
		for _, task := range r.tasks {
			got = append(got, advice{task.Who, task.Remedy})
		}

		if !slices.Equal(got, want) {
			t.Errorf("with the error %q, the advice is %v, want %v", lastError, got, want)
		}
	}
}

// A mirror behind a one-way gate can never report, so only one that has stopped reporting is a warning.
func TestMirrorBehindOneWayGateIsRoutine(t *testing.T) {
	levelByHealth := map[api.MirrorHealth]Level{api.MirrorNeverReported: LevelRoutine, api.MirrorSilent: LevelWarning}
	for health, want := range levelByHealth {
		mirror := api.AdmittedMirror{Health: health, Certificate: new(api.MirrorCertificate)}
		var got []Level
		for _, task := range ForNode(&NodeFacts{State: api.NodeState{Mirrors: []api.AdmittedMirror{mirror}}}, 0) {
			got = append(got, task.Level)
		}

		if !slices.Equal(got, []Level{want}) {
			t.Errorf("the tasks for a %s mirror have the levels %v, want %s", health, got, want)
		}
	}
}

func TestMirrorCertificateTasks(t *testing.T) {
	const now = 1000 * day
	for name, test := range map[string]struct {
		certificate *api.MirrorCertificate
		want        string
	}{
		"plain HTTP": {&api.MirrorCertificate{}, ""},
		"not due":    {&api.MirrorCertificate{NotAfter: now + 61*day}, ""},
		"due":        {&api.MirrorCertificate{NotAfter: now + 59*day}, "routine mirror-certificate"},
		"expired":    {&api.MirrorCertificate{NotAfter: now - day}, "problem mirror-certificate"},
	} {
		mirror := api.AdmittedMirror{Health: api.MirrorCurrent, Certificate: test.certificate}
		state := api.NodeState{Mirrors: []api.AdmittedMirror{mirror, mirror}}
		got := ""
		for _, task := range ForNode(&NodeFacts{State: state}, now) {
			got += fmt.Sprintf("%s %s", task.Level, task.Check)
		}

		if got != test.want {
			t.Errorf("%s: tasks = %q, want %q", name, got, test.want)
		}
	}
}
