//go:build linux

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
	"github.com/raftkv/raftkv/statemachine"
)

// All nodes are upgraded under load while one of them holds the cluster version. Each takes a snapshot, and all
// are rolled back. A second upgrade is finished by lifting the hold.
func TestRollbackOfAHeldUpgrade(t *testing.T) {
	parallel(t)
	const older = testenv.ReleasedLevel
	released, guards := testenv.Released(t), t.TempDir()
	bin, held := map[int]string{1: released, 2: released, 3: released}, map[int]int{1: older}
	c := start(t, selftest.Options{
		Bin: released, YAML: patient, AutoJoin: true,
		Wrap: func(node int, argv []string) []string {
			return append([]string{
				"env", fmt.Sprint("RAFTKV_CLUSTER_MAX_VERSION=", held[node]),
				"RAFTKV_NODE_GUARD_FILE=" + filepath.Join(guards, fmt.Sprint(node)), bin[node],
			}, argv[1:]...)
		},
	})
	levels := func(want uint32) {
		t.Helper()
		for _, n := range c.Nodes {
			until(t, fmt.Sprintf("level %d on %s", want, n.Name), func() (bool, error) {
				s, err := n.Status(t.Context())
				return s.Level == want, err
			})
		}
	}
	levels(older)
	torment(t, c, func(w *selftest.Workload) {
		restart := func(i int, with string) {
			n := c.Nodes[i]
			n.Terminate()
			if code, err := n.Wait(deadline(t)); err != nil || code != 0 {
				t.Fatalf("%s ended with %d, %v", n.Name, code, err)
			}
			bin[i+1] = with
			startOne(t, c, n)
			progress(t, w)
		}
		restartAll := func(with string) {
			for i := range c.Nodes {
				restart(i, with)
			}
		}
		restartAll(binary)
		for _, n := range c.Nodes[:2] { // the node that holds it, and one that does not
			leads(t, c, n)
			s, err := n.Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			until(t, "some looks at the levels", func() (bool, error) {
				now, err := n.Status(t.Context())
				return now.UptimeSeconds > s.UptimeSeconds+1, err
			})
		}
		levels(older)
		note := fmt.Sprintf("the cluster version is held at %d by n1:", older)
		wantRaftkv(t, 0, []string{"status", "--endpoints", c.Nodes[1].Client}, note)
		for _, state := range newState {
			if state.level <= older && state.write[0] != "HEXPIREAT" {
				do(t, c.Nodes[0], state.write...)
			}
		}
		for _, n := range c.Nodes {
			do(t, n, "RAFT", "SNAPSHOT")
		}
		progress(t, w)

		restartAll(released)
		for _, state := range newState {
			if state.level <= older && state.write[0] != "HEXPIREAT" && do(t, c.Nodes[2], state.read...) != state.want {
				t.Errorf("the rollback lost %q", state.write)
			}
		}

		restartAll(binary)
		levels(older)
		held[1] = 0
		restart(0, binary)
		levels(statemachine.New(statemachine.DefaultLimits()).MaxLevel())
	})
	sameState(t, c)
}

// The manual's steps hold an upgrade from the last release, roll it back, and finish it.
func TestHeldUpgradeWorksAsPrinted(t *testing.T) {
	testenv.FullOnly(t)
	page := blocks(t, "../docs/operations.md", "sh")
	upgrade, steps := page["Rolling upgrade and rollback"][0], page["Hold the cluster version"]
	if len(steps) != 3 {
		t.Fatalf("not all blocks of the page are played: %q", steps)
	}
	hold, rollBack, finish := steps[0], steps[1], steps[2]
	released := testenv.Released(t)
	out, _ := playMachines(t, func(on func(int, string) string) string {
		each := func(typed string) string { return on(1, typed) + on(2, typed) + on(3, typed) }
		rolling := func(bin, typed string) (script string) {
			for i := 1; i <= 3; i++ {
				script += on(i, fmt.Sprintf("cp %s raftkv\n%s", bin, typed)) +
					fmt.Sprintf("curl -fsS --cacert ca.pem --retry 60 --retry-delay 1 --retry-all-errors https://$a%d:6481/readyz\n", i)
			}
			return script
		}
		level := func(n uint32) string {
			return fmt.Sprintf(`timeout 60 sh -c "until curl -sS --cacert ca.pem https://$a1:6481/status | grep '\"level\": %d,'; do sleep 0.1; done"`, n)
		}
		return strings.Join([]string{
			each("sudo systemctl stop raftkv\nsudo rm -rf /var/lib/raftkv /var/lib/raftkv-guard"),
			each(fmt.Sprintf("sudo install -m 0755 %s /usr/local/bin/raftkv\nsudo systemctl start raftkv", released)),
			level(testenv.ReleasedLevel),
			each(hold), rolling(binary, upgrade), "raftkv put greeting held", "raftkv status",
			rolling(released, rollBack), "echo rolled back: $(raftkv get greeting)",
			rolling(binary, upgrade), rolling(binary, finish),
			level(statemachine.New(statemachine.DefaultLimits()).MaxLevel()),
		}, "\n")
	})
	for _, want := range []string{fmt.Sprintf("held at %d by n1, n2, n3", testenv.ReleasedLevel), "\nrolled back: held\n"} {
		if !strings.Contains(out, want) {
			t.Errorf("the page doesn't lead to %q:\n%s", want, out)
		}
	}
}
