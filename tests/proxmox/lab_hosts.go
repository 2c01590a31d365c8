package proxmox

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"time"

	"headroom/tests/lab"
	"headroom/tests/lab/tiny"
)

// newLabCluster makes nodes of the first hosts of a lab. It starts nothing.
func newLabCluster(ctx context.Context, l *lab.Lab, nodes int) *Cluster {
	c := &Cluster{lab: l, dir: filepath.Join(l.Host(0).Dir(), "proxmox"), state: newState()}
	c.machines = labMachines{c}
	c.ctx, c.close = context.WithCancel(context.WithoutCancel(ctx))

	for _, host := range l.Hosts()[:nodes] {
		c.nodes = append(c.nodes, host.Name())
	}

	return c
}

func (c *Cluster) hostOf(node string) *lab.Host { return c.lab.Host(slices.Index(c.nodes, node)) }

// buildDisks writes those from which the VMs boot.
func (c *Cluster) buildDisks(ctx context.Context) error {
	return errors.Join(
		os.MkdirAll(c.dir, 0o755),
		tiny.Build(ctx, c.diskOf(false), false),
		tiny.Build(ctx, c.diskOf(true), true),
	)
}

func (c *Cluster) serveAPI(host *lab.Host) error {
	listener, err := host.Listen("127.0.0.1:8006")
	if err != nil {
		return err
	}

	c.newServer(listener, c.newHandler(host.Name())).StartTLS()

	return nil
}

// newServer returns one that the caller starts, and that ends with the cluster.
func (c *Cluster) newServer(listener net.Listener, handler http.Handler) *httptest.Server {
	config := &http.Server{Handler: handler, IdleTimeout: 5 * time.Second, ErrorLog: log.New(io.Discard, "", 0)}
	server := &httptest.Server{Listener: listener, Config: config}

	context.AfterFunc(c.ctx, func() {
		server.CloseClientConnections()
		server.Close()
	})

	return server
}
