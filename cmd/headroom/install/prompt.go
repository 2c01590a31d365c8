package install

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"headroom/cmd/headroom/cli"
)

const maxAnswer = 1024

// Prompt asks the administrator.
type Prompt struct {
	In           io.Reader
	Out          io.Writer
	lastPassword string
	// answers keeps what a pipe has delivered for the next question.
	answers *bufio.Reader
}

// Confirm fails unless the answer is yes.
func (p *Prompt) Confirm(ctx context.Context) error {
	isYes, err := p.askYesOrNo(ctx, "Continue?")
	if err == nil && !isYes {
		return errors.New("nothing was changed: answer y, or add --yes")
	}
	return err
}

// askYesOrNo takes the end of the input for no. It fails only if it is interrupted.
func (p *Prompt) askYesOrNo(ctx context.Context, question string) (bool, error) {
	if p.answers == nil {
		p.answers = bufio.NewReader(io.LimitReader(p.In, maxAnswer))
	}
	fmt.Fprint(p.Out, "\n"+question+" [y/N] ")

	var line string
	err := cli.RunUntilInterrupted(ctx, func() error {
		var errRead error
		if line, errRead = p.answers.ReadString('\n'); errRead != nil {
			fmt.Fprintln(p.Out)
		}
		return nil
	})
	if err != nil {
		return false, err
	}

	answer := strings.ToLower(strings.TrimSpace(line))
	return answer == "y" || answer == "yes", nil
}

// AskPassword reads a password for sudo without showing it. No host gets the password of another unless the user says so.
func (p *Prompt) AskPassword(ctx context.Context, target string, isRetry bool) (string, error) {
	errNoTerminal := errors.New("sudo needs a password: run the command in a terminal, or name the host as root@HOST")
	terminal, ok := p.In.(*os.File)
	if !ok {
		return "", errNoTerminal
	}
	fd := int(terminal.Fd())
	state, err := term.GetState(fd)
	if err != nil {
		return "", errNoTerminal
	}
	defer func() { _ = term.Restore(fd, state) }() // Ctrl-C would leave the echo off
	if isRetry {
		fmt.Fprintln(p.Out, "sudo has refused that password.")
		p.lastPassword = ""
	}
	hint := ""
	if p.lastPassword != "" {
		hint = " (Enter repeats the last one)"
	}
	fmt.Fprintf(p.Out, "Password for sudo on %s%s: ", target, hint)
	var password []byte
	err = cli.RunUntilInterrupted(ctx, func() (err error) {
		password, err = term.ReadPassword(fd)
		return err
	})
	fmt.Fprintln(p.Out)
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	p.lastPassword = cmp.Or(string(password), p.lastPassword)
	return p.lastPassword, nil
}
