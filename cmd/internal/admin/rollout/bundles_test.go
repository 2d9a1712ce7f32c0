package rollout

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

func changeSecondNode(w *world) {
	w.writeFile(province.SettingsFile, "nodes:\n  node-2: {disk: {cacheMiB: 999}}\n")
}

func rotateAndForgetThirdNode(w *world) {
	w.rotate(province.SecretKey)
	w.install(1, 2)
}

// useCopyFromBeforeRotation continues with a copy that has only the stolen secret.
func useCopyFromBeforeRotation(w *world) {
	w.copyKeyDir()
	w.rotate(province.SecretKey)
	w.install(1, 2, 3)
	w.useKeyDir("copy")
}

func reportNoBundle(w *world) { w.nodes[1].bundle = nil }

func addMirror(w *world) {
	must(w.p.PutMirror(access.Principal{Name: "pudong"}, protector))
	w.pack()
}

func TestPublishNamesTheNodesThatNeedABundle(t *testing.T) {
	assertPublishIn(t, map[string]situation{
		"one machine was forgotten after a rotation": {
			prepare: rotateAndForgetThirdNode,
			want: want{
				outcome:    stepRemains,
				text:       "is not running on node-3; run `ansible-playbook",
				absentText: "wrote",
			},
		},
		"a node's setting has changed, which renews no list": {
			prepare: changeSecondNode,
			want:    want{outcome: stepRemains, trustList: 1, text: "is not running on node-2;"},
		},
		"the bundle that publish wrote is running": {
			prepare: func(w *world) {
				changeSecondNode(w)
				w.publish(Options{})
				w.install(2)
			},
			want: want{outcome: inForce},
		},
		"a password has changed": {
			prepare: func(w *world) { w.writeFile("crl-proxy.secret", "the next password\n") },
			want:    want{outcome: stepRemains, text: "is not running on node-1, node-2, node-3;"},
		},
		"the bundle has left the key directory, and was not installed": {
			prepare: func(w *world) {
				rotateAndForgetThirdNode(w)
				w.removeFile("node-3.tar")
			},
			want: want{outcome: stepRemains, text: "node-3.tar"},
		},
		"a new account needs no bundle": {
			prepare: addAccount,
			want:    want{outcome: inForce, absentText: "bundle"},
		},
		"a bundle that was only written again need not be installed": {
			prepare: func(w *world) {
				w.removeFile("node-1.tar")
				w.pack()
			},
			want: want{outcome: inForce},
		},
		"the other nodes need no bundle when one is removed": {
			prepare: func(w *world) {
				must(w.p.RemoveNode("310000-3", protector))
				w.nodes = w.nodes[:2]
			},
			want: want{outcome: inForce, absentText: "bundle"},
		},
		"an old copy writes nothing": {
			prepare: func(w *world) {
				useCopyFromBeforeRotation(w)
				w.nodes[1].bundle.Serial = 1
			},
			want: want{
				outcome:    stepRemains,
				trustList:  2,
				text:       "made the bundle of node-1, node-3;",
				absentText: "wrote",
			},
		},
		"a node reports no bundle": {
			prepare: reportNoBundle,
			want:    want{outcome: inForce, text: "warning: cannot tell which bundle runs on node-2 until"},
		},
		"the setting of a node that reports no bundle has changed": {
			prepare: func(w *world) {
				reportNoBundle(w)
				changeSecondNode(w)
			},
			want: want{outcome: stepRemains, text: "changes the bundle of node-2; run `hutong province pack`"},
		},
		"--node leaves a node out": {
			prepare: func(w *world) { w.nodes = w.nodes[:2] },
			want:    want{outcome: inForce, text: "warning: cannot tell which bundle runs on node-3; omit --node"},
		},
		"a mirror is up to date": {
			prepare: addMirror,
			want:    want{outcome: inForce, absentText: "cannot tell"},
		},
		"writing a node's bundle does not hide a mirror's": {
			prepare: func(w *world) {
				addMirror(w)
				w.writeFile(province.SettingsFile,
					"nodes:\n  all: {log: {level: debug}}\n  pudong: {log: {level: debug}}\n")
			},
			want: want{outcome: stepRemains, text: "changes the bundle of pudong;"},
		},
		"a node's name is mistyped": {
			prepare: func(w *world) { w.writeFile(province.SettingsFile, "nodes:\n  node2: {log: {level: debug}}\n") },
			want:    want{outcome: inForce, text: `settings for "node2", which is neither`},
		},
		"a node's setting is invalid, which does not delay the list": {
			prepare: func(w *world) {
				w.changeTrustList()
				w.writeFile(province.SettingsFile, "nodes:\n  node-2: {nonsense: 1}\n")
			},
			want: want{outcome: couldNotRun, trustList: 2, text: "the bundles cannot be compared"},
		},
		"the passphrase is wrong": {
			prepare: func(w *world) {
				changeSecondNode(w)
				w.passphrase = keyfile.WithPassphrase("a second officer's passphrase")
			},
			want: want{outcome: couldNotRun, text: "a new bundle is needed for node-2"},
		},
	})
}

