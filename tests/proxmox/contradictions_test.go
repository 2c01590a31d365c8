package proxmox

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

func TestContradictingTagsAreNamedAndMoveNothing(t *testing.T) {
	for tags, afterDrain := range map[string]string{
		"headroom.mode.advise;headroom.mode.auto": "h1",
		"headroom.host.must-not.h1;plb_pin_h1":    "h0",
	} {
		t.Run(tags, func(t *testing.T) {
			simulate(t, equalNodes[:2], func(s *simulation) {
				s.startCreatedVMs(4, object{"tags": tags}, "root@pam")
				s.setAllModes("auto")
				s.expectNodes(40*time.Minute, "h0", "h0", "h0", "h0")

				health, err := s.operator.Health(s.ctx)
				s.failOn(err)
				pair := "tag " + strings.Replace(tags, ";", " contradicts tag ", 1)
				problems := fmt.Sprint(health.Problems)
				if !strings.Contains(problems, pair) || !strings.Contains(problems, "remove one of the two rules") {
					t.Errorf("%+v", health.Problems)
				}

				_, err = s.clientOf("h0").OrderDrain(s.ctx, api.DrainRequest{})
				s.failOn(err)
				s.expectNodes(10*time.Minute, afterDrain, afterDrain, afterDrain, afterDrain)
			})
		})
	}
}
