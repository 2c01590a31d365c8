package cluster

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"

	"headroom/mesh"
)

// maxDecompressed limits the size of a compressed answer after decompression.
const maxDecompressed = 8 << 20

// Compressed is a Transport whose answers travel compressed, so that long ones fit into a message.
type Compressed struct {
	Transport Transport
	// Level is that of gzip; 0: its default.
	Level int
}

// Handle registers a handler whose answers are compressed.
func (c Compressed) Handle(method string, fn mesh.Handler) {
	c.Transport.Handle(method, func(ctx context.Context, from mesh.HostID, body []byte) ([]byte, error) {
		answer, err := fn(ctx, from, body)
		if err != nil {
			return nil, err
		}
		return c.compress(answer)
	})
}

// idleWriters has those of each level. A new one allocates a megabyte, which costs more than most answers.
var idleWriters [gzip.BestCompression + 1]sync.Pool

func (c Compressed) compress(answer []byte) (_ []byte, err error) {
	writer, isReused := idleWriters[c.Level].Get().(*gzip.Writer)
	if !isReused {
		if writer, err = gzip.NewWriterLevel(nil, cmp.Or(c.Level, gzip.DefaultCompression)); err != nil {
			return nil, err
		}
	}
	defer idleWriters[c.Level].Put(writer)

	var compressed bytes.Buffer

	writer.Reset(&compressed)
	_, _ = writer.Write(answer) // Close reports its error
	err = writer.Close()

	return compressed.Bytes(), err
}

// Call invokes a method that was registered with Handle.
func (c Compressed) Call(ctx context.Context, to mesh.HostID, method string, body []byte) ([]byte, error) {
	compressed, err := c.Transport.Call(ctx, to, method, body)
	if err != nil {
		return nil, err
	}
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, fmt.Errorf("decompress its answer: %w", err)
	}
	answer, err := io.ReadAll(io.LimitReader(reader, maxDecompressed+1))
	if len(answer) > maxDecompressed {
		return nil, fmt.Errorf("its answer is larger than %d MiB", maxDecompressed>>20)
	}
	return answer, err
}
