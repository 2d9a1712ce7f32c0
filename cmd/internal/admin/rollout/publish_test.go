package rollout

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// A situation is what has happened since trust list 1 and province settings 1 came into force.
type situation struct {
	prepare func(w *world)
	opts    Options
	want    want
}

func assertPublishIn(t *testing.T, situations map[string]situation) {
	for name, s := range situations {
		t.Run(name, func(t *testing.T) {
			runAfterFirstPublication(t, func(w *world) {
				if s.prepare != nil {
					s.prepare(w)
				}

				w.assert(w.publish(s.opts), s.want)
			})
		})
	}
}

func addAccount(w *world) { w.addAccount("wang") }

func changeBoth(w *world) {
	w.addAccount("wang")
	w.changeTrustList()
}

func TestPublishSignsWhatHasChanged(t *testing.T) {
	assertPublishIn(t, map[string]situation{
		"nothing has changed, so the list is renewed": {
			want: want{outcome: inForce, trustList: 2, settings: 1, absentText: "settings preview"},
		},
		"only the trust list": {
			prepare: (*world).changeTrustList,
			want:    want{outcome: inForce, trustList: 2, settings: 1, text: "the cluster accepted trust list 2"},
		},
		"only an account": {
			prepare: addAccount,
			want:    want{outcome: inForce, trustList: 1, settings: 2, text: "entries shown: 0"},
		},
		"both": {
			prepare: changeBoth,
			want:    want{outcome: inForce, trustList: 2, settings: 2, text: "summarized: true"},
		},
		"both, with --all": {
			prepare: changeBoth,
			opts:    Options{ShowAllChanges: true},
			want:    want{outcome: inForce, text: "summarized: false"},
		},
		"an account, with --days": {
			prepare: addAccount,
			opts:    Options{Renew: true},
			want:    want{outcome: inForce, trustList: 2, settings: 2},
		},
		"an account, when the list is due for renewal": {
			prepare: func(w *world) {
				time.Sleep(time.Duration(w.listInForce().NextUpdate-now()-1000) * time.Second)
				w.nationalLists = append(w.nationalLists, w.signNationalList())
				addAccount(w)
			},
			want: want{outcome: inForce, trustList: 2, settings: 2},
		},
		"--settings-only signs unchanged settings": {
			opts: Options{SettingsOnly: true},
			want: want{outcome: inForce, trustList: 1, settings: 2},
		},
		"--settings-only leaves a changed list": {
			prepare: changeBoth,
			opts:    Options{SettingsOnly: true},
			want:    want{outcome: stepRemains, trustList: 1, settings: 2, text: "without --settings-only"},
		},
		"a mistake in settings.yaml does not delay the list": {
			prepare: func(w *world) {
				w.changeTrustList()
				w.writeFile(province.SettingsFile, "nonsense: 1\n")
			},
			want: want{outcome: couldNotRun, trustList: 2, settings: 1, absentText: "cannot be compared"},
		},
		"the officer declines": {
			prepare: func(w *world) {
				changeBoth(w)
				w.declines = true
			},
			want: want{outcome: couldNotRun, trustList: 1, settings: 1, text: "said no", absentText: "preview of"},
		},
		"the officer declines after another failure": {
			prepare: func(w *world) {
				w.writeFile(province.SettingsFile, "nonsense: 1\n")
				w.declines = true
			},
			want: want{outcome: couldNotRun, trustList: 1, text: "signing was not confirmed"},
		},
		"the list keys are elsewhere": {
			prepare: func(w *world) {
				w.removeFile("keys/list-1.pem")
				w.removeFile("keys/list-2.pem")
			},
			want: want{outcome: couldNotRun, trustList: 1, text: "has no list key"},
		},
		"the nodes have a newer national list": {
			prepare: func(w *world) { w.nationalLists = append(w.nationalLists, w.signNationalList()) },
			want:    want{outcome: inForce, text: "imported national list 2"},
		},
		"the nodes do not serve their newer national list": {
			prepare: func(w *world) {
				w.nationalLists = append(w.nationalLists, w.signNationalList())
				w.refuse("GET /v1/national-list", http.StatusNotFound, "not-found")
			},
			want: want{outcome: refused, trustList: 2, text: "`hutong province join FILE`"},
		},
		"an account was removed on the nodes": {
			prepare: removeAccountOnNodes,
			want:    want{outcome: inForce, settings: 3, text: `"wang" has been dropped from the draft`},
		},
		"an account was removed on the nodes, and the token no longer works": {
			prepare: func(w *world) {
				removeAccountOnNodes(w)
				w.refuse("GET /v1/settings", http.StatusUnauthorized, "unauthorized")
			},
			want: want{outcome: stepRemains, settings: 2, text: "will stay removed"},
		},
		"the settings would lock the operator out": {
			prepare: func(w *world) {
				changeBoth(w)
				w.refuse("POST /v1/settings", http.StatusConflict, string(api.CodeLocksOut))
			},
			want: want{outcome: refused, trustList: 2, settings: 1, text: "locks-out", absentText: "then run"},
		},
		"the heartbeats cannot be read": {
			prepare: func(w *world) { w.refuse("GET /v1/first-heartbeats", http.StatusNotFound, "not-found") },
			want:    want{outcome: inForce, trustList: 2, text: "warning: reading the first heartbeats"},
		},
	})
}

