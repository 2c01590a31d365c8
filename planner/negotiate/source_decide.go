package negotiate

import "fmt"

// handleMigrationDone believes libvirt only if it reports success. After a failure the
// VM's state on both hosts decides.
func (s Source) handleMigrationDone(e MigrationDone) (Source, []Effect) {
	if e.VM != s.Record.VM || s.Phase != PhaseMigrating {
		return s, nil
	}
	if e.Err == "" {
		s.Local = LocalMigrated
		return s.enterCommitting("libvirt has migrated the VM")
	}
	s.Record.Interrupted = s.Record.Interrupted || e.ByChange
	if !s.Cancelled { // else libvirt only says that somebody did
		s.Failure = e.Err
	}
	return s.enterDeciding()
}

// enterDeciding forgets the earlier answers and asks again.
func (s Source) enterDeciding() (Source, []Effect) {
	s.Phase, s.Tries = PhaseDeciding, 0
	s.Local, s.Remote, s.StampWithdrawn = LocalUnknown, CopyUnknown, false
	s, effects := s.queryLocal()
	return s, append(effects, s.newTimer(TimerAsk, s.Timing.PollInterval))
}

// queryLocal asks libvirt for the VM's state here. Answers to earlier questions are
// ignored from then on.
func (s Source) queryLocal() (Source, []Effect) {
	s.LastQuery++
	effects := []Effect{QueryLocal{s.Record.VM, s.LastQuery}}
	if s.Phase == PhaseMigrating {
		effects = append(effects, s.newTimer(TimerAsk, s.Timing.PollInterval))
	}
	return s, effects
}

// repeatQueries asks both hosts again, because the VM may have changed on either.
func (s Source) repeatQueries(at Moment) (Source, []Effect) {
	alarm := s.newUndecidedAlarm()
	s.Tries++
	s.Local, s.Remote = LocalUnknown, CopyUnknown
	s, effects := s.queryLocal()
	effects = append(effects, s.newTimer(TimerAsk, max(s.Timing.PollInterval, s.Timing.resendDelay(s.Tries, at.Random))))
	if s.Tries == undecidedAlarmTries {
		effects = append(effects, alarm)
	}
	return s, effects
}

// newUndecidedAlarm describes a migration that has stayed in PhaseDeciding.
func (s Source) newUndecidedAlarm() Alarm {
	text := "the migration to %[1]s has failed, and it is not known yet on which host the VM is: it may be paused until libvirt here and " +
		"the agent there answer. If %[1]s is gone permanently, decide with `headroom orphans`"
	if s.Local == LocalMigrated && !s.Record.Offline {
		text = "the VM has left this host, and its only copy may be paused at %[1]s until both agents have recorded that. See `headroom orphans`"
	}
	return Alarm{VM: s.Record.VM, Until: UntilSettled, Text: fmt.Sprintf(text, s.Record.To)}
}

// undecidedAlarmTries is the number of unanswered rounds after which an operator is
// called. With the default timing they take up to 15 seconds.
const undecidedAlarmTries = 4

// handleStillRunning returns to PhaseMigrating.
func (s Source) handleStillRunning(e MigrationStillRunning) (Source, []Effect) {
	if e.VM != s.Record.VM || e.Query != s.LastQuery || (s.Phase != PhaseMigrating && s.Phase != PhaseDeciding) {
		return s, nil
	}
	effects := []Effect{s.newTimer(TimerAsk, s.Timing.PollInterval)}
	if s.Phase == PhaseDeciding && s.Record.CopyLimitMS > 0 {
		effects = append(effects, s.newTimer(TimerCopy, s.copyLimit()))
	}
	s.Phase, s.Tries, s.StampWithdrawn = PhaseMigrating, 0, false
	return s, effects
}

// handleLocalState continues with the VM's state here.
func (s Source) handleLocalState(e LocalState) (Source, []Effect) {
	if e.VM != s.Record.VM || e.Query != s.LastQuery {
		return s, nil
	}
	s.IsShutDown = e.IsShutDown && !s.Record.Discard // DestroyLocal looks like an operator's
	switch s.Phase {
	case PhaseMigrating: // the job has ended, and MigrationDone may never come
		s.Phase, s.Tries = PhaseDeciding, 0
		s.Local, s.Remote, s.StampWithdrawn = e.State, CopyUnknown, false
		s, effects := s.decide()
		if s.Phase == PhaseDeciding {
			effects = append(effects, s.newTimer(TimerAsk, s.Timing.PollInterval))
		}
		return s, effects
	case PhaseDeciding:
		s.Local = e.State
		return s.decide()
	case PhaseCommitting:
		return s.handleLocalWhileCommitting(e)
	case PhaseAborting:
		return s.handleLocalWhileAborting(e)
	}
	return s, nil
}

