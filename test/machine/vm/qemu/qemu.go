// Package qemu boots a disk in an emulated machine. It does not use KVM, so it runs wherever QEMU does. A test can cut a machine's power,
// or save its state and resume from it any number of times.
package qemu

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Options describes a machine. Dir and Disk are required.
type Options struct {
	Name   string // used in messages
	Dir    string // existing absolute directory for the console log and QEMU's sockets
	Disk   string // qcow2; written to
	Volume string // optional raw disk, attached as /dev/sda
	Tap    string // persistent TAP device in this network namespace; without it, the machine has no network
	MAC    string
	Memory int // MiB; 1024 when 0
	CPUs   int // 1 when 0
	// Arm64 emulates a Graviton 2, which boots by UEFI and cannot Sleep.
	Arm64 bool
	// EC2 makes the firmware identify itself as EC2. Without that, cloud-init does nothing.
	EC2 bool
	// Kernel and Initrd are files to boot directly, which saves firmware and boot loader time. Append is the kernel command line.
	Kernel, Initrd, Append string
	// State is a file written by Save, from which Resume continues. The disk must be unchanged since the save.
	State string
	// Line is called for every console line, without colours. A login prompt counts as a line. It must not block for long.
	Line func(string)
}

// Machine is a running or exited QEMU process. It is safe for concurrent use.
type Machine struct {
	Options
	cmd    *exec.Cmd
	ended  chan struct{} // closed when QEMU is gone and the console was read to its end
	errors strings.Builder
}

// Console returns the path of the console log, which covers all boots.
func (o *Options) Console() string { return filepath.Join(o.Dir, "console.log") }

func (o *Options) control() string { return filepath.Join(o.Dir, "qmp") }

// emulated is a CPU model without the instructions that Go's optimized code uses, because QEMU 7.2 emulates them slowly. Without them,
// hashing and signing are 1.5 times as fast, byte search 3 times, and TLS, which then uses ChaCha20, twice.
const emulated = "max,-avx,-avx2,-bmi1,-bmi2,-adx,-aes,-pclmulqdq"

// board returns QEMU's program, and the arguments that depend on the architecture.
func (o *Options) board() (program string, args []string) {
	if o.Arm64 {
		const firmware = "/usr/share/qemu-efi-aarch64/QEMU_EFI.fd"
		return "qemu-system-aarch64", []string{"-machine", "virt,gic-version=3", "-cpu", "neoverse-n1", "-bios", firmware}
	}
	return "qemu-system-x86_64", []string{"-machine", "q35", "-cpu", emulated, "-global", "ICH9-LPC.disable_s3=0"}
}

func (o *Options) args() []string {
	args := []string{
		"-accel", "tcg,thread=multi", "-smp", strconv.Itoa(max(o.CPUs, 1)), "-m", strconv.Itoa(o.Memory),
		"-nodefaults", "-no-user-config", "-display", "none", "-no-reboot",
		// Flushed writes are in the host's page cache and outlive QEMU. Unflushed writes are in the guest's memory.
		"-drive", "file=" + o.Disk + ",if=none,id=disk,format=qcow2,cache=writeback", "-device", "virtio-blk-pci,drive=disk,bootindex=1",
		"-object", "rng-random,id=random,filename=/dev/urandom", "-device", "virtio-rng-pci,rng=random",
		"-chardev", "stdio,id=console,signal=off", "-serial", "chardev:console",
		"-qmp", "unix:" + o.control() + ",server=on,wait=off",
	}
	if o.Tap != "" {
		args = append(args, "-netdev", "tap,id=net,ifname="+o.Tap+",script=no,downscript=no", "-device", "virtio-net-pci,netdev=net,mac="+o.MAC+",romfile=")
	}
	if o.Volume != "" {
		args = append(args, "-drive", "file="+o.Volume+",if=none,id=volume,format=raw,cache=writeback",
			"-device", "virtio-scsi-pci", "-device", "scsi-hd,drive=volume")
	}
	if o.EC2 {
		const uuid = "ec2f1a2b-3c4d-4e5f-8a6b-7c8d9e0f1a2b" // the serial number is the same
		args = append(args, "-smbios", "type=1,manufacturer=Amazon EC2,product=m5.large,uuid="+uuid+",serial="+uuid)
	}
	if o.Kernel != "" {
		args = append(args, "-kernel", o.Kernel, "-initrd", o.Initrd, "-append", o.Append)
	}
	if o.State != "" {
		args = append(args, "-incoming", "exec:cat "+o.State)
	}
	return args
}

