package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

// A package does under a real systemd what README, deploy/README.md and docs/operations.md say.
func TestPackageUnderSystemd(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	files := map[string]string{}
	for _, version := range []string{"1.2.3", "1.2.4"} {
		for _, format := range []string{"deb", "rpm"} {
			files["packages/"+version+"."+format] = packed(t, format, version)
		}
	}
	h := boot(t, "n1", nil, files)

	h.does("install", func() {
		h.sh("dpkg -i /packages/1.2.3.deb")
		if state := h.show("ActiveState") + " " + h.show("UnitFileState"); state != "inactive disabled" {
			t.Errorf("after the installation the unit is %s", state)
		}
	})
	h.does("enable", func() {
		// systemctl returns once the node is ready, so nobody has to wait.
		h.sh("systemctl enable --now raftkv && raftkv put k v")
		h.status("n1 leads; 0 entries behind")
		// This machine may allow fewer open files than the unit wants, or have little disk for its memory; the node says so.
		for line := range strings.Lines(h.journal("--priority warning")) {
			if !strings.Contains(line, "LimitNOFILE") && !strings.Contains(line, "the disk is too small") {
				h.t.Errorf("a fresh node warns: %s", line)
			}
		}
	})
	h.does("reload", func() {
		pid := h.show("MainPID")
		h.sh("echo 'log: {level: debug}' >>/etc/raftkv/raftkv.yaml && systemctl reload raftkv")
		h.logs(`"log.level":"debug"`, "--priority info")
		h.sh("cp /etc/raftkv/raftkv.yaml /tmp/good && sed -i 's/debug/loud/' /etc/raftkv/raftkv.yaml")
		h.fails("systemctl reload raftkv")
		h.logs("log.level = \"loud\"", "--priority err")
		h.sh("cp /tmp/good /etc/raftkv/raftkv.yaml && systemctl reload raftkv")
		if now := h.show("MainPID"); now != pid || h.sh("raftkv get k") != "v" {
			h.t.Errorf("process %s became %s", pid, now)
		}
	})
	h.does("kill", func() {
		h.sh("kill -9 " + h.show("MainPID"))
		testenv.Eventually(t, "systemd to start the node again", func() bool { return h.show("NRestarts") == "1" && h.show("ActiveState") == "active" })
		if got := h.sh("raftkv get k"); got != "v" {
			h.t.Errorf("k is %s", got)
		}
	})
	h.does("restart under load", func() {
		h.sh(`touch /run/acknowledged; systemd-run --quiet --unit load bash -c 'until [ -e /run/enough ]; do raftkv incr n || exit; echo >>/run/acknowledged; done; touch /run/done'`)
		for range 2 {
			before := h.sh("wc -l </run/acknowledged")
			testenv.Eventually(t, "more writes", func() bool { return h.sh("wc -l </run/acknowledged") != before })
			h.sh("systemctl restart raftkv")
		}
		h.sh("touch /run/enough")
		testenv.Eventually(t, "the load to end", func() bool { return h.sh("systemctl show --property ActiveState --value load") != "active" })
		if n, acknowledged := h.sh("raftkv get n"), h.sh("ls /run/done >/dev/null; wc -l </run/acknowledged"); n != acknowledged {
			h.t.Errorf("n is %s after %s writes", n, acknowledged)
		}
	})
	h.does("hang", func() {
		h.sh("systemctl stop raftkv && mkdir -p /run/systemd/system/raftkv.service.d")
		h.sh("printf '[Service]\\nWatchdogSec=3s\\n' >/run/systemd/system/raftkv.service.d/test.conf && systemctl daemon-reload && systemctl start raftkv")
		h.sh("systemctl kill --kill-whom main --signal STOP raftkv")
		testenv.Eventually(t, "the watchdog", func() bool { return h.sh("journalctl -u raftkv --grep 'Watchdog timeout' || true") != "" })
		testenv.Eventually(t, "systemd to start the node again", func() bool { return h.show("NRestarts") != "0" && h.show("ActiveState") == "active" })
		h.sh("ls /var/lib/raftkv/traces/* && raftkv get k")
		h.sh("rm -r /run/systemd/system/raftkv.service.d && systemctl daemon-reload")
	})
	h.does("what the unit forbids", func() { forbidden(h) })
	h.does("upgrade", func() {
		pid := h.show("MainPID")
		if out := h.sh("dpkg -i /packages/1.2.4.deb"); !strings.Contains(out, "systemctl restart raftkv") || h.show("MainPID") != pid {
			h.t.Errorf("the node was restarted, or nobody is told to do that: %s", out)
		}
		h.sh("raftkv get k && systemctl restart raftkv && raftkv get k")
	})
	h.does("reboot", func() {
		_, _ = h.try("systemctl reboot") // which may end the command, too
		<-h.ended
		h.start()
		if state := h.show("ActiveState"); state != "active" || h.sh("raftkv get k") != "v" {
			h.t.Errorf("after the boot the unit is %s", state)
		}
		if last := h.sh("journalctl --no-pager --output cat --boot -1 -u raftkv"); !strings.Contains(last, `"msg":"stopped"`) {
			h.t.Errorf("the shutdown didn't let the node end: %s", last)
		}
	})
	h.does("stop", func() {
		h.sh("systemctl stop raftkv")
		if got := h.show("Result") + " " + h.show("ExecMainStatus") + " " + h.show("StatusText"); got != "success 0 stopped" {
			h.t.Errorf("ended with %s", got)
		}
		// A system call that the unit refuses fails with that, and only there.
		if refused := h.sh("journalctl --no-pager --output cat -u raftkv | grep -i 'not permitted' || true"); refused != "" {
			h.t.Errorf("the unit keeps from the node what it needs: %s", refused)
		}
		h.sh("systemctl start raftkv")
	})
	h.does("remove and purge", func() {
		h.sh("dpkg -r raftkv")
		h.sh("! systemctl is-active raftkv && ls /var/lib/raftkv/identity && dpkg --purge raftkv && [ ! -e /var/lib/raftkv ] && [ ! -e /etc/raftkv ]")
		if links := h.sh("find /etc/systemd /run/systemd/system -name 'raftkv*'"); links != "" {
			h.t.Errorf("systemd still has %s", links)
		}
	})
	h.does("rpm", func() { // this system has no rpm packages that the file could need
		h.sh("rpm --nodeps -i /packages/1.2.3.rpm && systemctl enable --now raftkv && raftkv put k v")
		pid := h.show("MainPID")
		if out := h.sh("rpm --nodeps -U /packages/1.2.4.rpm"); !strings.Contains(out, "systemctl restart raftkv") || h.show("MainPID") != pid {
			h.t.Errorf("the node was restarted, or nobody is told to do that: %s", out)
		}
		h.sh("systemctl restart raftkv && raftkv get k && rpm --nodeps -e raftkv && ! systemctl is-active raftkv && ls /var/lib/raftkv/identity")
	})
}

