//go:build linux

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/raftkv/raftkv/internal/testenv"
)

const chartDir = "../deploy/helm"

// everyOption turns on what is off by default. The Secrets that it names are the user's.
var everyOption = []string{
	"--set=replicas=5,memory=512Mi,cpu=1,storage.className=fast,spread.zones=required,spread.hosts=required,priorityClassName=system-cluster-critical",
	"--set=auth.existingSecret=own-auth,auth.key=redis-password,peerTLS.existingSecret=own-peer,clientTLS.existingSecret=own-client,image.pullSecrets={registry}",
	"--set=metrics.serviceMonitor.enabled=true,metrics.rules.enabled=true,metrics.rules.labels.release=prometheus",
	"--set=backup.every=1h,backup.archiveLog=true,backup.s3.url=s3://backups/kv,backup.s3.region=eu-west-1,backup.s3.existingSecret=own-s3",
	"--set=podLabels.team=a,podAnnotations.note=b,nodeSelector.disk=ssd,tolerations[0].operator=Exists,service.annotations.note=c",
	"--set=config.memory.maxmemory_policy=allkeys-lru,config.redis.standalone=false,config.snapshot.log_entries=2000000",
}

// object has the fields of Kubernetes objects that these tests read.
type object struct {
	Kind     string
	Metadata struct {
		Name   string
		Labels map[string]string
	}
	Data map[string]string
	Spec struct {
		ServiceName string `yaml:"serviceName"`
		Replicas    int
		Selector    map[string]any
		Template    struct {
			Metadata struct{ Labels map[string]string }
			Spec     podSpec
		}
		Groups     []any
		Containers []container
		Init       []container `yaml:"initContainers"`
	}
}

type container struct {
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef struct {
				FieldPath string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
			SecretKeyRef struct{ Name, Key string } `yaml:"secretKeyRef"`
		} `yaml:"valueFrom"`
	}
	Resources    struct{ Requests, Limits map[string]string }
	Readiness    probe `yaml:"readinessProbe"`
	Liveness     probe `yaml:"livenessProbe"`
	VolumeMounts []struct {
		Name string
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
}

type podSpec struct {
	Containers []container
	Volumes    []struct {
		Name      string
		ConfigMap struct{ Name string } `yaml:"configMap"`
		Secret    struct {
			Name  string      `yaml:"secretName"`
			Mode  os.FileMode `yaml:"defaultMode"`
			Items []struct{ Key, Path string }
		}
		Claim struct {
			Name string `yaml:"claimName"`
		} `yaml:"persistentVolumeClaim"`
	}
}

type probe struct {
	Get struct{ Path, Port string } `yaml:"httpGet"`
}

// manifest holds objects by KIND/NAME.
type manifest map[string]object

func parseManifest(t *testing.T, text string) manifest {
	t.Helper()
	m := manifest{}
	for d := yaml.NewDecoder(strings.NewReader(text)); ; {
		var o object
		if err := d.Decode(&o); errors.Is(err, io.EOF) {
			return m
		} else if err != nil {
			t.Fatal(err)
		}
		key := o.Kind + "/" + o.Metadata.Name
		if _, ok := m[key]; ok {
			t.Errorf("%s is rendered twice", key)
		}
		m[key] = o
	}
}

// kubeTool runs helm or kubectl with nothing of the user's configuration. The error includes standard error.
func kubeTool(t *testing.T, kubeconfig string, argv ...string) (string, error) {
	t.Helper()
	if _, err := exec.LookPath(argv[0]); err != nil {
		testenv.Unavailable(t, argv[0]+" is missing: .ci/run and .ci/long install it from conda-forge")
	}
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "KUBECONFIG=" + kubeconfig}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = errors.Join(err, errors.New(stderr.String()))
	}
	return string(out), err
}