// Start turns the machine on.
func Start(o Options) (*Machine, error) {
	if o.Memory == 0 {
		o.Memory = 1024
	}
	if o.Line == nil {
		o.Line = func(string) {}
	}
	log, err := os.OpenFile(o.Console(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, fmt.Errorf("vm %s: %w", o.Name, err)
	}
	m := &Machine{Options: o, ended: make(chan struct{})}
	program, board := o.board()
	m.cmd = exec.Command(program, append(board, o.args()...)...)
	m.cmd.Stderr = &m.errors
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	console, err := m.cmd.StdoutPipe()
	if err == nil {
		err = m.cmd.Start()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("vm %s: %w", o.Name, err), log.Close())
	}
	go func() {
		defer close(m.ended)
		defer log.Close()
		listen(io.TeeReader(console, log), o.Line)
		_ = m.cmd.Wait() // ProcessState has the exit status
	}()
	return m, nil
}

// Resume continues a machine that was started with State, from where Save paused it.
func (m *Machine) Resume(ctx context.Context) error {
	control, err := m.dial(ctx)
	if err != nil {
		return err
	}
	defer control.Close()
	if err := m.until(ctx, control, func(state string) bool { return state != "inmigrate" }); err != nil {
		return err
	}
	if err := control.do("cont", nil); err != nil {
		return fmt.Errorf("vm %s: resume: %w", m.Name, err)
	}
	return nil
}

// Cut cuts the machine's power and waits until QEMU has exited.
func (m *Machine) Cut() {
	_ = m.cmd.Process.Kill() // it may have ended already
	<-m.ended
}

// Kill is like Cut but does not wait. The machine sends nothing afterwards.
func (m *Machine) Kill() { _ = m.cmd.Process.Kill() }

// Used returns the machine's CPU time. The machine must be off.
func (m *Machine) Used() time.Duration {
	return m.cmd.ProcessState.UserTime() + m.cmd.ProcessState.SystemTime()
}

// Ended is closed when the machine is off.
func (m *Machine) Ended() <-chan struct{} { return m.ended }

// Err describes how QEMU exited. The machine must be off.
func (m *Machine) Err() error {
	return fmt.Errorf("vm %s: QEMU: %s: %s", m.Name, m.cmd.ProcessState, strings.TrimSpace(m.errors.String()))
}

// PowerOff presses the power button and waits until the machine is off.
func (m *Machine) PowerOff(ctx context.Context) error {
	control, err := m.dial(ctx)
	if err != nil {
		return err
	}
	defer control.Close()
	if err := control.do("system_powerdown", nil); err != nil {
		return fmt.Errorf("vm %s: %w", m.Name, err)
	}
	select {
	case <-m.ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("vm %s does not shut down: %w", m.Name, context.Cause(ctx))
	}
}

// Sleep presses the sleep key and waits until the machine is suspended. Its memory is kept and its clocks stop.
func (m *Machine) Sleep(ctx context.Context) error {
	control, err := m.dial(ctx)
	if err != nil {
		return err
	}
	defer control.Close()
	if err := control.do("send-key", map[string]any{"keys": []any{map[string]string{"type": "qcode", "data": "sleep"}}}); err != nil {
		return fmt.Errorf("vm %s: sleep: %w", m.Name, err)
	}
	return m.until(ctx, control, func(state string) bool { return state == "suspended" })
}

// Wake wakes a suspended machine.
func (m *Machine) Wake(ctx context.Context) error {
	control, err := m.dial(ctx)
	if err != nil {
		return err
	}
	defer control.Close()
	if err := control.do("system_wakeup", nil); err != nil {
		return fmt.Errorf("vm %s: wake: %w", m.Name, err)
	}
	return m.until(ctx, control, func(state string) bool { return state == "running" })
}

// until waits for a state of the machine.
func (m *Machine) until(ctx context.Context, control *control, wanted func(state string) bool) error {
	for {
		var run struct{ Status string }
		if err := control.ask("query-status", nil, &run); err != nil {
			return fmt.Errorf("vm %s: %w", m.Name, err)
		}
		if wanted(run.Status) {
			return nil
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("vm %s stays %s: %w", m.Name, run.Status, context.Cause(ctx))
		}
	}
}

// Save pauses the machine, writes its state to a file, and kills it. The disk then matches the saved state.
func (m *Machine) Save(ctx context.Context, path string) error {
	control, err := m.dial(ctx)
	if err != nil {
		return err
	}
	defer control.Close()
	for _, step := range []struct {
		command   string
		arguments any
	}{
		{"stop", nil},
		{"migrate-set-parameters", map[string]any{"max-bandwidth": int64(1) << 40}},
		{"migrate", map[string]any{"uri": "exec:cat >" + path}},
	} {
		if err := control.do(step.command, step.arguments); err != nil {
			return fmt.Errorf("vm %s: save: %w", m.Name, err)
		}
	}
	for {
		var migration struct{ Status string }
		if err := control.ask("query-migrate", nil, &migration); err != nil {
			return fmt.Errorf("vm %s: save: %w", m.Name, err)
		}
		switch migration.Status {
		case "completed":
			m.Cut()
			return nil
		case "failed", "cancelled":
			return fmt.Errorf("vm %s: save: %s", m.Name, migration.Status)
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("vm %s: save: %w", m.Name, context.Cause(ctx))
		}
	}
}
