package repair

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd/member"
	"rekindle/agent/status/reasons"
)

func TestOnlyMasterRebootsOnceAndIsReplaced(t *testing.T) {
	alone(t, config.HealthReplace, func(l *lone) {
		l.suffer(etcdFails, 5*time.Minute+40*time.Second)
		l.restart("first")
		pass(long)
		l.want("reboot 5, replace 10", "its instance ends")
	})
}

func TestOnlyMasterDoesNotRebootInALoop(t *testing.T) {
	alone(t, config.HealthRepair, func(l *lone) {
		for range 4 {
			l.suffer(etcdFails, 20*time.Minute)
			l.restart("first")
			l.suffer(troubles{}, time.Minute)
		}
		l.suffer(etcdFails, 20*time.Minute)
		l.want("reboot 5", "health.mode does not let the agent")
	})
}

func TestARebootThatCuresGivesTheNextFailureItsWholeTime(t *testing.T) {
	alone(t, config.HealthReplace, func(l *lone) {
		l.suffer(etcdFails, 5*time.Minute+40*time.Second)
		l.restart("first")
		l.suffer(troubles{}, 14*time.Minute)
		l.suffer(etcdFails, long)
		l.want("reboot 5, replace 30", "")
	})
}

func TestARebootThatCannotBeRecordedIsLeftOut(t *testing.T) {
	alone(t, config.HealthReplace, func(l *lone) {
		path := filepath.Join(l.root, historyPath)
		if err := errors.Join(os.Remove(path), os.MkdirAll(filepath.Join(path, "in the way"), 0o755)); err != nil {
			l.Fatal(err)
		}
		l.suffer(etcdFails, long)
		l.want("replace 10", "")
	})
}

func TestAFailedDiskIsReplacedWithoutAReboot(t *testing.T) {
	alone(t, config.HealthReplace, func(l *lone) {
		l.suffer(troubles{failing: "disk etcd api-server", save: member.ErrSilent}, long)
		l.want("replace 10", "")
	})
}

func TestAMasterThatServesDoesNotReboot(t *testing.T) {
	for mode, want := range map[string]string{config.HealthRepair: "", config.HealthReplace: "replace 10"} {
		alone(t, mode, func(l *lone) {
			l.suffer(troubles{failing: "containerd kubelet"}, long)
			l.want(want, "")
		})
	}
}

func TestOnlyMasterWithAnExcuse(t *testing.T) {
	for name, c := range map[string]struct {
		troubles
		says string
	}{
		"an outage of S3 or EC2":  {troubles{failing: "api-server", check: errHung}, ""},
		"an outage of KMS":        {troubles{failing: "api-server encryption"}, "while the check encryption fails"},
		"a full disk":             {troubles{failing: "etcd disk-space"}, "while the check disk-space fails"},
		"a slow restore":          {troubles{failing: "etcd", check: member.ErrUnsettled}, "while etcd is being restored"},
		"a turn, or a long drain": {troubles{failing: "api-server", busy: true}, "while planned work"},
		"Standby":                 {troubles{failing: "api-server", standby: true}, "while its instance is in Standby"},
		"other masters":           {troubles{failing: "etcd", check: member.ErrNotAlone}, "masters cannot see the request"},
	} {
		t.Run(name, func(t *testing.T) {
			alone(t, config.HealthReplace, func(l *lone) {
				l.suffer(c.troubles, long)
				l.want("", c.says)
				if !errors.Is(c.check, member.ErrNotAlone) { // the API server takes a while to follow
					l.suffer(troubles{failing: "api-server"}, 4*time.Minute)
				}
				l.suffer(troubles{}, long)
				l.want("", "")
			})
		})
	}
}

// The store is away while the machine reboots, so its boot waits. etcd must get its time afterwards.
func TestALateBootGetsItsTime(t *testing.T) {
	alone(t, config.HealthReplace, func(l *lone) {
		l.suffer(etcdFails, 6*time.Minute)
		l.stop()
		pass(long)
		l.start("first")
		pass(2 * time.Minute)
		l.suffer(troubles{}, long)
		l.want("reboot 5", "")
	})
}

func TestWhatNeverWorkedWithAPublicationIsNotCured(t *testing.T) {
	alone(t, config.HealthReplace, func(l *lone) {
		l.suffer(etcdFails, time.Minute)
		l.restart("second")
		pass(long)
		l.want("", "has not worked here with this publication")
	})
}

func TestAFailureJustAfterTheBootIsCured(t *testing.T) {
	alone(t, config.HealthReplace, func(l *lone) {
		l.suffer(etcdFails, time.Second)
		l.restart("second")
		pass(5 * time.Second)
		l.base.Recorder.Ready()
		pass(long)
		l.want("reboot 5, replace 10", "")
	})
}

