package cluster

import (
	"bytes"
	"context"
	"testing"

	"headroom/mesh"
)

// loopback answers each call with the last handler that was registered.
type loopback struct{ handler mesh.Handler }

func (l *loopback) Handle(_ string, fn mesh.Handler) { l.handler = fn }

func (l *loopback) Call(ctx context.Context, to mesh.HostID, _ string, body []byte) ([]byte, error) {
	return l.handler(ctx, to, body)
}

func echo(_ context.Context, _ mesh.HostID, body []byte) ([]byte, error) { return body, nil }

func FuzzCompressedCall(f *testing.F) {
	honest, arbitrary := Compressed{Transport: &loopback{}}, Compressed{Transport: &loopback{echo}}
	honest.Handle("echo", echo)
	packed, err := honest.Transport.Call(f.Context(), "", "echo", []byte(`{"entries":[]}`))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(packed)
	f.Fuzz(func(t *testing.T, sent []byte) {
		if got, _ := arbitrary.Call(t.Context(), "", "echo", sent); len(got) > maxDecompressed {
			t.Errorf("%d bytes are unpacked", len(got))
		}
		if got, err := honest.Call(t.Context(), "", "echo", sent); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("received %q, %v", got, err)
		}
	})
}

func TestOversizedAnswerIsRefused(t *testing.T) {
	transport := Compressed{Transport: &loopback{}}
	transport.Handle("echo", echo)
	if got, err := transport.Call(t.Context(), "", "echo", make([]byte, maxDecompressed+1)); err == nil {
		t.Errorf("it is cut to %d bytes", len(got))
	}
}
