package main

import (
	"errors"
	"time"

	"github.com/spf13/pflag"

	"headroom/agent/units"
)

// durationValue is a flag with a duration, written as in the configuration.
type durationValue time.Duration

// addDuration adds a flag for a duration that is not negative.
func addDuration(f *pflag.FlagSet, to *time.Duration, name string, initial time.Duration, usage string) {
	*to = initial
	f.Var((*durationValue)(to), name, usage)
}

func (d *durationValue) Type() string { return "duration" }

func (d *durationValue) String() string {
	if *d == 0 {
		return "0" // so that the help shows no default
	}
	return units.FormatDuration(time.Duration(*d))
}

func (d *durationValue) Set(text string) error {
	v, err := units.ParseDuration(text)
	if err != nil {
		return err
	}
	if v < 0 {
		return errors.New("it must not be negative")
	}
	*d = durationValue(v)
	return nil
}
