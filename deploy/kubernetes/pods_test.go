//go:build release

package kubernetes

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A workload is a StatefulSet or a Deployment.
type workload struct {
	Spec struct {
		ServiceName string
		Template    struct{ Spec podSpec }
	}
}

type podSpec struct {
	SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup int }
	Containers      []struct {
		Args                                        []string
		StartupProbe, LivenessProbe, ReadinessProbe probe
		VolumeMounts                                []struct{ Name, MountPath string }
	}
	Volumes []struct {
		Name   string
		Secret struct {
			SecretName  string
			DefaultMode fs.FileMode
		}
	}
}

type probe struct{ Exec struct{ Command []string } }

// assertPodsAreReadyAndSurviveReplacement imitates a kubelet with Docker. It takes the user, mounts,
// arguments, probes and DNS names from the manifest. It then replaces two pods, which swap their IP
// addresses.
func assertPodsAreReadyAndSurviveReplacement(t *testing.T, set workload, secrets []secret, dockerfile string) {
	if os.Geteuid() != 0 || exec.Command("docker", "version").Run() != nil {
		tier.SkipOrFail(t, "root and a Docker engine")
	}

	spec := set.Spec.Template.Spec
	id := "hutong-pods-" + strings.ToLower(rand.Text()[:8])
	container := spec.Containers[0]
	pods := []string{"hutong-0", "hutong-1", "hutong-2"}
	must(t, os.MkdirAll("image/data", 0o755))
	runCommand(t, "install", hutongBinary, "image/hutong")
	runCommand(t, "docker", "build", "-q", "-t", id, "-f", dockerfile, "image")
	t.Cleanup(func() { runCommand(t, "docker", "image", "rm", id) })
	runCommand(t, "docker", "network", "create", id)
	t.Cleanup(func() { runCommand(t, "docker", "network", "rm", id) })

	startPod := func(pod string) (ip string) {
		args := []string{
			"run", "-d", "--name", id + pod, "--network", id,
			"--network-alias", pod + "." + set.Spec.ServiceName,
			"--network-alias", serviceHosts[slices.Index(pods, pod)],
		}
		args = append(append(args, spec.dockerFlags(t, pod, secrets)...), id)
		for _, arg := range container.Args {
			args = append(args, strings.ReplaceAll(arg, "$(POD)", pod))
		}

		runCommand(t, "docker", args...)
		return runCommand(t, "docker", "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", id+pod)
	}

	waitForProbe := func(p probe, pods ...string) {
		for _, pod := range pods {
			waitForCommandSuccess(t, "docker", append([]string{"exec", id + pod}, p.Exec.Command...)...)
		}
	}

	var oldIPs []string
	for _, pod := range pods {
		t.Cleanup(func() { removeContainer(t, id+pod) })
		oldIPs = append(oldIPs, startPod(pod))
		// The first pod is alone and not ready, and must not be killed for that.
		waitForProbe(container.StartupProbe, pod)
		waitForProbe(container.LivenessProbe, pod)
	}

	out := runCommand(
		t, "docker", "exec", id+pods[0], "/hutong", "node", "run", "--config", "/etc/hutong/hutong-0/node.yaml",
		"--check", "-o", "json",
	)
	if strings.Contains(out, "warnings") {
		t.Errorf("the check of a pod's files = %s, want no passphrase beside the keys", out)
	}

	waitForProbe(container.ReadinessProbe, pods...)

	runCommand(t, "docker", "rm", "-f", id+pods[0], id+pods[1])
	if startPod(pods[1]) == oldIPs[1] || startPod(pods[0]) == oldIPs[0] {
		t.Fatal("a new pod has the address of its predecessor, so the test shows nothing")
	}

	waitForProbe(container.ReadinessProbe, pods...)

	// The operator's machine knows only the addresses of the Services.
	waitForCommandSuccess(
		t, "docker", "run", "--rm", "--network", id, "--user", "0", "-e", "HUTONG_PASSPHRASE",
		"-v", trusttest.Must(filepath.Abs("shanghai"))+":/keys", "-w", "/keys", id, "province", "publish",
		"--yes",
	)
	testMirror(t, id, secrets)
}

// testMirror runs the pod of the mirror's Deployment. id names the image and the network.
func testMirror(t *testing.T, id string, secrets []secret) {
	var deployment workload
	decodeYAML(t, mirrorDocuments[0], &deployment)
	spec := deployment.Spec.Template.Spec
	name := id + "mirror"
	container := spec.Containers[0]
	t.Cleanup(func() { removeContainer(t, name) })
	runArgs := []string{"run", "-d", "--name", name, "--network", id}
	runArgs = slices.Concat(runArgs, spec.dockerFlags(t, "mirror", secrets), []string{id}, container.Args)
	runCommand(t, "docker", runArgs...)
	for _, p := range []probe{container.LivenessProbe, container.ReadinessProbe} {
		waitForCommandSuccess(t, "docker", append([]string{"exec", name}, p.Exec.Command...)...)
	}
}

// dockerFlags returns the flags of `docker run` that give a container the pod's user and volumes, and no
// privilege.
func (s podSpec) dockerFlags(t *testing.T, pod string, secrets []secret) []string {
	all := []string{
		"--read-only", "--cap-drop", "ALL",
		"--user", fmt.Sprint(s.SecurityContext.RunAsUser, ":", s.SecurityContext.RunAsGroup),
	}
	for _, m := range s.Containers[0].VolumeMounts {
		all = append(all, "-v", s.createVolume(t, pod, m.Name, secrets)+":"+m.MountPath)
	}

	return all
}

// removeContainer removes a container. After a failure it shows the end of its log.
func removeContainer(t *testing.T, name string) {
	log, _ := exec.Command("docker", "logs", "--tail", "10", name).CombinedOutput()
	if t.Failed() {
		t.Logf("%s:\n%s", name, log)
	}

	runCommand(t, "docker", "rm", "-f", name)
}

// createVolume returns a pod's directory for a Secret or a claim, with the owners, modes and links that a
// kubelet sets.
func (s podSpec) createVolume(t *testing.T, pod, name string, secrets []secret) string {
	dir := trusttest.Must(filepath.Abs(filepath.Join(pod, name)))
	group := s.SecurityContext.FSGroup
	must(t, errors.Join(os.MkdirAll(dir, 0o700), os.Chown(dir, 0, group), os.Chmod(dir, 0o775|fs.ModeSetgid)))
	for _, v := range s.Volumes {
		if v.Name != name || v.Secret.SecretName == "" {
			continue
		}

		must(t, errors.Join(os.RemoveAll(dir), os.MkdirAll(filepath.Join(dir, "..data"), 0o755)))
		i := slices.IndexFunc(secrets, func(s secret) bool { return s.Metadata.Name == v.Secret.SecretName })
		for file, content := range secrets[i].Data {
			path := filepath.Join(dir, "..data", file)
			must(t, os.Symlink("..data/"+file, filepath.Join(dir, file)))
			must(t, errors.Join(
				os.WriteFile(path, content, 0o600),
				os.Chown(path, 0, group),
				os.Chmod(path, v.Secret.DefaultMode|0o440),
			))
		}
	}

	return dir
}

func waitForCommandSuccess(t *testing.T, program string, args ...string) {
	t.Helper()
	must(t, localnet.Retry(t.Context(), strings.Join(args, " "), 90*time.Second, func(context.Context) error {
		if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}

		return nil
	}))
}
