package apiproxy

import (
	"flag"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

var leakConns = flag.Int("conns", 20000, "connections of TestNoLeak; 1000000 takes about five minutes")

// Connections leak nothing, however they end. The counts cover the whole process: clients, proxy and master.
func TestNoLeak(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-all runs it")
	}
	a := newMaster(t, "ma")
	r := start(t, Options{Interval: time.Second, ReadyInterval: time.Second}, a)
	r.state(a, Up)
	closed(t, r)
	files, goroutines, heap := held(t, r)
	before, began := resident(t), time.Now()
	carry(t, r, *leakConns)
	t.Logf("%d connections in %v", *leakConns, time.Since(began))
	eventually(t, "all descriptors and goroutines are given back", func() bool {
		d, g, _ := held(t, r)
		return d <= files+5 && g <= goroutines+5
	})
	d, g, now := held(t, r)
	t.Logf("before and after: %d, %d descriptors; %d, %d goroutines; heap %d, %d bytes; resident %d, %d bytes",
		files, d, goroutines, g, heap, now, before, resident(t))
	if now > heap+1<<20 {
		t.Errorf("the heap grew from %d to %d bytes", heap, now)
	}
}

// closed checks for leaked sockets with the GC disabled, so that finalizers cannot close them.
func closed(t *testing.T, r *running) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	carry(t, r, 100)
	eventually(t, "no connection is open", func() bool { return r.Status().Open == 0 })
	before := openSockets(t)
	carry(t, r, 900)
	eventually(t, "connections are closed", func() bool {
		return r.Status().Open == 0 && openSockets(t) <= before+5
	})
}

// carry makes n connections. The client resets a quarter, half-closes a quarter first, and simply closes the rest.
func carry(t *testing.T, r *running, n int) {
	var clients sync.WaitGroup
	var next, failed atomic.Int64
	for range 16 {
		clients.Go(func() {
			for i := next.Add(1); i <= int64(n); i = next.Add(1) {
				conn, err := net.Dial("tcp", r.at)
				if err != nil || !says(conn, ".") {
					failed.Add(1)
					continue
				}
				switch i % 4 {
				case 0:
					reset(conn.(*net.TCPConn))
				case 1:
					_ = conn.(*net.TCPConn).CloseWrite()
					_, _ = conn.Read(make([]byte, 8))
					fallthrough
				default:
					_ = conn.Close()
				}
			}
		})
	}
	clients.Wait()
	if n := failed.Load(); n > 0 {
		t.Errorf("%d connections failed", n)
	}
}

// held waits until the proxy has no connections and returns the process's resource usage.
func held(t *testing.T, r *running) (files, goroutines int, heap uint64) {
	t.Helper()
	eventually(t, "no connection is open", func() bool { return r.Status().Open == 0 })
	runtime.GC()
	runtime.GC() // collect what the first cycle's finalizers freed
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return descriptors(t), runtime.NumGoroutine(), stats.HeapAlloc
}

// resident returns the process's resident set size in bytes.
func resident(t *testing.T) int {
	t.Helper()
	stat, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		t.Fatal(err)
	}
	pages, err := strconv.Atoi(strings.Fields(string(stat))[1])
	if err != nil {
		t.Fatal(err)
	}
	return pages * os.Getpagesize()
}

func descriptors(t *testing.T) int { return len(links(t)) }

// openSockets counts only sockets, to exclude files that the test binary opens.
func openSockets(t *testing.T) int {
	return len(slices.DeleteFunc(links(t), func(link string) bool { return !strings.HasPrefix(link, "socket:") }))
}

// links returns the targets of the process's file descriptors.
func links(t *testing.T) (all []string) {
	t.Helper()
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if link, err := os.Readlink("/proc/self/fd/" + f.Name()); err == nil { // it may be closed by now
			all = append(all, link)
		}
	}
	return all
}

// At the limit, clients wait for a connection to end.
func TestLimit(t *testing.T) {
	a := newMaster(t, "ma")
	r := start(t, Options{MaxConns: 2}, a)
	first, _ := r.connect()
	r.connect()
	third := make(chan string)
	go func() { _, name := r.connect(); third <- name }()
	select {
	case <-third:
		t.Fatal("a third connection was carried")
	case <-time.After(100 * time.Millisecond):
	}
	_ = first.Close()
	if name := <-third; name != "ma" {
		t.Error(name)
	}
}

// When file descriptors run out, the proxy waits without spinning and does not mark any master as failed.
func TestNoDescriptors(t *testing.T) {
	a := newMaster(t, "ma")
	r := start(t, Options{Interval: time.Hour, ReadyInterval: time.Hour}, a)
	r.state(a, Up)
	var was syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &was); err != nil {
		t.Fatal(err)
	}
	r.connect()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	file := os.NewFile(uintptr(socket), "client")
	defer file.Close()
	none := was
	none.Cur = 0
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &none); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &was) }()
	if err := syscall.Connect(socket, sockaddr(t, r.at)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "accept fails", func() bool { return r.counter("failures_total", failAccept) >= 5 })
	if n := r.counter("failures_total", failAccept); n > 50 {
		t.Errorf("%v attempts", n)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &was); err != nil {
		t.Fatal(err)
	}
	conn, err := net.FileConn(file)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	if _, err := conn.Write([]byte(".")); err != nil {
		t.Fatal(err)
	}
	answer := make([]byte, 1)
	if n, err := conn.Read(answer); n != 1 || err != nil {
		t.Error(n, err)
	}
	if s := r.of(a).State; s != Up {
		t.Error(s)
	}
}

func sockaddr(t *testing.T, to string) syscall.Sockaddr {
	at, err := net.ResolveTCPAddr("tcp", to)
	if err != nil {
		t.Fatal(err)
	}
	return &syscall.SockaddrInet4{Addr: [4]byte(at.IP.To4()), Port: at.Port}
}
