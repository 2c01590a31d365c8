package mesh

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestStreams opens streams between two hosts, with real sockets and TLS.
func TestStreams(t *testing.T) {
	t.Parallel() // it waits for real time
	a, b := startPair(t, newTestCA(t, "lab"))
	b.HandleStream("shout", func(_ context.Context, from HostID, request []byte) (func(Stream) error, error) {
		if string(request) != "please" {
			return nil, errors.New("say please")
		}
		return func(s Stream) error {
			heard, err := io.ReadAll(s) // until the other side ends its direction
			if err == nil {
				_, err = s.Write(append([]byte(from+":"), bytes.ToUpper(heard)...))
			}
			return err
		}, nil
	})
	waiting := make(chan error)
	b.HandleStream("wait", func(context.Context, HostID, []byte) (func(Stream) error, error) {
		return func(s Stream) error {
			_, err := s.Read(make([]byte, 1))
			waiting <- err
			return nil
		}, nil
	})

	s, err := a.OpenStream(t.Context(), "b", "shout", []byte("please"))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if addr := s.RemoteAddr().String(); !strings.HasPrefix(addr, "127.0.0.2:") {
		t.Errorf("the stream goes to %s, want the network of rpc_bind", addr)
	}
	long := bytes.Repeat([]byte("hello "), 100_000)
	if _, err := s.Write(long); err != nil {
		t.Fatal(err)
	}
	if err := s.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(s); err != nil || !bytes.Equal(got, append([]byte("a:"), bytes.ToUpper(long)...)) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}

	for kind, want := range map[string]string{"shout": "say please", "absent": "older?"} {
		_, err := a.OpenStream(t.Context(), "b", kind, nil)
		var remote *RemoteError
		if !errors.As(err, &remote) || !strings.Contains(remote.Text, want) {
			t.Errorf("%s: %v, want %q", kind, err, want)
		}
	}
	if n := b.Stats().Refused["stream_refused"]; n != 1 {
		t.Errorf("%d refusals are counted, want 1", n)
	}
	if _, err := a.OpenStream(t.Context(), "c", "shout", nil); !errors.Is(err, ErrNotMember) {
		t.Errorf("a stream to an unknown host: %v", err)
	}

	open, err := a.OpenStream(t.Context(), "b", "wait", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	closed := make(chan error, 1)
	go func() { closed <- b.Close() }()
	if err := <-waiting; err == nil {
		t.Error("the stream is still open after its host has closed the mesh")
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

// TestCloseEndsWrite closes a stream whose other end reads nothing.
func TestCloseEndsWrite(t *testing.T) {
	t.Parallel() // it waits for real time
	a, b := startPair(t, newTestCA(t, "lab"))
	release := make(chan struct{})
	b.HandleStream("deaf", func(context.Context, HostID, []byte) (func(Stream) error, error) {
		return func(Stream) error { <-release; return nil }, nil
	})
	defer close(release)
	s, err := a.OpenStream(t.Context(), "b", "deaf", nil)
	if err != nil {
		t.Fatal(err)
	}
	written, ended := make(chan struct{}), make(chan error)
	go func() {
		for {
			if _, err := s.Write(make([]byte, 1<<20)); err != nil {
				ended <- err
				return
			}
			written <- struct{}{}
		}
	}()
	for full := false; !full; {
		select {
		case <-written:
		case <-time.After(300 * time.Millisecond):
			full = true
		}
	}
	begun := time.Now()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if err := <-ended; err == nil || time.Since(begun) > 3*time.Second { // TLS by itself waits for five seconds
		t.Errorf("the write ended %v after Close with %v", time.Since(begun), err)
	}
}

func TestDiscardedDataNeverArrives(t *testing.T) {
	t.Parallel() // it waits for real time
	a, b := startPair(t, newTestCA(t, "lab"))
	mayRead := make(chan struct{})
	readErr := make(chan error, 1)
	b.HandleStream("slow", func(context.Context, HostID, []byte) (func(Stream) error, error) {
		return func(s Stream) error {
			<-mayRead
			_, err := io.Copy(io.Discard, s)
			readErr <- err
			return nil
		}, nil
	})
	opened, err := a.OpenStream(t.Context(), "b", "slow", nil)
	if err != nil {
		t.Fatal(err)
	}
	stream := opened.(*bufferedStream)
	for err == nil { // until the buffers are full
		_ = stream.SetWriteDeadline(time.Now().Add(300 * time.Millisecond)) // Write reports a broken connection
		_, err = stream.Write(make([]byte, 256<<10))
	}
	if err := stream.DiscardUnsent(); err != nil {
		t.Error(err)
	}
	_ = stream.Close() // it should be closed already
	close(mayRead)
	if err := <-readErr; !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the other host read until %v, want a reset", err)
	}
}
