//go:build linux

package e2e

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/internal/testcert"
	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/selftest"
)

// pods runs the pods of a StatefulSet as processes, in place of a kubelet. Each has the image's user, a read-only
// root with the volumes of the manifest, and its environment. The differences from a container: a pod listens on a
// loopback address of its own, names come from /etc/hosts, and memory.budget stands for the cgroup.
type pods struct {
	t        *testing.T
	dir      string
	name     string // of the StatefulSet
	objects  manifest
	addrs    []string
	running  map[int]*exec.Cmd
	sentinel bool
}

const podUser = 65532

func newPods(t *testing.T, name string, m manifest) *pods {
	testenv.FullOnly(t)
	testenv.NeedRoot(t)
	testenv.Need(t, "unshare", "mount", "chroot")
	p := &pods{t: t, dir: t.TempDir(), name: name, running: map[int]*exec.Cmd{}}
	for range 5 {
		p.addrs = append(p.addrs, host())
	}
	p.apply(m)
	t.Cleanup(func() {
		for i := range p.running {
			p.kill(i)
		}
		logs, _ := filepath.Glob(filepath.Join(p.dir, "*.log"))
		for _, name := range logs {
			if b, _ := os.ReadFile(name); t.Failed() {
				t.Logf("end of %s:\n%s", filepath.Base(name), b[max(0, len(b)-4000):])
			}
		}
	})
	return p
}

func (p *pods) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *pods) set() object      { return p.objects["StatefulSet/"+p.name] }
func (p *pods) pod(i int) string { return p.name + "-" + strconv.Itoa(i) }

// volume returns a directory as Kubernetes prepares it for fsGroup.
func (p *pods) volume(name string) string {
	dir := filepath.Join(p.dir, "volumes", name)
	p.must(os.MkdirAll(dir, 0o755))
	p.must(os.Chown(dir, 0, podUser))
	p.must(os.Chmod(dir, 0o775|os.ModeSetgid))
	return dir
}

func (p *pods) write(name, content string, mode os.FileMode) {
	p.must(os.MkdirAll(filepath.Dir(name), 0o755))
	p.must(os.WriteFile(name+".new", []byte(content), mode))
	p.must(os.Rename(name+".new", name))
}

func (p *pods) secret(name, key string) string {
	b, err := base64.StdEncoding.DecodeString(p.objects["Secret/"+name].Data[key])
	if err != nil || len(b) == 0 {
		p.t.Fatalf("Secret %s has no key %s: %v", name, key, err)
	}
	return string(b)
}

// apply takes a manifest, and updates the volumes that come from ConfigMaps and Secrets.
func (p *pods) apply(m manifest) {
	p.objects = m
	for _, v := range p.set().Spec.Template.Spec.Volumes {
		for key, text := range m["ConfigMap/"+v.ConfigMap.Name].Data {
			p.write(filepath.Join(p.volume(v.Name), key), text, 0o644)
			p.sentinel = strings.Contains(text, ":26379")
		}
		items := v.Secret.Items
		if len(items) == 0 {
			for key := range m["Secret/"+v.Secret.Name].Data {
				items = append(items, struct{ Key, Path string }{key, key})
			}
		}
		for _, item := range items {
			p.write(filepath.Join(p.volume(v.Name), item.Path), p.secret(v.Secret.Name, item.Key), v.Secret.Mode)
		}
	}
}

// command returns raftkv with these arguments inside pod i.
func (p *pods) command(i int, args ...string) *exec.Cmd {
	return p.commandIn(i, p.set().Spec.Template.Spec.Containers[0], args...)
}

// helmTest runs the containers of helm test, in the place of pod 0, and returns the output of the last.
func (p *pods) helmTest() string {
	p.t.Helper()
	var out []byte
	spec := p.objects["Pod/"+p.name+"-test"].Spec
	for _, c := range append(spec.Init, spec.Containers...) {
		var err error
		if out, err = p.commandIn(0, c, c.Args...).CombinedOutput(); err != nil {
			p.t.Fatalf("helm test: %v: %v\n%s", c.Args, err, out)
		}
	}
	return string(out)
}

