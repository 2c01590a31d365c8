package proxmox

import (
	"testing"
	"time"

	"headroom/agent/api"
)

// In stop mode, a container is down for its whole backup (exec_backup_task in pve-manager, PVE/VZDump.pm).
func TestDrainWaitsForAContainerThatItsBackupHasStopped(t *testing.T) {
	simulate(t, containerNodes, func(s *simulation) {
		s.addContainers(1, 100)
		s.startAgents()
		var run *backupRun
		s.change(func() { run = s.startBackup(backupJob{id: "nightly"}, "h0", 0) })
		time.Sleep(time.Minute)
		client := s.clientOf("h0")
		_, err := client.OrderDrain(s.ctx, api.DrainRequest{RestartContainers: true})
		s.failOn(err)
		s.change(func() {
			run.writeLog("INFO: stopping virtual guest")
			s.containers[dns].stop()
		})
		for second := range 180 {
			time.Sleep(time.Second)
			drain, err := client.Drain(s.ctx)
			s.failOn(err)
			hasLeft := false
			s.change(func() {
				g := s.containers[dns]
				if second == 60 {
					err = s.startContainer(g)
					run.advance()
				}
				hasLeft = g.node != "h0" && g.process != nil
			})
			s.failOn(err)
			if drain.Done() {
				if !hasLeft {
					t.Errorf("the drain has ended after %d s without the container: %+v", second, drain.Others)
				}
				return
			}
		}
		t.Error("the drain does not end")
	})
}
