package proxmox

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
)

var acceptCommand = regexp.MustCompile("run `headroom accept (\\S+) (\\S+)` on (h\\d)")

func TestFindingTiesOnlyItsGuest(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.startVMsWith(object{"args": "-drive file=/mnt/a"}, object{})
		time.Sleep(20 * time.Minute)

		s.expectProblem("n_plus_1_lost", false)
		s.expectProblem("vm_tied_to_host", true)

		capacity, err := s.clientOf("h1").Capacity(s.ctx, api.CapacityQuery{})
		s.failOn(err)
		if verdict := capacity.Summary() + capacity.Runway.Reason; strings.Contains(verdict, "not met") {
			t.Error(verdict)
		}
	})
}

func TestManyFindingsPrintWholeCommands(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.startVMsWith(object{"args": "-drive file=/mnt/a", "foo": 1, "bar": 1, "numa0": "cpus=0-1,hostnodes=1,policy=bind"})

		for range 2 {
			refusal := s.previewFirstNode().Moves[0].Reason
			commands := acceptCommand.FindAllStringSubmatch(refusal, -1)
			if len(commands) != strings.Count(refusal, "if that is safe") {
				t.Errorf("a command is cut off: %s", refusal)
			}

			for _, command := range commands {
				_, err := s.clientOf(command[3]).AcceptFinding(s.ctx, api.AcceptRequest{Guest: command[1], Finding: command[2]})
				s.failOn(err)
			}
		}

		if plan := s.previewFirstNode(); !plan.Fits {
			t.Errorf("%+v", plan.Moves)
		}
	})
}

func TestContainerKeepsItsFindingOnAnotherNode(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.failOn(s.addContainer(dns, func(g *guest) { g.config["hostname"], g.config["foo"] = "dns", 1 }))
		s.startAgents()

		request := api.DrainRequest{RestartContainers: true}
		var findings []string
		for _, route := range [][2]string{{"h0", "h1"}, {"h1", "h2"}} {
			source, destination := s.clientOf(route[0]), s.clientOf(route[1])
			plan, err := source.PreviewDrain(s.ctx, request)
			command := acceptCommand.FindStringSubmatch(fmt.Sprint(plan.Moves))
			if command == nil {
				t.Errorf("no remedy on %s: %+v, %v", route[0], plan.Moves, err)
				return
			}
			findings = append(findings, command[2])

			_, err = destination.AcceptFinding(s.ctx, api.AcceptRequest{Guest: "dns", Finding: command[2]})
			s.failOn(err)
			_, err = source.OrderDrain(s.ctx, request)
			s.failOn(err)
			time.Sleep(3 * time.Minute)
		}

		if findings[0] != findings[1] {
			t.Errorf("the finding has changed: %q", findings)
		}
	})
}

func TestAssessmentAdvisesNoAcceptance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		result := assessVMOnNewerNode(t, "args", "-drive file=/mnt/a")

		if immobile := fmt.Sprint(result.Findings.Immobile); !strings.Contains(immobile, "-drive") {
			t.Errorf("guests that cannot migrate: %s", immobile)
		}
		text := fmt.Sprint(result.Capacity.Summary(), result.Findings.Immobile, result.Capacity.Hosts[0].Homeless)
		if strings.Contains(text, "headroom accept") || strings.Contains(text, "not met") {
			t.Error(text)
		}
	})
}

func TestPreviewNamesAGuestThatCouldNotReturn(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.startVMsWith(object{"args": "-drive file=/mnt/a"})

		all, err := s.clientOf("h2").Findings(s.ctx)
		if err != nil || len(all.Findings) != 1 || len(all.Silent) > 0 {
			t.Errorf("findings %+v, %v", all, err)
			return
		}
		request := api.AcceptRequest{Guest: all.Findings[0].Guest, Finding: all.Findings[0].Finding}
		_, err = s.clientOf("h1").AcceptFinding(s.ctx, request)
		s.failOn(err)

		migration := s.previewFirstNode().Moves[0]
		if migration.To != "h1" || !strings.Contains(migration.NoReturn, request.Finding+"` on h0") {
			t.Errorf("accepted only at the destination: %+v", migration)
		}

		_, err = s.clientOf("h0").AcceptFinding(s.ctx, request)
		s.failOn(err)
		if migration := s.previewFirstNode().Moves[0]; migration.NoReturn != "" {
			t.Errorf("accepted on both hosts: %+v", migration)
		}
	})
}