func TestOperatorKeyIsPublishedBeforeItsBundleIsInstalled(t *testing.T) {
	runInWorld(t, func(w *world) {
		w.mustPublish()
		w.rotate(province.OperatorKey)
		w.assert(w.publish(Options{KeyFile: w.listKey(1)}), want{outcome: stepRemains, text: "do not install it until"})
		w.assert(w.publish(Options{KeyFile: w.listKey(2)}), want{outcome: stepRemains, text: "run `ansible-playbook"})
	})
}

func TestOfflineKeyDirectoryNamesChangedBundles(t *testing.T) {
	runInWorld(t, func(w *world) {
		changeSecondNode(w)
		got := w.publish(Options{OutFile: w.path("file")})
		w.assert(got, want{outcome: stepRemains, text: "changes the bundle of node-2;", absentText: "cannot tell"})
	})
}

func TestPublishWritesKubernetesSecrets(t *testing.T) {
	manifestFile := must(filepath.Abs("../../../../deploy/kubernetes/hutong.yaml"))
	runInWorld(t, func(w *world) {
		// The example's Services expose one port for all pods.
		for i := range w.p.Nodes {
			w.p.Nodes[i].P2P = 7200
			w.p.Nodes[i].Host = fmt.Sprint("10.31.0.", i+1)
		}

		must(0, w.p.SetPlacement(province.Placement{Kubernetes: manifestFile}, nil))
		w.pack()
		w.install(1, 2, 3)
		w.assert(w.publish(Options{}), want{outcome: inForce, absentText: "secrets.json"})

		rotateAndForgetThirdNode(w)
		w.assert(w.publish(Options{}), want{outcome: stepRemains, text: "node-3; apply the secrets.json"})
		secrets := must(os.ReadFile(filepath.Join(w.p.Dir(), province.KubernetesSecretsFile)))
		if !strings.Contains(string(secrets), "secret-2.pem") {
			w.t.Error("secrets.json does not have the new secret")
		}
	})
}

func TestBundleTasks(t *testing.T) {
	for name, test := range map[string]struct {
		prepare      func(*world)
		wantSymptoms []string
	}{
		"all nodes are up to date": {func(*world) {}, nil},
		"a forgotten machine":      {rotateAndForgetThirdNode, []string{"the newest bundle is not running on node-3"}},
		"a changed setting":        {changeSecondNode, []string{"the newest bundle is not running on node-2"}},
		"an old copy": {
			func(w *world) {
				useCopyFromBeforeRotation(w)
				reportNoBundle(w)
			},
			[]string{"another copy of the key directory has made the bundle of node-1, node-3"},
		},
		"a changed setting on a node that reports no bundle": {
			func(w *world) {
				reportNoBundle(w)
				changeSecondNode(w)
			},
			[]string{"the draft changes the bundle of node-2", "cannot tell which bundle runs on node-2"},
		},
		"another province's node has the same name": {
			func(w *world) {
				rotateAndForgetThirdNode(w)
				w.nodes[2].editState = func(s *api.NodeState) { s.Province = "330000" }
			},
			nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			runInWorld(t, func(w *world) {
				test.prepare(w)
				var states []api.NodeState
				for _, n := range w.nodes {
					states = append(states, w.stateOf(n))
				}

				var symptoms []string
				for _, task := range BundleTasks(w.p.Dir(), states) {
					symptoms = append(symptoms, task.Symptom)
				}

				if !slices.Equal(symptoms, test.wantSymptoms) {
					w.t.Errorf("symptoms = %q, want %q", symptoms, test.wantSymptoms)
				}
			})
		})
	}
}
