package proxmox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"headroom/internal/guestcmd"
)

// operatorSSH is a mock of the operator's ssh to simulated nodes. It knows the commands of package guestcmd.
type operatorSSH struct {
	*simulation

	// shell lets one script run at a time, because all share the mock's programs.
	shell sync.Mutex
	// shutDown has the guests that it has shut down, and harms what must never happen. Cluster.mu guards both.
	shutDown []*guest
	harms    []string
}

func (o *operatorSSH) runAsRoot(ctx context.Context, _, node, script string, out io.Writer) (err error) {
	if strings.HasPrefix(script, "bash -c ") {
		return o.runRestart(node, script, out)
	}

	time.Sleep(time.Second)

	o.change(func() {
		script = strings.TrimPrefix(script, guestcmd.GuardByBoot(fmt.Sprint(o.hosts[node].boots), ""))
		if o.offline[node] {
			err = errors.New("no route to host")
		}
	})

	for command := range strings.SplitSeq(strings.TrimSuffix(script, " | head -c 100"), " && ") {
		if err = cmp.Or(ctx.Err(), err); err == nil {
			err = o.runCommand(node, command, out)
		}
	}

	return err
}

// runRestart succeeds even if the start's task fails, as pvesh does.
func (o *operatorSSH) runRestart(node, script string, out io.Writer) error {
	o.shell.Lock()
	defer o.shell.Unlock()

	run := o.runShell(node, []string{script})
	fmt.Fprint(out, run.output)
	o.change(func() {
		for _, harm := range run.harms {
			o.harms = append(o.harms, harm.Error())
		}
	})

	if len(run.started) == 0 {
		return errors.New("exit status 1")
	}

	for _, harm := range run.harms {
		fmt.Fprintln(out, harm)
	}

	fmt.Fprintln(out, "UPID:"+node+":0000061A:00010C8F:6B42D2B3:qmstart:")

	return nil
}

func (o *operatorSSH) runCommand(node, command string, out io.Writer) error {
	words := strings.Fields(command)
	call := toolCall{node: node, arguments: words[min(2, len(words)):]}

	if words[1] == "start" {
		return o.startGuest(call)
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	switch {
	case words[0] == "ha-manager":
		return o.runHAManager(command)
	case words[1] == "status":
		status, err := o.showStatus(call)
		fmt.Fprint(out, status)

		return err
	case words[1] == "shutdown":
		return o.shutDownGuest(call)
	case command == guestcmd.FormatIsOpen() && o.modes[node] == maintenanceMode:
		return errors.New("exit status 1")
	case strings.Contains(command, "/etc/pve/ha/manager_status"): // the mock ignores a guest at once
		return nil
	}

	o.harms = append(o.harms, "the mock does not know "+command)

	return errors.ErrUnsupported
}

func (o *operatorSSH) shutDownGuest(call toolCall) error {
	g, err := o.findOwnGuest(call)
	if err != nil {
		return err
	}

	if g.haState != "" {
		o.harms = append(o.harms, "HA would force "+g.name()+" off")
	}

	if err := o.checkGuest(g); err != nil || g.refusesShutdown {
		return cmp.Or(err, errors.New("VM quit/powerdown failed - got timeout"))
	}

	asked := g.process

	time.AfterFunc(g.shutdownTime, func() {
		o.change(func() {
			if g.process == asked {
				g.stop()
				o.addEndedTask(g, "qmshutdown")
				o.shutDown = append(o.shutDown, g)
			}
		})
	})

	return nil
}

func (o *operatorSSH) startGuest(call toolCall) (err error) {
	o.change(func() { _, err = o.findOwnGuest(call) })
	if err != nil {
		return err
	}

	var run shellRun

	o.startByHand(call.arguments[0], &run)
	o.change(func() {
		for _, harm := range run.harms {
			o.harms = append(o.harms, harm.Error())
		}
	})

	return errors.Join(run.harms...)
}
