package bundle

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

const (
	nodesAnnotation = "hutong/nodes" // of the StatefulSet: the node of each pod, by ordinal
	podLabel        = "statefulset.kubernetes.io/pod-name"
)

// object has the fields of Kubernetes objects that must agree with the nodes' configurations.
type object struct {
	Kind     string
	Metadata struct {
		Name, Namespace string
		Annotations     map[string]string
	}
	Spec struct {
		Replicas    int
		ServiceName string `yaml:"serviceName"`
		Selector    map[string]any
		Ports       []servicePort
		Template    struct {
			Metadata struct{ Labels map[string]string }
			Spec     struct {
				Volumes    []podVolume
				Containers []container
			}
		}
	}
}

type servicePort struct{ Port int }

type container struct {
	Mounts []struct {
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
}

// mounts reports whether one of the container's volumes contains the file.
func (c container) mounts(file string) bool {
	for _, m := range c.Mounts {
		if strings.HasPrefix(file+"/", strings.TrimSuffix(m.Path, "/")+"/") {
			return true
		}
	}

	return false
}

type podVolume struct {
	Secret struct {
		Name string `yaml:"secretName"`
	}
}

// A Deployment is a province's copy of deploy/kubernetes/hutong.yaml.
type Deployment struct {
	set      object
	services []object
	nodes    []string // by ordinal
}

// ReadDeployment parses a manifest with one StatefulSet. It returns a refusal unless that has three
// or five replicas.
func ReadDeployment(text []byte) (*Deployment, error) {
	if len(text) > config.MaxFileBytes {
		return nil, fmt.Errorf("the file is over %d bytes", config.MaxFileBytes)
	}

	kinds := map[string][]object{}
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var o object
		if err := documents.Decode(&o); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}

		kinds[o.Kind] = append(kinds[o.Kind], o)
	}

	if n := len(kinds["StatefulSet"]); n != 1 {
		return nil, trust.Refuse(trust.Malformed, "%d StatefulSets, want one", n)
	}

	m := &Deployment{set: kinds["StatefulSet"][0], services: kinds["Service"]}
	m.nodes = strings.Fields(m.set.Metadata.Annotations[nodesAnnotation])
	if n := m.set.Spec.Replicas; n != 3 && n != 5 {
		return nil, trust.Refuse(
			trust.NoQuorum,
			"%d replicas, want 3 or 5: two nodes survive no failure, and four no more than three do",
			n,
		)
	}

	return m, nil
}

func (m *Deployment) pod(node string) string {
	return fmt.Sprint(m.set.Metadata.Name, "-", slices.Index(m.nodes, node))
}

// Hosts returns the name of each node's pod in the cluster's network. It returns a refusal unless
// there is a pod for exactly these nodes.
func (m *Deployment) Hosts(nodes []string) (hosts []string, err error) {
	if len(nodes) != m.set.Spec.Replicas ||
		!slices.Equal(slices.Sorted(slices.Values(nodes)), slices.Sorted(slices.Values(m.nodes))) {
		return nil, trust.Refuse(
			trust.Malformed,
			"the StatefulSet has %d replicas and its annotation %s names %v, but the province has the nodes %v",
			m.set.Spec.Replicas, nodesAnnotation, m.nodes, nodes,
		)
	}

	for _, node := range nodes {
		hosts = append(hosts, m.pod(node)+"."+m.set.Spec.ServiceName)
	}

	return hosts, nil
}

// ServiceHosts returns the DNS names of the Services through which clients reach any of the nodes.
// It includes the qualified names only if the manifest specifies the Service's namespace.
func (m *Deployment) ServiceHosts() (hosts []string) {
	for _, service := range m.services {
		name := service.Metadata.Name
		if name == m.set.Spec.ServiceName || !m.selectsAllPods(service) {
			continue
		}

		hosts = append(hosts, name)
		if namespace := service.Metadata.Namespace; namespace != "" {
			qualified := name + "." + namespace
			hosts = append(hosts, qualified, qualified+".svc", qualified+".svc.cluster.local")
		}
	}

	return hosts
}

func (m *Deployment) selectsAllPods(service object) bool {
	for label, value := range service.Spec.Selector {
		if value != m.set.Spec.Template.Metadata.Labels[label] {
			return false
		}
	}

	return len(service.Spec.Selector) > 0
}

// Secrets returns a JSON list with a Secret for each bundle: that of a node is named like its pod,
// and that of a mirror mirror-NAME after the name of the StatefulSet. It returns a refusal unless
// the manifest has a volume and a Service for each node, and a volume for the passphrase or the key
// server's socket.
func (m *Deployment) Secrets(bundles []*Bundle) ([]byte, error) {
	var secrets []any
	for _, b := range bundles {
		name := m.set.Metadata.Name + "-mirror-" + b.Name
		if !b.Mirror {
			cfg, err := config.Parse(b.Files[config.NodeFile])
			if err == nil {
				err = m.check(b, cfg)
			}

			if err != nil {
				return nil, err
			}

			name = m.pod(b.Name)
		}

		metadata := map[string]string{"name": name, "namespace": m.set.Metadata.Namespace}
		secrets = append(secrets, map[string]any{
			"apiVersion": "v1",
			"kind":       "Secret",
			"metadata":   metadata,
			"data":       b.Files,
		})
	}

	return json.MarshalIndent(map[string]any{"apiVersion": "v1", "kind": "List", "items": secrets}, "", " ")
}

func (m *Deployment) check(b *Bundle, cfg *config.Config) error {
	pod := m.pod(b.Name)
	protector := cmp.Or(cfg.Keys.PassphraseFile, config.PassphraseFile)
	if keyfile.ProtectionOf(b.Files[config.PeerKeyFile]) == keyfile.ByKeyServer {
		protector = cmp.Or(cfg.Keys.Server, config.KeyServerSocket)
	}

	if !slices.ContainsFunc(m.set.Spec.Template.Spec.Volumes, func(v podVolume) bool { return v.Secret.Name == pod }) {
		return trust.Refuse(trust.Malformed, "the StatefulSet has no volume for the Secret %s", pod)
	}

	for _, file := range []string{protector, cfg.Keys.PassphraseFile} {
		if file != "" &&
			!slices.ContainsFunc(m.set.Spec.Template.Spec.Containers, func(c container) bool {
				return c.mounts(file)
			}) {
			return trust.Refuse(
				trust.Malformed,
				"the pods mount no volume for %s, which the nodes need to open their keys",
				file,
			)
		}
	}

	port, _ := strconv.Atoi(portOf(cfg.Federation.Listen))
	for _, s := range m.services {
		if s.Spec.Selector[podLabel] == pod && slices.Contains(s.Spec.Ports, servicePort{port}) {
			return nil
		}
	}

	return trust.Refuse(trust.Malformed, "no Service exposes port %d of the pod %s, which other provinces dial",
		port, pod)
}
