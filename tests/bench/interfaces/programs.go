package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"headroom/tests/testutil"
)

const probePackage = "tests/bench/interfaces/probe"

// probeMain replaces cmd/headroom/main.go, so that the real commands run in the agents' virtual time.
const probeMain = `package main

import (
	"context"
	"io"

	"headroom/agent/api"
	"headroom/` + probePackage + `"
)

func main() {
	probe.Main(func(ctx context.Context, client *api.Client, out io.Writer, args []string) error {
		root := newRootFor(&env{out: out, errOut: out, client: client})
		root.SetArgs(args)
		return execute(ctx, root)
	})
}
`

// programs are the probes of both releases.
type programs struct {
	dir                string
	current, reference string // empty: not built yet
}

func (p *programs) build(ctx context.Context) error {
	if p.current != "" {
		return nil
	}

	tree := filepath.Join(p.dir, "source")
	if err := errors.Join(testutil.ExtractRelease(ctx, referenceRelease, tree), copyProbe(tree)); err != nil {
		return err
	}

	current, reference := filepath.Join(cmp.Or(*profiles, p.dir), "probe"), filepath.Join(p.dir, "reference")
	if err := errors.Join(p.buildProbe(ctx, ".", current), p.buildProbe(ctx, tree, reference)); err != nil {
		return err
	}

	p.current, p.reference = current, reference

	return nil
}

func copyProbe(tree string) error {
	files, err := filepath.Glob(filepath.Join(probePackage, "*.go"))
	errs := []error{err, os.MkdirAll(filepath.Join(tree, probePackage), 0o755)}

	for _, file := range files {
		text, err := os.ReadFile(file)
		errs = append(errs, err, os.WriteFile(filepath.Join(tree, file), text, 0o644))
	}

	return errors.Join(errs...)
}

func (p *programs) buildProbe(ctx context.Context, tree, program string) error {
	mainFile, overlayFile := filepath.Join(p.dir, "main.go"), filepath.Join(p.dir, "overlay.json")

	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {"cmd/headroom/main.go": mainFile}})

	err = errors.Join(err, os.WriteFile(mainFile, []byte(probeMain), 0o644), os.WriteFile(overlayFile, overlay, 0o644))
	if err != nil {
		return err
	}

	build := exec.CommandContext(
		ctx,
		"go",
		"build",
		"-C",
		tree,
		"-overlay",
		overlayFile,
		"-o",
		program,
		"./cmd/headroom",
	)
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the probe in %s: %w: %s", tree, err, output)
	}

	return nil
}