// commandIn is command with the environment and the mounts of another container.
func (p *pods) commandIn(i int, container container, args ...string) *exec.Cmd {
	spec, root := p.set().Spec.Template.Spec, filepath.Join(p.dir, p.pod(i))
	if _, err := os.Stat(root); err != nil {
		hosts := p.addrs[0] + " " + p.name + ".shop.svc\n"
		for k, addr := range p.addrs {
			hosts += fmt.Sprintf("%s %[2]s %[2]s.shop.svc %[2]s.shop.svc.cluster.local\n", addr, p.pod(k)+"."+p.set().Spec.ServiceName)
		}
		p.write(root+"/etc/hosts", hosts, 0o644)
		p.write(root+"/etc/nsswitch.conf", "hosts: files\n", 0o644)
		p.write(root+"/raftkv", "", 0o755)
	}
	script := []string{"set -e", fmt.Sprintf("mount --bind %q %[1]q", root), fmt.Sprintf("mount --bind %q %q", binary, root+"/raftkv")}
	bind := func(from, to, options string) {
		p.must(os.MkdirAll(root+to, 0o755))
		script = append(script, fmt.Sprintf("mount --bind -o %s %q %q", options, from, root+to))
	}
	for _, dir := range []string{"/lib", "/lib64"} { // unlike the image's binary, that of the tests may use libc
		if _, err := os.Stat(dir); err == nil {
			bind(dir, dir, "ro")
		}
	}
	for _, mount := range container.VolumeMounts {
		volume, options := mount.Name+"-"+p.pod(i), "rw" // a claim of the template, or an emptyDir
		for _, v := range spec.Volumes {
			if v.Name == mount.Name && v.Claim.Name != "" {
				volume = v.Claim.Name
			} else if v.Name == mount.Name && v.ConfigMap.Name+v.Secret.Name != "" {
				volume, options = v.Name, "ro"
			}
		}
		bind(p.volume(volume), mount.Path, options)
	}
	script = append(script, fmt.Sprintf("mount -o remount,bind,ro %q", root),
		fmt.Sprintf(`exec chroot --userspec=%d:%[1]d %q /raftkv "$@"`, podUser, root))
	cmd := exec.CommandContext(p.t.Context(), "unshare", append([]string{"-m", "sh", "-c", strings.Join(script, "\n"), "sh"}, args...)...)

	addr := p.addrs[i]
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "GODEBUG=netdns=go", "RAFTKV_MEMORY_BUDGET=" + container.Resources.Limits["memory"] + "B",
		"RAFTKV_REDIS_LISTEN=" + addr + ":6479", "RAFTKV_PEER_LISTEN=" + addr + ":6480", "RAFTKV_HTTP_LISTEN=" + addr + ":6481",
		"RAFTKV_ENDPOINTS=" + addr + ":6479", // stands for the pod's localhost, unless the manifest sets it
		"RAFTKV_LIMITS_REQUEST_TIMEOUT=25s",  // as patient
	}
	if p.sentinel {
		cmd.Env = append(cmd.Env, "RAFTKV_SENTINEL_LISTEN="+addr+":26379")
	}
	var references []string
	for _, e := range container.Env {
		value := strings.NewReplacer(references...).Replace(e.Value)
		if from := e.ValueFrom; from.SecretKeyRef.Name != "" {
			value = p.secret(from.SecretKeyRef.Name, from.SecretKeyRef.Key)
		} else if from.FieldRef.FieldPath != "" {
			value = map[string]string{"metadata.name": p.pod(i), "metadata.namespace": "shop"}[from.FieldRef.FieldPath]
		}
		cmd.Env, references = append(cmd.Env, e.Name+"="+value), append(references, "$("+e.Name+")", value)
	}
	cmd.Env = append(cmd.Env, "RAFTKV_HTTP_PROBE_LISTEN="+addr+":6482")
	return cmd
}