// forbidden leads the node to what its unit keeps from it: it says what to do, and once that is done it works.
func forbidden(h *host) {
	const unit = "/run/systemd/system/raftkv.service.d/test.conf"
	h.sh("cp /etc/raftkv/raftkv.yaml /tmp/good && install -d -o raftkv /mnt/backups /mnt/data && echo secret >/home/password && mkdir -p " + filepath.Dir(unit))
	for _, tc := range []struct{ yaml, says, unit string }{
		{"backup: {every: 1s, to: /mnt/backups}", "ReadWritePaths=", "ReadWritePaths=/mnt/backups"},
		{"node: {name: n1, data_dir: /mnt/data}", "ReadWritePaths=/mnt/data", "ReadWritePaths=/mnt/data"},
		{"node: {name: n1, data_dir: /tmp/data}", "ReadWritePaths=/tmp/data", "ReadWritePaths=/tmp"}, // PrivateTmp= would delete it at each stop
		{"redis: {password_file: /home/password}", "ProtectHome=", "ProtectHome=read-only"},
		{`http: {listen: "127.0.0.1:81"}`, "permission denied", "AmbientCapabilities=CAP_NET_BIND_SERVICE\nCapabilityBoundingSet=CAP_NET_BIND_SERVICE"},
	} {
		section, _, _ := strings.Cut(tc.yaml, ":")
		h.sh(fmt.Sprintf("sed '/^%s:/,/^[a-z]/{/^%[1]s:/d;/^  /d}' /tmp/good >/etc/raftkv/raftkv.yaml && echo '%s' >>/etc/raftkv/raftkv.yaml", section, tc.yaml))
		h.sh("rm -f /var/lib/raftkv-guard/data") // the data may be elsewhere from now on
		_, _ = h.try("systemctl restart raftkv")
		h.logs(tc.says, "--priority err")
		h.sh("printf '[Service]\\n" + strings.ReplaceAll(tc.unit, "\n", "\\n") + "\\n' >" + unit + " && systemctl daemon-reload && systemctl restart raftkv")
		if section == "backup" {
			h.logs(`"backed up"`, "")
		}
		h.sh("rm " + unit + " && systemctl daemon-reload")
	}
	h.sh("cp /tmp/good /etc/raftkv/raftkv.yaml && systemctl restart raftkv")
}

// Three machines boot one after the other. The unit of each is ready while it waits for the others, and says so.
func TestHostsStartOneAfterAnother(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	var hosts []*host
	voters := ""
	for i := 1; i <= 3; i++ {
		voters += fmt.Sprintf("    - {name: n%d, peer: \"127.0.41.%[1]d:6480\", client: \"127.0.41.%[1]d:6479\", http: \"127.0.41.%[1]d:6481\"}\n", i)
		var net *host
		if i > 1 {
			net = hosts[0]
		}
		hosts = append(hosts, boot(t, fmt.Sprint("n", i), net, map[string]string{"packages/raftkv.deb": packed(t, "deb", "1.2.3")}))
	}
	for i, h := range hosts {
		h.sh("dpkg -i /packages/raftkv.deb")
		h.sh(fmt.Sprintf("cat >/etc/raftkv/raftkv.yaml <<END\nnode: {name: %s, data_dir: /var/lib/raftkv}\ncluster:\n  voters:\n%sEND", h.name, voters))
		h.sh("systemctl enable --now raftkv") // returns
		if i < 2 {
			h.status("waiting for ")
		}
	}
	hosts[0].sh("raftkv put k v --endpoints 127.0.41.1:6479")
	for _, h := range hosts {
		h.status(" leads; 0 entries behind")
	}
	if got := hosts[2].sh("raftkv get k --endpoints 127.0.41.3:6479"); got != "v" {
		t.Errorf("k is %s", got)
	}
}
