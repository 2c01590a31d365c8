package machines

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"headroom/tests/lab"
	"headroom/tests/lab/wire"
)

// StartLoad starts a load in the machine's guest with that Guest.LoadAddress.
func (m *Machine) StartLoad(ctx context.Context, address string, load wire.Load) error {
	_, err := m.askGuest(ctx, address, load.String())
	return err
}

// ReadGuestCounters returns what the machine's guest with that Guest.LoadAddress has measured itself.
func (m *Machine) ReadGuestCounters(ctx context.Context, address string) (counters wire.Counters, err error) {
	reply, err := m.askGuest(ctx, address, wire.ReadCounters)
	if err != nil {
		return counters, err
	}
	err = json.Unmarshal([]byte(reply), &counters)
	return counters, err
}

func (m *Machine) askGuest(ctx context.Context, address, request string) (string, error) {
	text, err := m.Run(ctx, fmt.Sprintf("exec 3<>/dev/tcp/%s/%s && echo %s >&3 && cat <&3", address, wire.LoadPort, request))
	if err != nil {
		return "", err
	}

	reply, ok := strings.CutSuffix(text, wire.LoadOK)
	if !ok {
		return "", fmt.Errorf("the guest refuses %q: %s", request, text)
	}
	return reply, nil
}

// ServeTraffic serves the ports of wire.TrafficPeer on the machines' network until stop is called.
func (g *Group) ServeTraffic(ctx context.Context) (stop func(), err error) {
	out, err := g.Command(ctx, "ip", "address", "replace", wire.TrafficPeer+"/24", "dev", "br0").CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("add the traffic peer's address: %w: %s", err, out)
	}
	return lab.ServeTrafficIn(ctx, fmt.Sprintf("/proc/%d/ns/net", g.init.Process.Pid))
}