func removeAccountOnNodes(w *world) {
	addAccount(w)
	w.mustPublish()
	for _, e := range w.nodes[0].settings.Access {
		if e.Name == "wang" {
			w.removals = []api.Removal{{Entry: e.EntryID(), Name: e.Name, By: "li", At: now()}}
		}
	}
}

func TestPublishReportsEachNode(t *testing.T) {
	reportPeer := func(peer api.SettingsPeer) func(*world) {
		return func(w *world) {
			w.editStates(func(s *api.NodeState) { s.Settings.Peers = []api.SettingsPeer{peer} })
		}
	}
	editThird := func(edit func(*api.NodeState)) func(*world) {
		return func(w *world) { w.nodes[2].editState = edit }
	}

	assertPublishIn(t, map[string]situation{
		"one node is down": {
			prepare: func(w *world) { w.nodes[2].isDown = true },
			want:    want{outcome: couldNotRun, trustList: 2, text: "connection refused", absentText: "omit --node"},
		},
		"one node hangs": {
			prepare: func(w *world) { w.nodes[0].hangsUntil = time.Now().Add(time.Hour) },
			want:    want{outcome: couldNotRun, trustList: 2, text: "no response within 5s"},
		},
		"all nodes are down": {
			prepare: func(w *world) {
				for _, n := range w.nodes {
					n.isDown = true
				}
			},
			want: want{outcome: couldNotRun, text: "nothing was signed", absentText: "preview"},
		},
		"an address is a mirror's": {
			prepare: editThird(func(s *api.NodeState) { s.Kind = api.KindMirror }),
			want:    want{outcome: couldNotRun, text: "this server is a mirror"},
		},
		"an address belongs to another province": {
			prepare: editThird(func(s *api.NodeState) { s.Province = "330000" }),
			want:    want{outcome: refused, text: "this node belongs to 330000"},
		},
		"a node never applies the list": {
			prepare: editThird(func(s *api.NodeState) { s.Provinces[1].TrustListDigest = trust.Digest{9} }),
			want:    want{outcome: refused, text: "310000-3 does not have the newest documents"},
		},
		"a node applies the list after a few seconds": {
			prepare: func(w *world) {
				appliedAt := time.Now().Add(10 * time.Second)
				w.nodes[2].editState = func(s *api.NodeState) {
					if time.Now().Before(appliedAt) {
						s.Provinces[1].TrustListDigest = trust.Digest{9}
					}
				}
			},
			want: want{outcome: inForce, trustList: 2},
		},
		"the settings are replicated after a few seconds": {
			prepare: func(w *world) {
				replicatedAt := time.Now().Add(10 * time.Second)
				w.editStates(func(s *api.NodeState) { s.Settings.Replicated = time.Now().After(replicatedAt) })
			},
			want: want{outcome: inForce},
		},
		"a restored node lifts its restriction after a few seconds": {
			prepare: func(w *world) {
				liftedAt := time.Now().Add(10 * time.Second)
				w.nodes[2].editState = func(s *api.NodeState) {
					if time.Now().Before(liftedAt) {
						s.Settings.Restored = 1
					}
				}
			},
			want: want{outcome: inForce},
		},
		"the settings are never replicated": {
			prepare: editThird(func(s *api.NodeState) { s.Settings.Replicated = false }),
			want:    want{outcome: stepRemains, text: "has not replicated them"},
		},
		"one node refuses the settings": {
			prepare: func(w *world) {
				addAccount(w)
				w.nodes[2].problems["POST /v1/settings"] = api.Problem{Status: 400, Code: "malformed", Title: "refused"}
			},
			want: want{outcome: refused, settings: 2, text: "then run `hutong province publish` again"},
		},
		"a node has missed the last settings, which is work enough": {
			prepare: func(w *world) { w.nodes[0].settings = nil },
			want:    want{outcome: inForce, trustList: 1, settings: 1},
		},
		"a setting needs a restart": {
			prepare: editThird(func(s *api.NodeState) { s.Settings.InForce.Restart = []string{"records"} }),
			want:    want{outcome: stepRemains, text: "to apply records; run `systemctl restart hutong`"},
		},
		"a node cannot use a setting": {
			prepare: editThird(func(s *api.NodeState) {
				s.Settings.InForce.Restart = []string{api.UnusableSettingsPlaceholder}
			}),
			want: want{outcome: stepRemains, text: "may not start again if you restart it"},
		},
		"a new store needs the bundle": {
			prepare: editThird(func(s *api.NodeState) { s.Settings.InForce.Restart = []string{"stores"} }),
			want:    want{outcome: stepRemains, text: "install its newest bundle"},
		},
		"a new store needs pack if the node reports no bundle": {
			prepare: editThird(func(s *api.NodeState) {
				s.Settings.InForce.Restart = []string{"stores"}
				s.Bundle = nil
			}),
			want: want{outcome: stepRemains, text: "to apply stores; run `hutong province pack`"},
		},
		"the national list has expired": {
			prepare: editThird(func(s *api.NodeState) { s.National.NextUpdate = now() - 1 }),
			want:    want{outcome: stepRemains, text: "the national list has expired"},
		},
		"a new cluster has no national list yet": {
			prepare: func(w *world) { w.editStates(func(s *api.NodeState) { s.National = nil }) },
			want:    want{outcome: inForce, trustList: 2},
		},
		"a member that was not asked is silent": {
			prepare: reportPeer(api.SettingsPeer{Name: "310000-4"}),
			want:    want{outcome: couldNotRun, text: "310000-4 has not confirmed"},
		},
		"a member that was asked is judged by its own response": {
			prepare: reportPeer(api.SettingsPeer{Name: "310000-2"}),
			want:    want{outcome: inForce},
		},
		"a mirror has never reported": {
			prepare: reportPeer(api.SettingsPeer{Name: "pudong", Mirror: true}),
			want:    want{outcome: inForce},
		},
		"a mirror will fetch the settings": {
			prepare: reportPeer(api.SettingsPeer{Name: "pudong", Mirror: true, LastContact: 1, Following: true}),
			want:    want{outcome: inForce},
		},
		"a mirror has stopped fetching the settings": {
			prepare: reportPeer(api.SettingsPeer{Name: "pudong", Mirror: true, LastContact: 1}),
			want:    want{outcome: stepRemains, text: "mirror pudong still has outdated access entries"},
		},
		"the latest report of a mirror counts": {
			prepare: func(w *world) {
				w.editStates(func(s *api.NodeState) {
					s.Settings.Peers = []api.SettingsPeer{{Name: "pudong", Mirror: true, LastContact: 1}}
					if s.Node == "310000-2" {
						s.Settings.Peers[0].LastContact = 2
						s.Settings.Peers[0].Has = s.Settings.InForce
					}
				})
			},
			want: want{outcome: inForce},
		},
		"a member that is down is reported once": {
			prepare: func(w *world) {
				reportPeer(api.SettingsPeer{Name: "310000-3"})(w)
				w.nodes[2].isDown = true
			},
			want: want{outcome: couldNotRun, absentText: "has not confirmed the settings"},
		},
		"the cluster has no leader": {
			prepare: func(w *world) { w.refuse("POST /v1/trust-lists", http.StatusServiceUnavailable, "no-leader") },
			want:    want{outcome: couldNotRun, trustList: 1, text: "again when the cluster is ready"},
		},
		"the first node is busy": {
			prepare: func(w *world) {
				w.nodes[0].problems["POST /v1/trust-lists"] = api.Problem{Status: 429, Code: "busy", Title: "busy"}
			},
			want: want{outcome: inForce, trustList: 2, absentText: "waiting for the cluster"},
		},
		"the first node does not receive the list in time": {
			prepare: func(w *world) {
				w.nodes[0].problems["POST /v1/trust-lists"] = api.Problem{Status: 408, Code: "slow", Title: "slow"}
			},
			want: want{outcome: inForce, trustList: 2},
		},
		"a node stalls for a few seconds after it has accepted the list": {
			prepare: func(w *world) {
				n := w.nodes[2]
				n.editState = func(*api.NodeState) {
					if w.listInForce().Number == 2 {
						n.editState = nil
						n.hangsUntil = time.Now().Add(7 * time.Second)
					}
				}

				replicatedAt := time.Now().Add(3 * time.Second)
				w.nodes[0].editState = func(s *api.NodeState) { s.Settings.Replicated = time.Now().After(replicatedAt) }
			},
			want: want{outcome: inForce, trustList: 2},
		},
		"the cluster refuses the list": {
			prepare: func(w *world) { w.refuse("POST /v1/trust-lists", http.StatusConflict, "rollback") },
			want:    want{outcome: refused, text: "discard --never-published", absentText: "waiting for the cluster"},
		},
		"the last run could not deliver its list": {
			prepare: func(w *world) {
				w.refuse("POST /v1/trust-lists", http.StatusServiceUnavailable, "no-leader")
				w.publish(Options{})
				clear(w.nodes[0].problems)
			},
			want: want{outcome: inForce, trustList: 2, absentText: "preview"},
		},
	})
}

