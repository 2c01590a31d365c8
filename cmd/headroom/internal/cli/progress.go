package cli

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/mattn/go-isatty"
)

const eraseLine = "\r\033[K"

// ShowProgress shows an activity and its duration, from its first second on, if w is a terminal. The function that it
// returns erases that line.
func ShowProgress(w io.Writer, activity string) (end func()) {
	if f, isFile := w.(*os.File); !isFile || !isatty.IsTerminal(f.Fd()) || os.Getenv("TERM") == "dumb" {
		return func() {}
	}
	return drawProgress(w, activity)
}

func drawProgress(w io.Writer, activity string) (end func()) {
	began, ended := time.Now(), make(chan struct{})
	var drawing sync.WaitGroup
	isDrawn := false
	drawing.Go(func() {
		for {
			select {
			case <-time.After(time.Second):
				fmt.Fprintf(w, "%s%s... %.0f s", eraseLine, activity, time.Since(began).Seconds())
				isDrawn = true
			case <-ended:
				return
			}
		}
	})
	return func() {
		close(ended)
		drawing.Wait()
		if isDrawn {
			fmt.Fprint(w, eraseLine)
		}
	}
}