func TestOnlyMasterKeepsWritesThatTheStoreLacks(t *testing.T) {
	const lacks = "the store may lack writes of etcd"
	failed := troubles{failing: "disk etcd", save: member.ErrSilent}
	warns := func(reason reasons.Reason) func(*lone) {
		return func(l *lone) {
			l.base.Recorder.Warn(reason, "", "it is so")
			l.suffer(troubles{failing: "disk"}, long)
		}
	}
	for name, c := range map[string]struct {
		story func(*lone)
		says  string
	}{
		"they cannot be stored": {func(l *lone) { l.suffer(troubles{failing: "disk", save: member.ErrBehind}, long) }, "does not have all"},
		"there is no backup":    {func(l *lone) { l.suffer(troubles{failing: "disk", save: member.ErrUnprotected}, long) }, "has no backup"},
		"the deltas lagged": {func(l *lone) {
			l.suffer(troubles{lags: true}, 2*time.Minute)
			l.write()
			l.suffer(failed, long)
		}, lacks},
		"the deltas lagged before an agent's restart": {func(l *lone) {
			l.suffer(troubles{lags: true}, 2*time.Minute)
			l.write()
			l.suffer(failed, time.Minute)
			l.restart("first")
			pass(long)
		}, lacks},
		"an agent began without the store, and so never warned": {func(l *lone) {
			l.unproved = true
			l.suffer(troubles{check: errHung}, time.Second)
			l.restart("first")
			pass(3 * time.Hour)

			l.kill() // a reset, which erases /run
			l.write()
			if err := os.RemoveAll(filepath.Join(l.root, "run")); err != nil {
				l.Fatal(err)
			}
			l.suffer(failed, time.Minute)
			l.start("first")
			pass(long)
		}, lacks},
		"etcd ran without an agent": {func(l *lone) {
			l.stop()
			pass(time.Hour)
			l.write()
			l.suffer(failed, time.Minute)
			l.start("first")
			pass(long)
		}, lacks},
		"etcd ran after the agent was killed": {func(l *lone) {
			l.kill()
			pass(time.Hour)
			l.write()
			l.suffer(failed, time.Minute)
			l.start("first")
			pass(long)
		}, lacks},
		"etcd recovered without an agent, and failed again": {func(l *lone) {
			l.suffer(failed, time.Minute)
			l.stop()
			pass(time.Hour)
			l.write()
			l.start("first")
			pass(long)
		}, lacks},
		"etcd did so within minutes": {func(l *lone) {
			l.suffer(failed, time.Minute)
			l.stop()
			pass(4 * time.Minute)
			l.write()
			l.start("first")
			pass(long)
		}, lacks},
		"etcd recovered in an outage of S3, and failed again": {func(l *lone) {
			l.suffer(failed, time.Minute)
			l.suffer(troubles{check: errHung}, 2*time.Minute)
			l.write()
			l.suffer(failed, long)
		}, lacks},
		"the time of etcd's log is unknown": {func(l *lone) {
			l.stop()
			l.suffer(failed, time.Hour)
			l.start("first")
			pass(long)
		}, lacks},
		"the audit log is not uploaded": {warns(reasons.AuditLogNotUploaded), "save the audit log"},
		"data was set aside":            {warns(reasons.EtcdDataSetAside), "delete that data"},
		"the store lacks a file":        {func(l *lone) { l.suffer(troubles{failing: "disk", faults: []string{"no kubelet"}}, long) }, "might not boot"},
	} {
		t.Run(name, func(t *testing.T) {
			alone(t, config.HealthReplace, func(l *lone) {
				c.story(l)
				l.want("", c.says)
			})
		})
	}
}

func TestOnlyMasterIsReplacedOnceTheStoreHasCaughtUp(t *testing.T) {
	alone(t, config.HealthReplace, func(l *lone) {
		l.suffer(troubles{lags: true}, 5*time.Minute)
		l.suffer(troubles{}, time.Second)
		l.restart("first")
		pass(15 * time.Second) // a delta is stored between two rounds of checks
		l.write()

		l.began = time.Now()
		l.suffer(troubles{failing: "disk etcd", save: member.ErrSilent}, long)
		l.want("replace 10", "")
	})
}

// A member that fails still writes elections and expired leases to its log, also after the reboot.
func TestWritesOfAFailingEtcdDoNotKeepTheMachine(t *testing.T) {
	alone(t, config.HealthReplace, func(l *lone) {
		l.suffer(troubles{failing: "etcd api-server", save: member.ErrSilent}, 6*time.Minute)
		l.stop()
		pass(2 * time.Minute)
		l.write()
		l.start("first")
		pass(long)
		l.want("reboot 5, replace 11", "")
	})
}

// A shutdown stores the last writes and stops etcd, so the time without an agent adds none.
func TestOnlyMasterIsReplacedIfEtcdFailsAfterAShutdown(t *testing.T) {
	alone(t, config.HealthReplace, func(l *lone) {
		l.write()
		l.base.Ending.Store(true)
		l.stop()
		l.suffer(troubles{failing: "disk etcd", save: member.ErrSilent}, time.Hour)

		l.began = time.Now()
		l.start("first")
		pass(long)
		l.want("replace 10", "")
	})
}

// Each reset has cured the machine, and one cause can reset many.
func TestAMachineThatKeepsHangingIsReportedAndKept(t *testing.T) {
	for orderly, want := range map[bool]string{true: "", false: "was reset 3 times"} {
		alone(t, config.HealthReplace, func(l *lone) {
			for range maxResets {
				pass(4 * time.Minute)
				path := filepath.Join(l.root, historyPath)
				before, err := os.ReadFile(path)
				l.stop()
				if !orderly {
					err = errors.Join(err, os.WriteFile(path, before, 0o600))
				}
				if err != nil {
					l.Fatal(err)
				}
				pass(2 * time.Minute)
				l.start("first")
			}
			pass(long)
			l.want("", want)
		})
	}
}