// useOldCopy continues with a copy of the key directory that has missed the publication of change.
func useOldCopy(change func(*world)) func(*world) {
	return func(w *world) {
		w.copyKeyDir()
		change(w)
		w.mustPublish()
		w.useKeyDir("copy")
	}
}

func loseData(w *world) { w.trustLists = nil }

func TestPublishNeverUndoesARemoval(t *testing.T) {
	assertPublishIn(t, map[string]situation{
		"an old copy has missed a list": {
			prepare: useOldCopy((*world).changeTrustList),
			want:    want{outcome: refused, trustList: 2, text: "discard --restore", absentText: "preview"},
		},
		"an old copy has missed settings": {
			prepare: useOldCopy(addAccount),
			want:    want{outcome: refused, trustList: 1, settings: 2, text: "has province settings 2, which"},
		},
		"an old copy has signed other settings with the same number": {
			prepare: func(w *world) {
				useOldCopy(addAccount)(w)
				w.addAccount("zhao")
				w.mustWrite("old.json", Options{})
			},
			want: want{outcome: refused, settings: 2, text: "has province settings 2, which"},
		},
		"an old copy overwrites the settings on request": {
			prepare: useOldCopy(addAccount),
			opts:    Options{OverwriteSettings: true},
			want:    want{outcome: inForce, settings: 3, text: "overwrites: true, entries shown: 1"},
		},
		"a node serves another list than it has named": {
			prepare: func(w *world) {
				w.editStates(func(s *api.NodeState) { s.Provinces[1].TrustListDigest = trust.Digest{9} })
			},
			want: want{outcome: refused, trustList: 1, text: "the head pins"},
		},
		"a restored cluster gets the last list again, and new settings": {
			prepare: func(w *world) {
				w.changeTrustList()
				w.mustPublish()
				w.trustLists = w.trustLists[:1]
				w.restoredAt = now()
			},
			want: want{
				outcome:   inForce,
				trustList: 2,
				settings:  2,
				text:      "restored: true, overwrites: false, entries shown: 1",
			},
		},
		"the cluster has lost its data": {
			prepare: func(w *world) {
				loseData(w)
				addAccount(w)
			},
			want: want{outcome: refused, settings: 1, text: "has lost its data", absentText: "--never-published"},
		},
		"the cluster has lost its data, but a token can still be removed": {
			prepare: loseData,
			opts:    Options{SettingsOnly: true},
			want:    want{outcome: refused, settings: 2, text: "has lost its data", absentText: "accepted trust list"},
		},
		"a recovery has reported the loss": {
			prepare: func(w *world) {
				loseData(w)
				w.editStates(func(s *api.NodeState) { s.Loss = &api.LossPeriod{Since: now(), Until: now()} })
			},
			want: want{outcome: inForce, trustList: 1},
		},
		"the coordinator has started a new epoch for the empty cluster": {
			prepare: func(w *world) {
				loseData(w)
				w.startEpoch()
			},
			want: want{outcome: inForce, text: "accepted trust list", absentText: "refuse"},
		},
		"the node has not installed the bundle of a move": {
			prepare: func(w *world) {
				changeBoth(w)
				const history = `{"logs":[{"pin":"%s","epoch":1,"log":{"size":1,"root":"%[1]s"}}]}`
				w.writeFile("moves.json", fmt.Sprintf(history, trust.Digest{1}))
			},
			want: want{outcome: stepRemains, trustList: 1, settings: 2, text: "has not moved yet"},
		},
		"the bundle of a move was installed in an empty directory": {
			prepare: func(w *world) { acceptMove(w, 3) },
			want:    want{outcome: refused, text: "does not have the pilot's data"},
		},
		"the node has moved with its data": {
			prepare: func(w *world) { acceptMove(w, 100) },
			want:    want{outcome: inForce, text: "the new epoch is part of the move"},
		},
		"the first list after a move cannot go to a file": {
			prepare: func(w *world) { acceptMove(w, 100) },
			opts:    Options{OutFile: os.DevNull},
			want:    want{outcome: refused, text: "must go to the node directly"},
		},
		"the settings can go to a file after a move": {
			prepare: func(w *world) { acceptMove(w, 100) },
			opts:    Options{OutFile: filepath.Join(t.TempDir(), "file"), SettingsOnly: true},
			want:    want{outcome: stepRemains, text: "wrote"},
		},
		"a node that was replaced long after a move has applied few entries": {
			prepare: func(w *world) {
				acceptMove(w, 100)
				w.mustPublish()
				w.editStates(func(s *api.NodeState) { s.Applied = 3 })
			},
			want: want{outcome: inForce},
		},
		"a node that has not moved yet has a newer list of the former federation": {
			prepare: func(w *world) {
				const history = `{"logs":[{"pin":"%s","epoch":1,"log":{"size":1,"root":"%[1]s"}}]}`
				w.writeFile("moves.json", fmt.Sprintf(history, trust.Digest{1}))
				w.nationalLists = append(w.nationalLists, w.signNationalList())
				must(0, w.connect().ImportNationalLists(w.t.Context(), w.p))
				if got := w.p.NationalList.Sequence; got != 1 {
					w.t.Errorf("the key directory has national list %d, want 1", got)
				}
			},
			want: want{outcome: stepRemains, text: "has not moved yet"},
		},
		"an old copy overwrites settings that one node has missed": {
			prepare: func(w *world) {
				w.copyKeyDir()
				addAccount(w)
				w.mustPublish()
				secondSettings := w.nodes[0].settings
				w.addAccount("zhao")
				w.mustPublish()
				w.nodes[0].settings = secondSettings
				w.useKeyDir("copy")
			},
			opts: Options{OverwriteSettings: true},
			want: want{outcome: inForce, settings: 4},
		},
	})
}