// reconcile starts the missing pods, and waits until all pass their probes.
func (p *pods) reconcile() {
	p.t.Helper()
	container := p.set().Spec.Template.Spec.Containers[0]
	for i := range p.set().Spec.Replicas {
		if p.running[i] != nil {
			continue
		}
		log, err := os.OpenFile(filepath.Join(p.dir, p.pod(i)+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		p.must(err)
		cmd := p.command(i, container.Args...)
		cmd.Stdout, cmd.Stderr = log, log
		p.must(sys.Start(cmd))
		p.running[i] = cmd
		log.Close()
	}
	for i := range p.set().Spec.Replicas {
		for _, probe := range []probe{container.Liveness, container.Readiness} {
			until(p.t, p.pod(i)+" to pass "+probe.Get.Path, func() (bool, error) {
				r, err := http.Get("http://" + net.JoinHostPort(p.addrs[i], probe.Get.Port) + probe.Get.Path)
				if err != nil {
					return false, err
				}
				return r.StatusCode == http.StatusOK, r.Body.Close()
			})
		}
	}
}

func (p *pods) kill(i int) {
	_ = p.running[i].Process.Signal(syscall.SIGKILL) // it may have ended
	_ = p.running[i].Wait()
	delete(p.running, i)
}

// loseVolume deletes a pod together with its claim.
func (p *pods) loseVolume(i int) {
	until(p.t, "the new cluster to reach the version that can replace nodes", func() (bool, error) {
		r, err := http.Get("http://" + p.addrs[i] + ":6481/status")
		if err != nil {
			return false, err
		}
		defer r.Body.Close()
		var s node.Status
		err = json.NewDecoder(r.Body).Decode(&s)
		return err == nil && s.Level > 0 && s.Level == s.MaxLevel, err
	})
	p.kill(i)
	p.must(os.RemoveAll(p.volume("data-" + p.pod(i))))
}

// exec is kubectl exec. It repeats the command, which must be idempotent, until it succeeds and prints want.
func (p *pods) exec(i int, want string, args ...string) (out string) {
	p.t.Helper()
	until(p.t, fmt.Sprintf("raftkv %v in %s to print %q", args, p.pod(i), want), func() (bool, error) {
		b, err := p.command(i, args...).CombinedOutput()
		if out = string(b); err != nil || !strings.Contains(out, want) {
			return false, fmt.Errorf("%v: %s", err, out)
		}
		return true, nil
	})
	return out
}

// The chart's defaults, with backups: a pod that loses its volume heals, and more replicas join, without a command.
func TestChartPodsHealAndGrow(t *testing.T) {
	testenv.FullOnly(t)
	parallel(t)
	const backups = "--set=backup.every=1h,backup.existingClaim=shared"
	installed := renderChart(t, backups)
	p := newPods(t, "kv-raftkv", installed)
	p.reconcile()
	if out := p.helmTest(); strings.Count(out, "follower") != 2 {
		t.Errorf("helm test prints:\n%s", out)
	}
	p.exec(0, "", "put", "k", "survives")
	p.exec(0, "newest backup", "top", "-n", "1")
	p.exec(1, "", "load", "/backups", "--dry-run")

	ask := func(port string, commands ...string) (answer string, err error) {
		conn, err := selftest.Dial(t.Context(), p.addrs[2]+port)
		p.must(err)
		defer conn.Close()
		for _, command := range commands {
			v, _, err := conn.Do(attempt, strings.Fields(command)...)
			if err != nil {
				return "", err
			}
			answer = v.Text()
		}
		return answer, nil
	}
	auth := "AUTH " + p.secret("kv-raftkv-auth", "password")
	if _, err := ask(":6479", "GET k"); err == nil || !strings.Contains(err.Error(), "NOAUTH") {
		t.Errorf("without the password: %v", err)
	}
	for port, want := range map[string]string{":6479": "redis_mode:standalone", ":26379": "redis_mode:sentinel"} {
		if info, err := ask(port, auth, "INFO server"); !strings.Contains(info, want) {
			t.Errorf("port %s: no %s in %q, %v", port, want, info, err)
		}
	}

	p.loseVolume(0) // the pod that bootstrapped the cluster
	p.reconcile()
	p.exec(0, "survives", "get", "k")

	grown := renderChart(t, backups, "--set=replicas=5")
	for name, o := range installed {
		if o.Kind == "Secret" {
			grown[name] = o // TestChartOnAnAPIServer shows that helm upgrade keeps them
		}
	}
	p.apply(grown)
	p.reconcile()
	if members := p.exec(0, "kv-raftkv-4", "member", "list"); strings.Count(members, "voter") != 5 || strings.Contains(members, "learner") {
		t.Errorf("members:\n%s", members)
	}
	p.kill(0)
	p.kill(1)
	p.exec(4, "survives", "get", "k") // needs the votes of both new pods
}

// A password and certificates from the user's Secrets, with TLS for clients.
func TestChartPodsUseExistingSecrets(t *testing.T) {
	testenv.FullOnly(t)
	parallel(t)
	m := renderChart(t, "--set=replicas=1,auth.existingSecret=own,auth.key=word,peerTLS.existingSecret=own,clientTLS.existingSecret=own")
	ca := testcert.New(t, "ca")
	files := ca.Issue(t, t.TempDir(), "node", 1, "kv-raftkv.shop.svc", "*.kv-raftkv-nodes.shop.svc.cluster.local")
	data := map[string]string{"word": base64.StdEncoding.EncodeToString([]byte("open sesame"))}
	for key, name := range map[string]string{"tls.crt": files.Cert, "tls.key": files.Key, "ca.crt": ca.File} {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		data[key] = base64.StdEncoding.EncodeToString(b)
	}
	m["Secret/own"] = object{Data: data}
	p := newPods(t, "kv-raftkv", m)
	p.reconcile()
	p.exec(0, "", "put", "k", "v")
	if out := p.helmTest(); !strings.Contains(out, "leader") {
		t.Errorf("helm test prints:\n%s", out)
	}
	p.exec(0, "", "backup", "/tmp/copy") // over HTTPS, into the temporary directory
}

func TestPlainManifestHealsALostVolume(t *testing.T) {
	testenv.FullOnly(t)
	parallel(t)
	text, err := os.ReadFile("../deploy/kubernetes/raftkv.yaml")
	if err != nil {
		t.Fatal(err)
	}
	p := newPods(t, "raftkv", parseManifest(t, string(text)))
	if r := p.set().Spec.Template.Spec.Containers[0].Resources; r.Requests["memory"] != r.Limits["memory"] {
		t.Errorf("the node plans with its limit, and requests less: %v", r)
	}
	p.reconcile()
	p.exec(0, "", "put", "k", "survives")
	p.exec(0, "", "backup", "/tmp/copy")
	p.loseVolume(1)
	p.reconcile()
	p.exec(1, "survives", "get", "k")
}