// decide acts only on facts. While one is missing it asks for it, and TimerAsk repeats
// the question.
//
// The token is withdrawn before the VM is declared to stay here. Otherwise libvirt
// might still begin a migration that this agent had started before it crashed, and
// move the VM away after Abort was sent.
func (s Source) decide() (Source, []Effect) {
	switch {
	case s.Local == LocalUnknown:
		return s, nil
	case (s.Local == LocalRunning || s.Local == LocalPaused) && !s.StampWithdrawn:
		return s, []Effect{s.withdrawStamp()}
	case s.Local == LocalRunning && s.Record.Offline:
		return s.enterAborting("the VM stays here")
	case s.Local == LocalRunning && s.Record.Guard != GuardPlain:
		return s.enterAborting("the VM runs here")
	}
	switch s.Remote {
	case CopyNone:
		if s.Local == LocalPaused && s.Record.Guard != GuardPaused && !s.NeverRan && !s.Record.Suspended {
			return s, s.alarmUnsafeResume()
		}
		return s.enterAborting("there is no copy at the destination")
	case CopyPaused, CopyRunning:
		return s.decideWithCopy()
	case CopyIncoming:
		if s.Local == LocalRunning {
			return s.enterAborting("the VM runs here, and the copy is not complete")
		}
		return s, nil
	}
	return s, []Effect{s.newSend(Status)}
}

// decideWithCopy decides when the copy at the destination is complete.
func (s Source) decideWithCopy() (Source, []Effect) {
	switch {
	case s.Local == LocalMigrated, s.Local == LocalGone && (s.Remote == CopyRunning || s.Record.Discard),
		s.Local == LocalGone && s.Record.Guard != GuardPaused: // libvirt lets such a copy run as soon as it is complete
		return s.enterCommitting("the copy at the destination is complete, and nothing is left here")
	case s.Local == LocalGone:
		// libvirt may have resumed the VM here before it died, and it may have
		// written to its disk since.
		return s.enterAborting("the VM died here, and the paused copy may be older than its disk")
	case s.Local == LocalRunning && s.Remote == CopyPaused:
		return s.enterAborting("the VM runs here, and the copy is paused")
	case s.Local == LocalRunning:
		return s, []Effect{s.runsTwiceAlarm()}
	}
	s.LastQuery++
	destroy := DestroyLocal{s.Record.VM, s.LastQuery}
	if s.Record.Discard {
		return s, []Effect{destroy}
	}
	s.Record.Discard = true
	return s, []Effect{PersistSource{s.Record}, destroy}
}

func (s Source) runsTwiceAlarm() Alarm {
	return Alarm{VM: s.Record.VM,
		Text: fmt.Sprintf("the VM runs here and at %s, and both write to its disk: destroy one of the two at once", s.Record.To)}
}

func (s Source) runsNowhereAlarm() Alarm {
	return Alarm{VM: s.Record.VM, Until: UntilRunning, Text: "the VM runs nowhere: start it here from its disk"}
}

// alarmUnsafeResume calls an operator. Without GuardPaused, a copy that is gone may
// have run and written to the VM's disk. The VM must not be resumed here then, because
// its memory is older than the disk.
func (s Source) alarmUnsafeResume() []Effect {
	if s.Tries > 0 {
		return nil
	}
	return []Effect{Alarm{VM: s.Record.VM, Until: UntilSettled,
		Text: fmt.Sprintf("the VM is paused here, and its copy at %s is gone but may have run. "+
			"If it surely did not run, continue the VM here with `headroom orphans resume`. "+
			"Otherwise destroy it here and start it from its disk", s.Record.To)}}
}

// enterCommitting decides that the copy is the VM. Nothing is left of the VM here.
func (s Source) enterCommitting(reason string) (Source, []Effect) {
	s.Phase, s.Tries = PhaseCommitting, 0
	s.Record.State, s.Record.Discard, s.Record.Resume = SourceCommitted, false, false
	s.Record.Reason = reason
	return s, []Effect{PersistSource{s.Record}, s.newSend(Commit), s.newTimer(TimerResend, s.Timing.ResendMin)}
}

// enterAborting decides that the VM stays here. It resumes a paused VM. If the VM is
// gone on both hosts, an operator has to start it.
func (s Source) enterAborting(reason string) (Source, []Effect) {
	s.Phase, s.Tries, s.AbortAcked, s.Contested = PhaseAborting, 0, false, false
	s.Record.State, s.Record.Discard = SourceAborted, false
	s.Record.Resume = (s.Local == LocalPaused || s.Local == LocalUnknown) && !s.Record.Suspended
	s.Record.Reason = reason
	if s.Failure != "" {
		s.Record.Reason += ": " + s.Failure
	}
	s = s.noteShutdown()
	effects := []Effect{PersistSource{s.Record}}
	if s.Record.Resume {
		s.LastQuery++
		effects = append(effects, ResumeLocal{s.Record.VM, s.LastQuery})
	}
	if s.isLost() {
		effects = append(effects, s.runsNowhereAlarm())
	}
	return s, append(effects, s.newSend(Abort), s.newTimer(TimerResend, s.Timing.ResendMin))
}

// noteShutdown makes a deliberate shutdown the reason of an abort. Neither host has failed.
func (s Source) noteShutdown() Source {
	if s.IsShutDown {
		s.Record.Reason, s.Record.Interrupted = "the VM was shut down during the copy", true
	}
	return s
}

// isLost reports whether a VM that stays here has lost its process against its owner's will.
func (s Source) isLost() bool { return s.isGoneHere() && !s.IsShutDown }

// giveUp ends an attempt before a migration was started. The VM runs here.
func (s Source) giveUp(reason string) (Source, []Effect) {
	if s.Phase == PhaseReserving {
		s.Record.State = SourceAborted
		return s.closeAttempt(OutcomeAborted, reason, s.newSend(Abort))
	}
	s.Local = LocalRunning
	s, effects := s.enterAborting(reason)
	return s, append(effects, s.withdrawStamp())
}