// acceptMove records a move of a pilot that had applied 100 entries.
func acceptMove(w *world, nodesAppliedIndex uint64) {
	loseData(w)
	w.startEpoch()
	must(w.p.ImportNationalList(w.newestNationalList().Raw))
	w.writeFile("moves.json", `{"logs":[],"accepted":{"epoch":2,"appliedIndex":100}}`)
	w.editStates(func(s *api.NodeState) { s.Applied = nodesAppliedIndex })
}

func TestPublishWaitsForNewKeys(t *testing.T) {
	// The nodes report the keys of the list in force, and no others.
	rotateOnly := func(kind province.KeyKind) func(*world) {
		return func(w *world) {
			keys := append(requiredKeys(w.listInForce()), trust.Digest(w.listInForce().OperatorStatusKeys[0].Key.ID()))
			w.editStates(func(s *api.NodeState) { s.Keys = keys })
			w.rotate(kind)
		}
	}

	assertPublishIn(t, map[string]situation{
		"a subject key is not installed": {
			prepare: rotateOnly(province.SubjectKey),
			want:    want{outcome: refused, trustList: 1, text: "does not have the new subject or encryption key"},
		},
		"an encryption key is not installed": {
			prepare: rotateOnly(province.EncryptionKey),
			want:    want{outcome: refused, trustList: 1, text: "--before-install"},
		},
		"the list cannot wait": {
			prepare: rotateOnly(province.SubjectKey),
			opts:    Options{AllowUninstalledKeys: true},
			want:    want{outcome: stepRemains, trustList: 2, text: "the subject or encryption key is new"},
		},
		"the key is installed": {
			prepare: func(w *world) {
				w.rotate(province.SubjectKey)
				w.install(1, 2, 3)
				draft := must(w.p.TrustList.DraftList(now()))
				keys := append(requiredKeys(draft), trust.Digest(draft.OperatorStatusKeys[0].Key.ID()))
				w.editStates(func(s *api.NodeState) { s.Keys = keys })
			},
			want: want{outcome: inForce, trustList: 2, absentText: "key is new"},
		},
		"a node that is down may be missing the key": {
			prepare: func(w *world) {
				w.rotate(province.SubjectKey)
				w.nodes[2].isDown = true
			},
			want: want{
				outcome:    couldNotRun,
				trustList:  2,
				text:       "encryption key is new",
				absentText: "operator key is new",
			},
		},
		"an operator key is published first": {
			prepare: rotateOnly(province.OperatorKey),
			want: want{
				outcome:    stepRemains,
				trustList:  2,
				text:       "operator key is new",
				absentText: "encryption key is new",
			},
		},
		"a node that is down may be missing the operator key": {
			prepare: func(w *world) {
				w.rotate(province.OperatorKey)
				w.nodes[2].isDown = true
			},
			want: want{outcome: couldNotRun, text: "the operator key is new", absentText: "encryption key is new"},
		},
	})
}

