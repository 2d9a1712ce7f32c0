package rollout

import (
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/api"
)

func TestPublishThroughAFile(t *testing.T) {
	// writeHalfSigned writes a changed list that only the first officer has signed.
	writeHalfSigned := func(w *world) {
		w.changeTrustList()
		w.mustWrite("file", Options{KeyFile: w.listKey(1)})
	}

	// Each case starts with trust list 1 and settings 1 in force.
	for name, test := range map[string]struct {
		run  func(w *world) result
		want want
	}{
		"a file is sent from a machine without a key directory": {
			func(w *world) result {
				changeBoth(w)
				w.mustWrite("file", Options{})
				w.p = nil
				return w.publishFile("file", Options{})
			},
			want{outcome: inForce, trustList: 2, settings: 2},
		},
		"writing a file sends nothing": {
			func(w *world) result {
				changeBoth(w)
				return w.publish(Options{OutFile: w.path("file")})
			},
			want{outcome: stepRemains, trustList: 1, settings: 1, text: "on a machine that can reach the nodes"},
		},
		"the file's folder does not exist": {
			func(w *world) result { return w.publish(Options{OutFile: w.path("missing/file")}) },
			want{outcome: couldNotRun, absentText: "preview"},
		},
		"nothing could be signed, so no file is written": {
			func(w *world) result {
				w.writeFile(province.SettingsFile, "nonsense: 1\n")
				return w.publish(Options{OutFile: w.path("file"), SettingsOnly: true})
			},
			want{outcome: couldNotRun, absentText: "wrote"},
		},
		"only the list could be signed": {
			func(w *world) result {
				w.changeTrustList()
				w.writeFile(province.SettingsFile, "nonsense: 1\n")
				w.assert(w.publish(Options{OutFile: w.path("file")}), want{outcome: couldNotRun, text: "wrote"})
				w.p = nil
				return w.publishFile("file", Options{})
			},
			want{outcome: stepRemains, trustList: 2, text: "only part of the draft"},
		},
		"an account was added after the file was written": {
			func(w *world) result {
				w.mustWrite("file", Options{})
				addAccount(w)
				return w.publishFile("file", Options{})
			},
			want{outcome: stepRemains, text: "changes that are not in the file"},
		},
		"the list was changed after the file was written": {
			func(w *world) result {
				w.mustWrite("file", Options{})
				w.changeTrustList()
				return w.publishFile("file", Options{})
			},
			want{outcome: stepRemains, text: "changes that are not in the file"},
		},
		"a signature is missing": {
			func(w *world) result {
				writeHalfSigned(w)
				return w.publishFile("file", Options{})
			},
			want{outcome: stepRemains, trustList: 1, text: "trust list 2 needs more signatures"},
		},
		"the list keys are on other machines": {
			func(w *world) result {
				w.removeFile("keys/list-1.pem")
				w.removeFile("keys/list-2.pem")
				return w.publish(Options{OutFile: w.path("file")})
			},
			want{outcome: stepRemains, text: "needs more signatures", absentText: "their own passphrase"},
		},
		"the second officer signs and sends": {
			func(w *world) result {
				writeHalfSigned(w)
				return w.publishFile("file", Options{KeyFile: w.listKey(2)})
			},
			want{outcome: inForce, trustList: 2, text: "compared with list 1", absentText: "this key did not sign"},
		},
		"--key is given for a file that needs no signature": {
			func(w *world) result {
				w.mustWrite("file", Options{})
				return w.publishFile("file", Options{KeyFile: w.listKey(2)})
			},
			want{outcome: inForce, trustList: 2, absentText: "preview"},
		},
		"--settings-only leaves a half-signed list out of the file": {
			func(w *world) result {
				writeHalfSigned(w)
				w.mustWrite("settings", Options{SettingsOnly: true})
				w.p = nil
				return w.publishFile("settings", Options{})
			},
			want{outcome: stepRemains, trustList: 1, settings: 2, absentText: "needs more signatures"},
		},
		"a partial file is not also reported as outdated": {
			func(w *world) result {
				changeBoth(w)
				w.mustWrite("file", Options{SettingsOnly: true})
				return w.publishFile("file", Options{})
			},
			want{outcome: stepRemains, text: "only part of the draft", absentText: "changes that are not in the file"},
		},
		"the machine has the key directory of a different province": {
			func(w *world) result {
				changeBoth(w)
				w.mustWrite("file", Options{})
				w.p = must(province.Create(w.path("zhejiang"), protector, province.Options{
					Code:          "330000",
					NodeAddresses: must(province.LayOutNodes([]string{"127.0.0.1"}, 7100, 1)),
				}))
				return w.publishFile("file", Options{})
			},
			want{outcome: inForce, trustList: 2, settings: 2},
		},
		"a node does not have the subject key of a file that is sent without a key directory": {
			func(w *world) result {
				w.rotate(province.SubjectKey)
				w.mustWrite("file", Options{})
				w.editStates(func(s *api.NodeState) { s.Keys = requiredKeys(w.listInForce()) })
				w.p = nil
				return w.publishFile("file", Options{})
			},
			want{outcome: refused, trustList: 1, text: "does not have the new subject or encryption key"},
		},
		"a later file is sent before an earlier one": {
			func(w *world) result {
				w.changeTrustList()
				w.mustWrite("first", Options{})
				w.changeTrustList()
				w.mustWrite("second", Options{})
				return w.publishFile("second", Options{})
			},
			want{outcome: inForce, trustList: 3},
		},
		"the second officer signs offline": {
			func(w *world) result {
				writeHalfSigned(w)
				return w.publishFile("file", Options{KeyFile: w.listKey(2), OutFile: w.path("signed")})
			},
			want{outcome: stepRemains, trustList: 1, text: "2 of 2 signatures"},
		},
		"another copy of the file got the signature": {
			func(w *world) result {
				writeHalfSigned(w)
				w.publishFile("file", Options{KeyFile: w.listKey(2), OutFile: w.path("signed")})
				w.publishFile("signed", Options{})
				return w.publishFile("file", Options{})
			},
			want{outcome: inForce, trustList: 2},
		},
		"an offline key directory does not know that its list was completed": {
			func(w *world) result {
				writeHalfSigned(w)
				secondKey := w.listKey(2)
				w.p = nil
				w.publishFile("file", Options{KeyFile: secondKey})

				w.useKeyDir("keys")
				addAccount(w)
				w.mustWrite("settings", Options{SettingsOnly: true})
				w.p = nil
				return w.publishFile("settings", Options{})
			},
			want{outcome: stepRemains, trustList: 2, settings: 2, absentText: "older than what the nodes have"},
		},
		"the file's list is older than the nodes'": {
			func(w *world) result {
				useOldCopy((*world).changeTrustList)(w)
				w.mustWrite("file", Options{SettingsOnly: true})
				return w.publishFile("file", Options{})
			},
			want{outcome: refused, settings: 1, text: "older than what the nodes have"},
		},
		"the file's settings are older than the nodes'": {
			func(w *world) result {
				w.mustWrite("file", Options{SettingsOnly: true})
				addAccount(w)
				w.mustPublish()
				return w.publishFile("file", Options{})
			},
			want{outcome: refused, settings: 3, text: "older than what the nodes have"},
		},
		"the cluster has lost its data": {
			func(w *world) result {
				w.mustWrite("file", Options{})
				loseData(w)
				w.p = nil
				return w.publishFile("file", Options{})
			},
			want{outcome: refused, text: "has lost its data", absentText: "accepted trust list"},
		},
		"the nodes are down": {
			func(w *world) result {
				w.mustWrite("file", Options{})
				w.refuse("GET /v1/node", http.StatusInternalServerError, "internal")
				return w.publishFile("file", Options{})
			},
			want{outcome: couldNotRun, absentText: "nothing was signed"},
		},
		"a node does not have the file's subject key": {
			func(w *world) result {
				w.rotate(province.SubjectKey)
				w.mustWrite("file", Options{})
				w.editStates(func(s *api.NodeState) { s.Keys = requiredKeys(w.listInForce()) })
				return w.publishFile("file", Options{})
			},
			want{outcome: refused, trustList: 1, text: "the newest bundle is not running on node-1, node-2, node-3"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			runAfterFirstPublication(t, func(w *world) {
				w.assert(test.run(w), test.want)
			})
		})
	}
}

func TestFirstFile(t *testing.T) {
	runInWorld(t, func(w *world) {
		w.mustWrite("file", Options{})
		w.assert(w.publish(Options{}), want{outcome: refused, text: "send the first file"})
		w.assert(w.publishFile("file", Options{}), want{outcome: inForce, trustList: 1, settings: 1})

		// Once a node has confirmed the file, an empty cluster has lost its data.
		loseData(w)
		w.assert(w.publishFile("file", Options{}), want{outcome: refused, text: "has lost its data"})
	})
}
