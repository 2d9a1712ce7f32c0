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
	nodesAnnotation = "hutong/nodes" // a StatefulSet annotation that names the node of each pod, by ordinal
	podNameLabel    = "statefulset.kubernetes.io/pod-name"
)

// kubeObject has the fields of Kubernetes objects that must agree with the nodes' configurations.
type kubeObject struct {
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

// hasMountFor reports whether one of the container's volumes contains the file.
func (c container) hasMountFor(file string) bool {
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

// A KubernetesManifest is a province's copy of deploy/kubernetes/hutong.yaml.
type KubernetesManifest struct {
	statefulSet    kubeObject
	services       []kubeObject
	nodesByOrdinal []string
}

// ReadKubernetesManifest parses a manifest with one StatefulSet. It returns a refusal unless the
// StatefulSet has three or five replicas.
func ReadKubernetesManifest(text []byte) (*KubernetesManifest, error) {
	if len(text) > config.MaxFileBytes {
		return nil, fmt.Errorf("the Kubernetes manifest exceeds %d bytes", config.MaxFileBytes)
	}

	objectsByKind := map[string][]kubeObject{}
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var o kubeObject
		if err := decoder.Decode(&o); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}

		objectsByKind[o.Kind] = append(objectsByKind[o.Kind], o)
	}

	if n := len(objectsByKind["StatefulSet"]); n != 1 {
		return nil, trust.Refuse(trust.Malformed, "found %d StatefulSets, expected exactly one", n)
	}

	manifest := &KubernetesManifest{statefulSet: objectsByKind["StatefulSet"][0], services: objectsByKind["Service"]}
	manifest.nodesByOrdinal = strings.Fields(manifest.statefulSet.Metadata.Annotations[nodesAnnotation])
	if n := manifest.statefulSet.Spec.Replicas; n != 3 && n != 5 {
		return nil, trust.Refuse(trust.NoQuorum,
			"the StatefulSet has %d replicas, must have 3 or 5: two nodes tolerate no failures, and four tolerate no more than three nodes do",
			n)
	}

	return manifest, nil
}

func (m *KubernetesManifest) podName(node string) string {
	return fmt.Sprint(m.statefulSet.Metadata.Name, "-", slices.Index(m.nodesByOrdinal, node))
}

// PodHosts returns the name of each node's pod in the cluster's network. It returns a refusal
// unless the pods correspond exactly to these nodes.
func (m *KubernetesManifest) PodHosts(nodes []string) (hosts []string, err error) {
	if len(nodes) != m.statefulSet.Spec.Replicas ||
		!slices.Equal(slices.Sorted(slices.Values(nodes)), slices.Sorted(slices.Values(m.nodesByOrdinal))) {
		return nil, trust.Refuse(trust.Malformed,
			"the StatefulSet has %d replicas and its annotation %s names %v, but the province has the nodes %v",
			m.statefulSet.Spec.Replicas, nodesAnnotation, m.nodesByOrdinal, nodes)
	}

	for _, node := range nodes {
		hosts = append(hosts, m.podName(node)+"."+m.statefulSet.Spec.ServiceName)
	}

	return hosts, nil
}

// ServiceHosts returns the DNS names of the Services through which clients reach any of the nodes.
// It includes the qualified names only if the manifest specifies the Service's namespace.
func (m *KubernetesManifest) ServiceHosts() (hosts []string) {
	for _, service := range m.services {
		name := service.Metadata.Name
		if name == m.statefulSet.Spec.ServiceName || !m.selectsAllPods(service) {
			continue
		}

		hosts = append(hosts, name)
		if namespace := service.Metadata.Namespace; namespace != "" {
			qualifiedName := name + "." + namespace
			hosts = append(hosts, qualifiedName, qualifiedName+".svc", qualifiedName+".svc.cluster.local")
		}
	}

	return hosts
}

func (m *KubernetesManifest) selectsAllPods(service kubeObject) bool {
	for label, value := range service.Spec.Selector {
		if value != m.statefulSet.Spec.Template.Metadata.Labels[label] {
			return false
		}
	}

	return len(service.Spec.Selector) > 0
}

// MarshalSecrets returns a JSON list with a Secret for each bundle. A node's Secret has the name of
// its pod, and a mirror's Secret has the name of the StatefulSet followed by -mirror-NAME.
// MarshalSecrets returns a refusal unless the manifest has a volume and a Service for each node,
// and a volume for the passphrase or the key server's socket.
func (m *KubernetesManifest) MarshalSecrets(bundles []*Bundle) ([]byte, error) {
	var secrets []any
	for _, b := range bundles {
		name := m.statefulSet.Metadata.Name + "-mirror-" + b.Name
		if !b.Mirror {
			cfg, err := config.Parse(b.Files[config.NodeFile])
			if err != nil {
				return nil, err
			}

			if err := m.checkNodeResources(b, cfg); err != nil {
				return nil, err
			}

			name = m.podName(b.Name)
		}

		metadata := map[string]string{"name": name, "namespace": m.statefulSet.Metadata.Namespace}
		secrets = append(secrets, map[string]any{
			"apiVersion": "v1",
			"kind":       "Secret",
			"metadata":   metadata,
			"data":       b.Files,
		})
	}

	return json.MarshalIndent(map[string]any{"apiVersion": "v1", "kind": "List", "items": secrets}, "", " ")
}

func (m *KubernetesManifest) checkNodeResources(b *Bundle, cfg *config.Config) error {
	pod := m.podName(b.Name)
	protectorPath := cmp.Or(cfg.Keys.PassphraseFile, config.PassphraseFile)
	if keyfile.ProtectionOf(b.Files[config.PeerKeyFile]) == keyfile.ByKeyServer {
		protectorPath = cmp.Or(cfg.Keys.Server, config.KeyServerSocket)
	}

	if !slices.ContainsFunc(
		m.statefulSet.Spec.Template.Spec.Volumes,
		func(v podVolume) bool { return v.Secret.Name == pod },
	) {
		return trust.Refuse(trust.Malformed, "the StatefulSet has no volume for the Secret %s", pod)
	}

	for _, file := range []string{protectorPath, cfg.Keys.PassphraseFile} {
		if file != "" &&
			!slices.ContainsFunc(m.statefulSet.Spec.Template.Spec.Containers, func(c container) bool {
				return c.hasMountFor(file)
			}) {
			return trust.Refuse(trust.Malformed,
				"the pods mount no volume for %s, which the nodes need to open their keys", file)
		}
	}

	port, _ := strconv.Atoi(portOf(cfg.Federation.Listen))
	for _, s := range m.services {
		if s.Spec.Selector[podNameLabel] == pod && slices.Contains(s.Spec.Ports, servicePort{port}) {
			return nil
		}
	}

	return trust.Refuse(trust.Malformed, "no Service exposes port %d of the pod %s, which other provinces dial",
		port, pod)
}