// The tokens of new authorities are confirmed together with their anchors, so that the signer cannot
// put only one of them in force. Any other change to the settings needs its own confirmation.
func TestAdditionsToTheSettingsAreConfirmedWithTheList(t *testing.T) {
	for name, test := range map[string]struct {
		prepare       func(*world)
		wantQuestions int
	}{
		"only the new tokens": {(*world).changeTrustList, 1},
		"an earlier account":  {changeBoth, 2},
	} {
		t.Run(name, func(t *testing.T) {
			runAfterFirstPublication(t, func(w *world) {
				test.prepare(w)
				addToken := func() error {
					w.addAccount("connector")
					return nil
				}

				w.assert(w.publish(Options{BeforeSigningList: addToken}),
					want{outcome: inForce, trustList: 2, settings: 2})
				if got := strings.Count(w.shown.String(), "Sign this?"); got != test.wantQuestions {
					t.Errorf("questions = %d, want %d", got, test.wantQuestions)
				}
			})
		})
	}
}

func TestTwoOfficersSignInTheKeyDirectory(t *testing.T) {
	runInWorld(t, func(w *world) {
		first, second := Options{KeyFile: w.listKey(1)}, Options{KeyFile: w.listKey(2)}
		w.assert(w.publish(first), want{outcome: stepRemains, text: "trust list 1 has 1 of 2 signatures"})

		w.changeTrustList()
		w.assert(w.publish(first), want{outcome: stepRemains, text: "its signers must sign again"})
		w.assert(w.publish(second), want{outcome: inForce, trustList: 1, absentText: "must sign again"})

		// --key asks for a renewal, and the next run completes it although it has other work.
		w.addAccount("wang")
		w.assert(w.publish(first), want{outcome: stepRemains, trustList: 1, settings: 2})
		w.addAccount("zhao")
		w.assert(w.publish(Options{}), want{outcome: inForce, trustList: 2, settings: 3})
	})
}