// renderChart renders the release kv in the namespace shop.
func renderChart(t *testing.T, args ...string) manifest {
	t.Helper()
	out, err := kubeTool(t, os.DevNull, append([]string{"helm", "template", "kv", chartDir, "-n", "shop"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return parseManifest(t, out)
}

func TestChartRenders(t *testing.T) {
	parallel(t)
	for _, tc := range []struct {
		args    []string
		objects string // besides ConfigMap, test Pod, Services and StatefulSet
		config  []string
	}{
		{nil, "PodDisruptionBudget Secret Secret", []string{"auto_join: true", "standalone: true", "on_client_port: false", "password_file:"}},
		{everyOption, "PodDisruptionBudget PrometheusRule ServiceMonitor", []string{"kv-raftkv-4", "standalone: false", "log_entries: 2000000", "to: s3://backups/kv"}},
		{[]string{"--set=replicas=1,auth.enabled=false,peerTLS.enabled=false,sentinel.enabled=false,podDisruptionBudget.enabled=false,spread.zones=none,spread.hosts=none"}, "", nil},
	} {
		if out, err := kubeTool(t, os.DevNull, append([]string{"helm", "lint", "--strict", chartDir}, tc.args...)...); err != nil {
			t.Errorf("lint %v: %v\n%s", tc.args, err, out)
		}
		m := renderChart(t, tc.args...)
		var kinds []string
		for _, o := range m {
			kinds = append(kinds, o.Kind)
		}
		want := strings.Fields("ConfigMap Pod Service Service StatefulSet " + tc.objects)
		if slices.Sort(kinds); !slices.Equal(kinds, slices.Sorted(slices.Values(want))) {
			t.Errorf("%v: objects %v, want %v", tc.args, kinds, want)
		}
		if r := m["StatefulSet/kv-raftkv"].Spec.Template.Spec.Containers[0].Resources; r.Limits["memory"] == "" || r.Requests["memory"] != r.Limits["memory"] {
			t.Errorf("%v: resources %v", tc.args, r)
		}
		config, file := m["ConfigMap/kv-raftkv"].Data["raftkv.yaml"], filepath.Join(t.TempDir(), "raftkv.yaml")
		for _, line := range tc.config {
			if !strings.Contains(config, line) {
				t.Errorf("%v: no %q in\n%s", tc.args, line, config)
			}
		}
		if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
			t.Fatal(err)
		}
		succeed(t, "config", "print", "--config", file, "--name", "kv-raftkv-0") // validates, and resolves no names
	}
}

func TestChartRefusesBadValues(t *testing.T) {
	parallel(t)
	for set, want := range map[string]string{
		"replica=3":                                  "replica",
		"replicas=0":                                 "replicas",
		"memory=2G":                                  "memory",
		"memory=64Mi":                                "at least 128Mi",
		"spread.zones=yes":                           "zones",
		"peerTLS.enabled=false":                      "auth.enabled needs peerTLS.enabled",
		"backup.every=1h":                            "exactly one of",
		"backup.existingClaim=c":                     "set backup.every",
		"backup.every=1h,backup.s3.url=s3://b":       "needs backup.s3.existingSecret",
		"metrics.rules.enabled=true":                 "needs metrics.serviceMonitor.enabled",
		"config.cluster.join=true":                   "config.cluster is set by the chart",
		"config.memory.maxmemory-policy=allkeys-lru": "maxmemory-policy",
		"config.memory.maxmemory_policy=lru":         "maxmemory_policy",
		"config.memory.maxmemory=1GB":                "maxmemory",
		"config.limits.request_timeout=5":            "request_timeout",
		"config.tls.client.certificate=x":            "certificate",
		"config.memroy.budget=1GiB":                  "memroy",
		"removedMembers={kv-raftkv-2}":               "which replicas=3 includes",
	} {
		if _, err := kubeTool(t, os.DevNull, "helm", "template", "kv", chartDir, "--set="+set); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want an error with %q", set, err, want)
		}
	}
}

// The schema must not refuse what a node accepts: here, every key as config print writes it.
func TestChartAcceptsEveryKey(t *testing.T) {
	parallel(t)
	var config map[string]any
	printed, err := exec.CommandContext(t.Context(), binary, "config", "print", "--config", "../deploy/raftkv.yaml").Output()
	if err := errors.Join(err, yaml.Unmarshal(printed, &config)); err != nil || len(config) < 10 {
		t.Fatalf("%d sections: %v", len(config), err)
	}
	delete(config, "node")
	delete(config, "cluster")
	values, _ := yaml.Marshal(map[string]any{"config": config})
	file := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, values, 0o600); err != nil {
		t.Fatal(err)
	}
	renderChart(t, "-f", file, "--set=config.log.level=WARN,config.backup.every=0,config.memory.maxmemory=1.5Gi")
}

