//go:build linux

package e2e

import (
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/internal/testcert"
)

var withKubernetes = flag.Bool("kubernetes", false, "run TestChartOnAnAPIServer; needs etcd, kube-apiserver, kube-controller-manager, kubectl and helm")

// controlPlane is Kubernetes without scheduler and kubelet, on a loopback address.
type controlPlane struct {
	t      *testing.T
	config string
}

func startControlPlane(t *testing.T) *controlPlane {
	dir, addr, token := t.TempDir(), host(), rand.Text()
	k := &controlPlane{t, filepath.Join(dir, "kubeconfig")}
	ca := testcert.New(t, "kubernetes")
	serving := ca.Issue(t, dir, "server", 1, addr)
	for name, text := range map[string]string{
		"tokens": token + ",admin,admin,system:masters\n",
		"kubeconfig": fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: test
users: [{name: admin, user: {token: %s}}]
clusters: [{name: test, cluster: {server: "https://%s:6443", certificate-authority: %q}}]
contexts: [{name: test, context: {cluster: test, user: admin, namespace: shop}}]
`, token, addr, ca.File),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(argv ...string) {
		log, err := os.Create(filepath.Join(dir, argv[0]+".log"))
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
		cmd.Env, cmd.Stdout, cmd.Stderr = []string{"HOME=" + dir}, log, log
		if err := sys.Start(cmd); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Wait() // killed with the test's context
			if b, _ := os.ReadFile(log.Name()); t.Failed() {
				t.Logf("end of the log of %s:\n%s", argv[0], b[max(0, len(b)-1500):])
			}
		})
	}
	etcd, peers := "http://"+addr+":2379", "http://"+addr+":2380"
	run("etcd", "--data-dir", dir+"/etcd", "--unsafe-no-fsync", "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers)
	run("kube-apiserver", "--etcd-servers", etcd, "--bind-address", addr, "--advertise-address", addr, "--endpoint-reconciler-type=none",
		"--tls-cert-file", serving.Cert, "--tls-private-key-file", serving.Key, "--token-auth-file", dir+"/tokens", "--authorization-mode=RBAC",
		"--service-account-issuer=test", "--service-account-key-file", serving.Cert, "--service-account-signing-key-file", serving.Key,
		"--service-cluster-ip-range=10.96.0.0/24")
	k.await("ok", "get", "--raw", "/readyz")
	run("kube-controller-manager", "--kubeconfig", k.config, "--secure-port=0", "--leader-elect=false",
		"--controllers=statefulset,disruption,serviceaccount,pvc-protection,garbagecollector")
	return k
}

func (k *controlPlane) run(argv ...string) string {
	k.t.Helper()
	out, err := kubeTool(k.t, k.config, argv...)
	if err != nil {
		k.t.Fatalf("%v: %v", argv, err)
	}
	return out
}

func (k *controlPlane) refuses(want string, argv ...string) {
	k.t.Helper()
	if _, err := kubeTool(k.t, k.config, argv...); err == nil || !strings.Contains(err.Error(), want) {
		k.t.Fatalf("%v: %v; want an error with %q", argv, err, want)
	}
}

// await repeats a kubectl command until it prints want.
func (k *controlPlane) await(want string, args ...string) {
	k.t.Helper()
	until(k.t, fmt.Sprintf("kubectl %v to print %q", args, want), func() (bool, error) {
		out, err := kubeTool(k.t, k.config, append([]string{"kubectl"}, args...)...)
		if err != nil || strings.TrimSpace(out) != want {
			return false, fmt.Errorf("it prints %q, %v", out, err)
		}
		return true, nil
	})
}

func (k *controlPlane) file(text string) string {
	name := filepath.Join(k.t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		k.t.Fatal(err)
	}
	return name
}

// setReady reports a pod's readiness, as a kubelet would.
func (k *controlPlane) setReady(i int, ready string) {
	k.t.Helper()
	pod := "kv-raftkv-" + strconv.Itoa(i)
	k.await("pod/"+pod, "get", "pod", pod, "-o", "name")
	k.run("kubectl", "patch", "pod", pod, "--subresource=status", "-p", `{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "`+ready+`"}]}}`)
}

// The chart and the plain manifest against Kubernetes' own validation, admission and controllers. No container runs.
func TestChartOnAnAPIServer(t *testing.T) {
	if !*withKubernetes {
		t.Skip("run by .ci/long kubernetes")
	}
	k := startControlPlane(t)
	k.run("kubectl", "create", "namespace", "shop")
	k.run("kubectl", "label", "namespace", "shop", "pod-security.kubernetes.io/enforce=restricted")
	k.await("serviceaccount/default", "get", "serviceaccount", "default", "-o", "name")
	for _, kind := range []string{"ServiceMonitor", "PrometheusRule"} { // without the operator's schemas
		name := strings.ToLower(kind) + "s"
		k.run("kubectl", "apply", "-f", k.file(fmt.Sprintf(`apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[1]s.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {plural: %[1]s, kind: %[2]s}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`, name, kind)))
		k.await("", "get", name, "-o", "name")
	}
	upgrade := func(args ...string) []string {
		return append([]string{"helm", "upgrade", "--install", "kv", chartDir}, args...)
	}
	secrets := func() string {
		return k.run("kubectl", "get", "secret", "kv-raftkv-auth", "kv-raftkv-peer-tls", "-o", "jsonpath={.items[*].data}")
	}
	uids := func() string {
		return k.run("kubectl", "get", "pod", "kv-raftkv-0", "kv-raftkv-1", "kv-raftkv-2", "-o", "jsonpath={.items[*].metadata.uid}")
	}
	step := func(name string) { t.Log("checked:", name) }

	k.run("kubectl", "apply", "--validate=strict", "-f", "../deploy/kubernetes/raftkv.yaml")
	k.await("pod/raftkv-2", "get", "pod", "raftkv-2", "-o", "name")
	step("the plain manifest is valid, and its pods are admitted as restricted")
	for release, args := range map[string][]string{"all": everyOption, "default": {"--set=backup.every=1h,backup.existingClaim=shared"}} {
		rendered := k.run(append([]string{"helm", "template", release, chartDir}, args...)...)
		k.run("kubectl", "apply", "--validate=strict", "-f", k.file(rendered))
		k.await("pod/"+release+"-raftkv-2", "get", "pod", release+"-raftkv-2", "-o", "name")
		k.await("pod/"+release+"-raftkv-test", "get", "pod", release+"-raftkv-test", "-o", "name")
		step("the chart with " + release + " options is valid, and its pods are admitted as restricted")
	}

	_, command, _ := strings.Cut(k.run(upgrade()...), "Password:")
	command, _, _ = strings.Cut(command, "\n")
	if password := k.run("sh", "-c", command); len(password) != 32 {
		t.Errorf("%s prints %q", command, password)
	}
	for i := range 3 {
		k.setReady(i, "True")
	}
	generated, before := secrets(), uids()
	notes := k.run(upgrade("--set=image.tag=next,replicas=5")...)
	k.setReady(3, "True")
	k.setReady(4, "True")
	k.await("5 2", "get", "statefulset", "kv-raftkv", "-o", "jsonpath={.status.readyReplicas} {.status.updatedReplicas}")
	if secrets() != generated || uids() != before || !strings.Contains(notes, "deploy/kubernetes/rollout shop 600 kv-raftkv") {
		t.Fatalf("the upgrade changed Secrets or pods, or does not name the rollout:\n%s", notes)
	}
	step("an upgrade keeps Secrets and pods, and prints the rollout command")

	evict := func(pod string) []string {
		body := k.file(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "` + pod + `"}}`)
		return []string{"kubectl", "create", "--raw", "/api/v1/namespaces/shop/pods/" + pod + "/eviction", "-f", body}
	}
	k.setReady(2, "False")
	k.await("4 0", "get", "pdb", "kv-raftkv", "-o", "jsonpath={.status.currentHealthy} {.status.disruptionsAllowed}")
	k.refuses("disruption budget", evict("kv-raftkv-0")...)
	k.refuses("no further pod is restarted", "sh", "../deploy/kubernetes/rollout", "shop", "0", "kv-raftkv")
	k.setReady(2, "True")
	step("with one voter down, neither an eviction nor the rollout stops another")

	rollout := exec.CommandContext(t.Context(), "sh", "../deploy/kubernetes/rollout", "shop", "600", "kv-raftkv")
	rollout.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "KUBECONFIG=" + k.config}
	if err := sys.Start(rollout); err != nil {
		t.Fatal(err)
	}
	for i := range 5 {
		phases := strings.Fields(strings.Repeat("Running ", 5))
		phases[i] = "Pending"
		k.await(strings.Join(phases, " "), "get", "pods", "-l", "app.kubernetes.io/instance=kv", "-o", "jsonpath={.items[*].status.phase}")
		k.setReady(i, "True")
	}
	if err := rollout.Wait(); err != nil {
		t.Fatal("rollout: ", err)
	}
	k.await("5", "get", "statefulset", "kv-raftkv", "-o", "jsonpath={.status.updatedReplicas}")
	step("the rollout replaces one pod at a time")

	const removed = "--set=replicas=3,removedMembers={kv-raftkv-3,kv-raftkv-4}"
	k.refuses("would stop the voters kv-raftkv-3, kv-raftkv-4", upgrade("--set=replicas=3")...)
	k.refuses("still a voter", upgrade(removed)...)
	k.setReady(3, "False")
	k.setReady(4, "False")
	k.run(upgrade(removed)...)
	k.await("3", "get", "statefulset", "kv-raftkv", "-o", "jsonpath={.status.replicas}")
	step("fewer replicas are refused until the members are removed")

	k.run("kubectl", "delete", "pvc", "data-kv-raftkv-3", "data-kv-raftkv-4")
	if notes := k.run(upgrade("--reuse-values", "--set-json=removedMembers=[]")...); strings.Contains(notes, "removedMembers") {
		t.Errorf("removedMembers was not cleared:\n%s", notes)
	}
	k.run("helm", "uninstall", "kv")
	k.refuses("would stop the voters kv-raftkv-1, kv-raftkv-2", upgrade("--set=replicas=1")...)
	if k.run(upgrade()...); secrets() != generated {
		t.Error("a reinstall over the old volumes changed the Secrets")
	}
	step("a reinstall keeps the Secrets, and the size of the cluster")

	// Earlier versions of the chart ignored the alias.
	const cache = `{name: raftkv, version: "*", alias: cache}`
	earlier := parentChart(t, t.TempDir()+"/app", cache)
	if err := os.CopyFS(earlier+"/templates", fstest.MapFS{"_earlier.tpl": {Data: []byte(`{{define "raftkv.findApp"}}raftkv{{end}}`)}}); err != nil {
		t.Fatal(err)
	}
	k.run("helm", "install", "app", earlier)
	for range 2 {
		k.run("helm", "upgrade", "app", parentChart(t, t.TempDir()+"/app", cache+`, {name: raftkv, version: "*", alias: queue}`))
		k.await("app-queue app-raftkv", "get", "statefulset", "-l", "app.kubernetes.io/instance=app", "-o", "jsonpath={.items[*].metadata.name}")
	}
	step("an installed alias keeps its names and volumes, and a new one gets its own")
}