func TestPublishSendsANewerNationalList(t *testing.T) {
	runInWorld(t, func(w *world) {
		must(w.p.ImportNationalList(w.signNationalList().Raw))
		w.mustPublish()
		w.mustPublish()
		if got := len(w.nationalLists); got != 2 {
			w.t.Errorf("the nodes have received %d national lists, want 2", got)
		}
	})
}

func TestLockoutLeavesTheSettingsUnsigned(t *testing.T) {
	runAfterFirstPublication(t, func(w *world) {
		addAccount(w)
		w.refuse("POST /v1/settings", http.StatusConflict, string(api.CodeLocksOut))
		w.assert(w.publish(Options{}), want{outcome: refused})
		if got := must(w.p.LastSettings()).Access; len(got) != 1 {
			w.t.Errorf("the last signed settings have %d entries, want 1", len(got))
		}
	})
}

func TestRestoreTrustList(t *testing.T) {
	// rebuild continues with a key directory that has no list of the province's first epoch.
	rebuild := func(w *world) {
		w.startEpoch()
		w.useKeyDir("copy")
	}

	for name, test := range map[string]struct {
		prepare      func(*world)
		wantRestored bool
		wantErr      error
	}{
		"the key directory is up to date":           {prepare: func(*world) {}},
		"it is up to date, and the nodes are empty": {prepare: loseData},
		"it is an old copy": {
			prepare:      func(w *world) { w.useKeyDir("copy") },
			wantRestored: true,
		},
		"it was rebuilt": {prepare: rebuild, wantRestored: true},
		"it was rebuilt, and its own empty nodes are asked": {
			prepare: func(w *world) {
				rebuild(w)
				loseData(w)
			},
			wantErr: province.ErrMissingLastList,
		},
		"it was rebuilt, and the node forges the earlier national list": {
			prepare: func(w *world) {
				rebuild(w)
				w.nationalLists[0] = w.nationalLists[1]
			},
			wantErr: errNoEarlierLists,
		},
	} {
		t.Run(name, func(t *testing.T) {
			runInWorld(t, func(w *world) {
				w.copyKeyDir()
				w.mustPublish()
				test.prepare(w)
				nodes := w.connect()
				must(0, nodes.ImportNationalLists(w.t.Context(), w.p))

				restored, err := nodes.RestoreTrustList(w.t.Context(), w.p, w.listInForce())
				if restored != test.wantRestored || !errors.Is(err, test.wantErr) {
					w.t.Fatalf("RestoreTrustList() = %t, %v, want %t, %v",
						restored, err, test.wantRestored, test.wantErr)
				}

				if restored && w.p.TrustList.LastPublished().Digest != w.listInForce().Digest {
					w.t.Error("the key directory does not continue the list in force")
				}
			})
		})
	}
}

