package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"headroom/cmd/headroom/ui"
)

// uiAddress is where the page is if the port is free.
const uiAddress = "127.0.0.1:8642"

// uiCmd serves the web page.
type uiCmd struct {
	*env
	listen    string
	readOnly  bool
	idleWatts uint
}

func (c *uiCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Show the cluster in a web browser",
		Long: `Serve the web UI until Ctrl-C. It shows all hosts with their forecasts, and each migration
with its reason and effect. You can also approve, migrate, drain, pause, reserve and change
rules. Each action asks for confirmation, and --read-only disables them all. Actions on
other hosts require an operator certificate.

The web UI listens only on the loopback address of this machine. The command prints a link that
works once. Whoever opens it gets the access that you have through the agent's socket or your
certificate.

To see it on your own machine without a certificate, forward the port through ssh:

  ssh -t -L 8642:127.0.0.1:8642 HOST sudo headroom ui`,
		Example: "  headroom ui\n  headroom ui --read-only",
		Args:    exactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return c.serve(cmd.Context()) },
	}
	cmd.Flags().StringVar(&c.listen, "listen", uiAddress, "loopback `address` of the web UI; if the port is in use, the next free one is taken")
	cmd.Flags().BoolVar(&c.readOnly, "read-only", false, "disable all actions that make changes")
	addIdleWatts(cmd.Flags(), &c.idleWatts)
	return cmd
}

func (c *uiCmd) serve(ctx context.Context) error {
	client := c.useClient()
	status, err := client.Status(ctx)
	if err != nil {
		return err
	}
	l, err := listenOnLoopback(c.listen)
	if err != nil {
		return err
	}
	base := "http://" + l.Addr().String()
	server, path, err := ui.New(ui.Options{Client: client, ReadOnly: c.readOnly || !client.MayOrder(), Logger: slog.New(slog.NewTextHandler(c.errOut, nil)),
		IdleWatts: float64(c.idleWatts),
		LinkUsed: func(next string) {
			fmt.Fprintf(c.out, "The link was used. For another browser:\n  %s%s\n", base, next)
		}})
	if err != nil {
		return errors.Join(err, l.Close())
	}
	_, port, _ := net.SplitHostPort(l.Addr().String()) // the address of a listener has a port
	fmt.Fprintf(c.out, "Open this link in a browser. It works once:\n\n  %s%s\n\n", base, path)
	if !client.IsRemote() {
		fmt.Fprintf(c.out, "Is your browser on another machine? Then run this there first:\n\n  ssh -L %s:127.0.0.1:%s %s\n\n", port, port, status.HostName)
	}
	fmt.Fprintln(c.out, "Press Ctrl-C to stop.")
	return serveUntil(ctx, l, server.Handler())
}

// listenOnLoopback listens at an address of the loopback interface. It takes another port
// if that one is in use.
func listenOnLoopback(address string) (net.Listener, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("%w: --listen %s: give an address with a port, such as %s", errUsage, address, uiAddress)
	}
	if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return nil, fmt.Errorf("%w: --listen %s: the web UI is not encrypted, so it must stay on 127.0.0.1; use ssh -L from another machine", errUsage, address)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		l, err = net.Listen("tcp", net.JoinHostPort(host, "0"))
	}
	if err != nil {
		return nil, fmt.Errorf("listen for the browser: %w", err)
	}
	return l, nil
}

// serveUntil answers on l until ctx ends.
func serveUntil(ctx context.Context, l net.Listener, h http.Handler) error {
	server := &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10}
	stop := context.AfterFunc(ctx, func() {
		limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		if server.Shutdown(limit) != nil {
			_ = server.Close() // a browser that is still being answered does not matter any more
		}
	})
	defer stop()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the web UI: %w", err)
	}
	return nil
}
