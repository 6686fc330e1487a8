package main

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"go.yaml.in/yaml/v3"

	"github.com/raftkv/raftkv/internal/testenv"
)

// unpack writes the files of the image as a runtime does, and returns how it is run.
func unpack(t *testing.T, dir string) (user string, run []string) {
	t.Helper()
	m := release(t, "1.2.3")
	path, err := m.image(runtime.GOARCH)
	if err != nil {
		t.Fatal(err)
	}
	img, err := tarball.ImageFromPath(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	files := mutate.Extract(img)
	defer files.Close()
	for r := tar.NewReader(files); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		at := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(at, 0o755)
		} else {
			var b []byte
			if b, err = io.ReadAll(r); err == nil {
				err = os.WriteFile(at, b, 0o644)
			}
		}
		if err = errors.Join(err, os.Chown(at, h.Uid, h.Gid), os.Chmod(at, h.FileInfo().Mode())); err != nil {
			t.Fatal(err)
		}
	}
	cf, err := img.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	return cf.Config.User, slices.Concat(cf.Config.Entrypoint, cf.Config.Cmd)
}

// container is one node as a file of deploy describes it.
type container struct {
	host      string
	env       map[string]string
	arguments []string
}

// serveTogether runs containers with a configuration at a path.
func serveTogether(t *testing.T, nodes []container, path, config string) {
	t.Helper()
	testenv.NeedRoot(t)
	dir := t.TempDir()
	if user, _ := unpack(t, filepath.Join(dir, "image")); user != "65532:65532" {
		t.Errorf("the image runs as %q", user)
	}
	var lines strings.Builder
	for _, n := range nodes {
		fmt.Fprintln(&lines, n.host, strings.Join(n.arguments, " "))
		var env []byte
		for name, value := range n.env {
			env = fmt.Appendf(env, "export %s=%q\n", name, value)
		}
		if err := os.WriteFile(filepath.Join(dir, n.host+".env"), env, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{filepath.Join("image", path): config, "nodes": lines.String()} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	out, err := exec.Command("unshare", "-mn", "bash", "testdata/cluster.sh", dir).CombinedOutput()
	if err != nil || !strings.Contains(string(out), fmt.Sprintf("all of %d served", len(nodes))) {
		t.Errorf("%v:\n%s", err, out)
	}
}

func TestImageServes(t *testing.T) {
	dir := t.TempDir()
	testenv.NeedRoot(t)
	_, run := unpack(t, dir)
	b, err := os.ReadFile(filepath.Join(dir, run[len(run)-1]))
	if err != nil {
		t.Fatal(err)
	}
	serveTogether(t, []container{{"n1", nil, run[1:]}}, run[len(run)-1], string(b))
}

func TestComposeServes(t *testing.T) {
	var compose struct {
		Services map[string]struct {
			Image, Hostname                string
			Command, Volumes, Ports, Tmpfs []string
			Environment                    map[string]string
		}
	}
	read(t, "../compose/compose.yaml", func(d *yaml.Decoder) error { return d.Decode(&compose) })
	config, err := os.ReadFile("../compose/cluster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	const at = "/etc/raftkv/cluster.yaml"
	var nodes []container
	for name, s := range compose.Services {
		if s.Image != "raftkv:latest" || !slices.Contains(s.Volumes, "./cluster.yaml:"+at+":ro") || !slices.Contains(s.Volumes, name+":/var/lib/raftkv") {
			t.Errorf("%s: %+v", name, s)
		}
		if !slices.Contains(s.Tmpfs, "/tmp:mode=1777") {
			t.Errorf("%s has no writable /tmp", name)
		}
		if want := []string{s.Environment["RAFTKV_REDIS_ADVERTISE"] + ":6479", s.Environment["RAFTKV_HTTP_ADVERTISE"] + ":6481"}; !slices.Equal(s.Ports, want) {
			t.Errorf("%s publishes %v, but advertises %v", name, s.Ports, s.Environment)
		}
		nodes = append(nodes, container{s.Hostname, s.Environment, s.Command})
	}
	if len(nodes) != 3 {
		t.Fatalf("%d services", len(nodes))
	}
	serveTogether(t, nodes, at, string(config))
}

func TestStatefulSetServes(t *testing.T) {
	var object struct {
		Kind     string
		Metadata struct{ Name string }
		Data     map[string]string
		Spec     struct {
			ServiceName string `yaml:"serviceName"`
			Replicas    int
			Template    struct {
				Spec struct {
					Containers []struct {
						Args []string
						Env  []struct{ Name, Value string }
					}
				}
			}
		}
	}
	kinds, config := map[string]int{}, ""
	var nodes []container
	read(t, "../kubernetes/raftkv.yaml", func(d *yaml.Decoder) error {
		for {
			o := object
			if err := d.Decode(&o); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
			kinds[o.Kind]++
			config += o.Data["raftkv.yaml"]
			for i := range o.Spec.Replicas {
				pod := fmt.Sprintf("%s-%d", o.Metadata.Name, i)
				spec, env := o.Spec.Template.Spec.Containers[0], map[string]string{"RAFTKV_NODE_NAME": pod}
				expand := strings.NewReplacer("$(RAFTKV_NODE_NAME)", pod, "$(POD_NAMESPACE)", "shop")
				for _, v := range spec.Env {
					if v.Value != "" {
						env[v.Name] = expand.Replace(v.Value)
					}
				}
				nodes = append(nodes, container{pod + "." + o.Spec.ServiceName, env, spec.Args})
			}
		}
	})
	if len(nodes) != 3 || kinds["Service"] != 2 {
		t.Fatalf("%v, %v", nodes, kinds)
	}
	serveTogether(t, nodes, "/etc/raftkv/raftkv.yaml", config)
}

func read(t *testing.T, file string, decode func(*yaml.Decoder) error) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := decode(yaml.NewDecoder(f)); err != nil {
		t.Fatal(err)
	}
}