func TestImportNationalListsNeedsAFirstListButNoNode(t *testing.T) {
	runInWorld(t, func(w *world) {
		nodes := w.connect()
		for _, n := range nodes.All {
			n.StateErr = ErrNotConfirmed
		}

		if err := nodes.ImportNationalLists(w.t.Context(), w.p); err != nil {
			w.t.Errorf("without a node: ImportNationalLists() = %v, want nil", err)
		}

		w.p.NationalList = nil
		if err := nodes.ImportNationalLists(w.t.Context(), w.p); !errors.Is(err, province.ErrNoNationalList) {
			w.t.Errorf("before joining: ImportNationalLists() = %v, want %v", err, province.ErrNoNationalList)
		}
	})
}

func TestPublishBeforeJoining(t *testing.T) {
	runInWorld(t, func(w *world) {
		w.p.NationalList = nil
		_, err := Publish(w.t.Context(), w.p, w.begin(Options{}))
		if !errors.Is(err, province.ErrNoNationalList) {
			w.t.Errorf("Publish() = %v, want %v", err, province.ErrNoNationalList)
		}
	})
}

func TestRefreshStateChecksTheServer(t *testing.T) {
	for name, test := range map[string]struct {
		editState func(*api.NodeState)
		editNodes func(*Nodes)
		wantErr   bool
	}{
		"a node of the province": {},
		"a node of another province": {
			editState: func(s *api.NodeState) { s.Province = "330000" },
			wantErr:   true,
		},
		"the province is not known yet": {
			editState: func(s *api.NodeState) { s.Province = "330000" },
			editNodes: func(n *Nodes) { n.Province = "" },
		},
		"any province will do": {
			editState: func(s *api.NodeState) { s.Province = "330000" },
			editNodes: func(n *Nodes) { n.AllowAnyProvince = true },
		},
	} {
		t.Run(name, func(t *testing.T) {
			runInWorld(t, func(w *world) {
				w.editStates(test.editState)
				nodes := must(w.openNodes())
				defer nodes.Close()

				if test.editNodes != nil {
					test.editNodes(nodes)
				}

				nodes.RefreshState(w.t.Context(), nodes.All[0])
				if err := nodes.All[0].StateErr; (err != nil) != test.wantErr {
					w.t.Errorf("StateErr = %v, want an error: %t", err, test.wantErr)
				}
			})
		})
	}
}

func TestFetchTrustListWithoutAKnownList(t *testing.T) {
	runAfterFirstPublication(t, func(w *world) {
		want := w.listInForce().Digest
		got, err := w.connect().FetchTrustList(w.t.Context(), want, nil)
		if err != nil || got.Digest != want {
			w.t.Errorf("FetchTrustList() = %v, want the list with digest %s", err, want)
		}
	})
}
