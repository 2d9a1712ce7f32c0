//go:build integration

package tasks

import (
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

func TestMirrorBehindOneWayGateIsRoutine(t *testing.T) {
	levelByHealth := map[api.MirrorHealth]Level{api.MirrorNeverReported: LevelRoutine, api.MirrorSilent: LevelWarning}
	for health, want := range levelByHealth {
		var mirror api.AdmittedMirror
		mirror.Health = health
		var got []Level
		for _, task := range ForNode(&NodeFacts{State: api.NodeState{Mirrors: []api.AdmittedMirror{mirror}}}, 0) {
			got = append(got, task.Level)
		}

		if !slices.Equal(got, []Level{want}) {
			t.Errorf("the tasks for a %s mirror have the levels %v, want %s", health, got, want)
		}
	}
}