// parentChart writes a chart that depends on raftkv, and returns its directory.
func parentChart(t *testing.T, dir, dependencies string) string {
	t.Helper()
	chart := fmt.Sprintf("{apiVersion: v2, name: %s, version: 1.0.0, dependencies: [%s]}", filepath.Base(dir), dependencies)
	if err := errors.Join(os.CopyFS(dir+"/charts/raftkv", os.DirFS(chartDir)), os.WriteFile(dir+"/Chart.yaml", []byte(chart), 0o600)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestChartWorksAsADependency(t *testing.T) {
	parallel(t)
	const dependency = `{name: raftkv, version: "*", `
	app := parentChart(t, t.TempDir()+"/app", dependency+`alias: cache, condition: cache.enabled}, `+dependency+`alias: Job_Queue}, `+
		dependency+`alias: spare, condition: spare.enabled}, `+dependency+`tags: [kv]}, {name: api, version: "*"}`)
	parentChart(t, app+"/charts/api", dependency+"}")
	for release, names := range map[string]string{
		"shop":                  "cache=shop-cache Job_Queue=shop-job-queue raftkv=shop-raftkv api.raftkv=shop-api-raftkv",
		"my-raftkv":             "raftkv=my-raftkv cache=my-raftkv-cache",
		strings.Repeat("x", 53): "",
		"named":                 "cache=one Job_Queue=two",
	} {
		args := []string{"helm", "template", release, app, "--set=cache.enabled=true,spare.enabled=false,global.team=a"}
		if release == "named" {
			args = append(args, "--set=cache.fullnameOverride=one,Job_Queue.fullnameOverride=two")
		}
		out, err := kubeTool(t, os.DevNull, args...)
		if err != nil {
			t.Fatal(err)
		}
		m, sets := parseManifest(t, out), 0
		for _, name := range strings.Fields(names) {
			if chart, name, _ := strings.Cut(name, "="); m["StatefulSet/"+name].Kind == "" {
				t.Errorf("release %s: %s has no StatefulSet %s", release, chart, name)
			}
		}
		for key, o := range m {
			if o.Kind != "StatefulSet" {
				continue
			}
			sets++
			for other, pods := range m {
				labels := pods.Spec.Template.Metadata.Labels
				if pods.Kind == "Pod" {
					labels = pods.Metadata.Labels
				}
				selected := true
				for label, value := range m["Service/"+o.Metadata.Name].Spec.Selector {
					selected = selected && labels[label] == value
				}
				if selected != (other == key) {
					t.Errorf("Service %s selects the pods of %s: %v", o.Metadata.Name, other, selected)
				}
			}
		}
		if sets != 4 {
			t.Errorf("release %s: %d StatefulSets, want 4", release, sets)
		}
	}
	// An upgrade cannot change the selector of a plain installation.
	selector := renderChart(t, "--set=fullnameOverride=own")["StatefulSet/own"].Spec.Selector
	if got := fmt.Sprint(selector); got != "map[matchLabels:map[app.kubernetes.io/instance:kv app.kubernetes.io/name:raftkv]]" {
		t.Errorf("selector %s", got)
	}
}

// Two releases must not fire each other's alerts.
func TestChartRulesSelectTheirRelease(t *testing.T) {
	parallel(t)
	testenv.Need(t, "promtool")
	rules, err := yaml.Marshal(map[string]any{"groups": renderChart(t, everyOption...)["PrometheusRule/kv-raftkv"].Spec.Groups})
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("../deploy/prometheus/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	// Helm reads no file outside the chart, and a Go module can hold no symbolic link.
	if copied, err := os.ReadFile(chartDir + "/files/alerts.yml"); err != nil || !bytes.Equal(copied, source) {
		t.Errorf("the chart's alerts are out of date (%v): cp deploy/prometheus/alerts.yml deploy/helm/files", err)
	}
	if got, want := bytes.Count(rules, []byte("alert: ")), bytes.Count(source, []byte("alert: ")); got != want || want == 0 {
		t.Errorf("%d alerts, want %d", got, want)
	}
	for _, expr := range regexp.MustCompile(`expr: .*`).FindAllString(string(rules), -1) {
		for _, metric := range regexp.MustCompile(`\b(raftkv_\w+|up)\b(\{job="shop/kv-raftkv")?`).FindAllStringSubmatch(expr, -1) {
			if metric[2] == "" {
				t.Errorf("%s selects every job in %s", metric[1], expr)
			}
		}
	}
	file := filepath.Join(t.TempDir(), "rules.yml")
	if err := os.WriteFile(file, rules, 0o600); err != nil {
		t.Fatal(err)
	}
	sh(t, "promtool", "check", "rules", file)
}
