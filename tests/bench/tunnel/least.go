package main

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"io"
	"net"
	"path/filepath"
	"sync"

	"headroom/tests/bench/runner"
)

// The least that a tunnel could cost is to relay the bytes, and to encrypt and decrypt them.

// measureCipher returns the seconds of CPU that it takes to seal and open a GiB, in records as TLS
// has them.
func measureCipher() (float64, error) {
	const record = 16 << 10
	block, err := aes.NewCipher(make([]byte, 16))
	if err != nil {
		return 0, err
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		return 0, err
	}
	nonce, buffer := make([]byte, gcm.NonceSize()), make([]byte, record+gcm.Overhead())
	before := runner.CPUTime()
	for range (1 << 30) / record {
		sealed := gcm.Seal(buffer[:0], nonce, buffer[:record], nil)
		if _, err := gcm.Open(sealed[:0], nonce, sealed, nil); err != nil {
			return 0, err
		}
	}
	return (runner.CPUTime() - before).Seconds(), nil
}

// sendThroughRelay sends the memory on the tunnel's way, from a unix socket over TCP to another,
// and does nothing else with it.
func (c *copies) sendThroughRelay(ctx context.Context) (_ result, err error) {
	entry, exit := filepath.Join(c.dir, "relay-in"), filepath.Join(c.dir, "relay-out")
	first, err := net.Listen("unix", entry)
	if err != nil {
		return result{}, err
	}
	second, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return result{}, errors.Join(err, first.Close())
	}
	var wg sync.WaitGroup
	wg.Go(func() { relayOnce(first, "tcp", second.Addr().String()) })
	wg.Go(func() { relayOnce(second, "unix", exit) })
	defer wg.Wait()
	defer func() { err = errors.Join(err, first.Close(), second.Close()) }()
	return c.send(ctx, "unix:"+exit, "unix:"+entry, false)
}

// relayOnce copies what comes on one connection to an address. If that fails, QEMU says so.
func relayOnce(l net.Listener, network, address string) {
	from, err := l.Accept()
	if err != nil {
		return
	}
	defer from.Close()
	to, err := net.Dial(network, address)
	if err != nil {
		return
	}
	defer to.Close()
	// Not by splice: who encrypts has to read the bytes.
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, 256<<10))
}
