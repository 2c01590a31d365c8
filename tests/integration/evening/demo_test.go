//go:build !race

package evening

import (
	"testing"

	"headroom/tests/testutil/chromium"
)

func TestTasksOnTheDemo(t *testing.T) {
	v := startUI(t, t.TempDir(), "--demo")

	v.runTask("is anything wrong now", func(v *visitor) {
		v.see("header", "simulated")
		v.see("h1", "All hosts have enough capacity|hv1 would run short of CPU")
		v.see("#ahead", "The memory use of wiki grows")
	})
	v.runTask("why was db1 slow yesterday", func(v *visitor) {
		v.click("header a", "VMs")
		v.click(".vms a", "db1")
		v.see("#incidents", "db1 was slow (twice|3 times)")
		v.click("#incidents .problem:nth-last-of-type(2) a", "Evidence")
		v.see("h1", "db1 waited for CPU on hv1 because of a noisy neighbour: web")
	})
	v.runTask("tomorrow, forecast and slots", func(v *visitor) {
		v.see("#forecast", `free VM slots: \d+ small`)
		v.click("#forecast a", "Network")
		v.click("#forecast a", "a week")
		v.see("#forecast", "Network demand and forecast")
		v.readChart("PageDown", `forecast [\d.]+ .B/s \(\d+ %\)`)
		v.readChart("PageDown", "forecast|as (last|a usual) week")
		v.readChart("PageDown", "as (last|a usual) week")
	})
	v.runTask("what has headroom done", func(v *visitor) {
		v.click("header a", "Migrations")
		v.see("table", "moved|yes")
		v.click(`td[data-name="Why?"] a`, "")
		v.see("main", `Migrate analytics .* because (the VMs on )?hv1 .*CPU`)
		v.see("#forecast", "hv1")
	})

	v.checkPages("demo", "/", "/problems", "/incidents", "/vms", "/vms/db1", "/vms/archive", "/hosts/hv1", "/plan", "/rules", "/history",
		"/history/vms/db1", "/migrations", "/room", "/report", "/do/mode?what=auto")
	changeCluster(v)
}

func changeCluster(v *visitor) {
	v.runTask("change the mode", func(v *visitor) {
		v.click("#mode a", "Switch to advise")
		v.confirm("button", "Set the mode")
		v.see("#mode", "advise on 3 hosts")

		v.click("#mode a", "Switch to auto")
		v.see("#auto", "(would start without your approval|Nothing would migrate now).*Terraform")
		v.confirm("button", "Set the mode")
		v.see("#mode", "auto on 3 hosts")
	})

	// db2 must keep hv3 as a destination for the drain, because the sale leaves no room on hv1.
	v.runTask("keep two VMs apart", func(v *visitor) {
		v.click("header a", "Rules")
		v.fill("vm", "db2")
		v.fill("value", "bakcup")
		v.confirm("button", "Check the rule") // a typing error is no part of the task
		v.see(".notice.bad", "did you mean backup")

		v.fill("value", "backup")
		v.click("button", "Check the rule")
		v.confirm("button", "Add the rule")
		v.see(".rules", "db2 on hv2 must .* backup holds")

		v.click(".rules a", "db2")
		v.do(chromium.Open(v.base + "/vms/backup"))
		v.see(".rules", "db2 on hv2 must .* backup")
	})
	v.runTask("drain and return", func(v *visitor) {
		v.click(".hosts a", "hv2")
		v.click("main a", "Drain…")
		v.confirm("button", "Drain")
		v.see("#reboot", "do not reboot hv2: it is not empty yet")
		v.see("#drain", "Drain: 0 VMs still here, 0 migrating")

		v.click("main a", "End the drain and return VMs")
		v.confirm("button", "")
		v.see("main", "Return after the last drain")
		for _, name := range []string{"db2", "mail", "wiki", "ci1", "test1"} {
			v.see(".vms", name)
		}
	})
}
