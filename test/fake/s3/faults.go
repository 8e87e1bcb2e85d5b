package s3

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/gofiber/fiber/v3"
	"golang.org/x/sys/unix"

	"rekindle/test/fake/faults"
)

// Fault describes a failure and the requests it applies to. Empty fields match everything:
//
//	s3.Fault{Method: "PUT", Path: "/store/pki/*", Conditional: true, Count: 1, Do: s3.Lost}
type Fault struct {
	Method      string
	Path        string // /bucket/key; a trailing * matches any suffix
	Query       string // a parameter name ("uploads"), or name and value ("partNumber=2")
	AccessKeyID string // the caller
	Conditional bool   // only requests with If-Match or If-None-Match

	Skip        int     // number of matching requests to let through first
	Count       int     // maximum number of hits; 0 means no limit
	Probability float64 // chance of hitting a matching request; 0 means always

	Do Effect
}

// Effect is what a fault does. If several faults match a request, the first wins.
type Effect struct {
	name      string
	status    int
	code      string
	lost      bool // no answer at all
	performed bool // the server still performs the request
	delay     time.Duration
	rate      int   // bytes a second, for the rest of the connection
	body      int64 // close the connection after this many body bytes: of the response if performed, else of the request
}

var (
	// Conflict answers 409, as S3 does to one of two concurrent conditional writes. The client cannot tell which succeeded.
	Conflict = Effect{name: "conflict", status: http.StatusConflict, code: "ConditionalRequestConflict"}
	// Refused answers 412 without looking at the condition.
	Refused = Effect{name: "refused", status: http.StatusPreconditionFailed, code: "PreconditionFailed"}
	// Deny answers 403.
	Deny = Effect{name: "deny", status: http.StatusForbidden, code: "AccessDenied"}
	// ServerError answers 500 without performing the request.
	ServerError = Effect{name: "server error", status: http.StatusInternalServerError, code: "InternalError"}
	// NotImplemented answers 501, as S3-compatible stores do for a feature that they lack.
	NotImplemented = Effect{name: "not implemented", status: http.StatusNotImplemented, code: "NotImplemented"}
	// SlowDown answers 503 without performing the request.
	SlowDown = Effect{name: "slow down", status: http.StatusServiceUnavailable, code: "SlowDown"}
	// ErrorAfter performs the request and then answers 500.
	ErrorAfter = Effect{name: "error after", status: http.StatusInternalServerError, code: "InternalError", performed: true}
	// Reset closes the connection without performing the request.
	Reset = Effect{name: "reset", lost: true}
	// Lost performs the request and then closes the connection without answering.
	Lost = Effect{name: "lost", lost: true, performed: true}
)

// Latency delays the request.
func Latency(d time.Duration) Effect {
	return Effect{name: fmt.Sprintf("latency %v", d), delay: d, performed: true}
}

// Paced is Latency on a connection that delivers at most so many bytes a second, as one to S3 does.
func Paced(d time.Duration, rate int) Effect {
	e := Latency(d)
	e.rate = rate
	return e
}

// pace has the kernel limit a connection.
func pace(conn net.Conn, rate int) error {
	if secure, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = secure.NetConn()
	}
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return fmt.Errorf("a %T cannot be paced", conn)
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	errControl := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MAX_PACING_RATE, rate) })
	return errors.Join(errControl, err)
}

// CutAfter reads part of the request body and closes the connection without performing the request.
func CutAfter(bytes int64) Effect {
	return Effect{name: fmt.Sprintf("cut after %d bytes", bytes), lost: true, body: bytes}
}

// Truncate closes the connection after part of the response body. Buffered bytes may be lost too.
func Truncate(bytes int64) Effect {
	return Effect{name: fmt.Sprintf("truncated to %d bytes", bytes), performed: true, body: bytes}
}

// act serves a request with the effect applied. The zero Effect serves it normally.
func (e Effect) act(c fiber.Ctx, serve func(fiber.Ctx) error) error {
	if e.rate > 0 {
		if err := pace(c.RequestCtx().Conn(), e.rate); err != nil {
			return err
		}
	}
	if e.delay > 0 {
		timer := time.NewTimer(e.delay)
		defer timer.Stop()
		<-timer.C
	}
	if e.body > 0 && !e.performed {
		_, _ = io.CopyN(io.Discard, c.Request().BodyStream(), e.body)
	}
	if e.status != 0 && !e.performed && c.Request().IsBodyStream() {
		// Closing with an unread body resets the connection, and the client would retry without ever seeing the status.
		_, _ = io.Copy(io.Discard, c.Request().BodyStream())
	}
	if e.performed || e.name == "" {
		if err := serve(c); err != nil {
			return err
		}
	}
	switch {
	case e.body > 0 && e.performed:
		return truncate(c, e.body)
	case e.lost: // the caller closes the connection
	case e.status != 0:
		return e.refuse(c)
	}
	return nil
}

// refuse replaces any response with the effect's error.
func (e Effect) refuse(c fiber.Ctx) error {
	c.Response().Reset()
	c.Set("Content-Type", "application/xml")
	return c.Status(e.status).SendString(fmt.Sprintf("<Error><Code>%s</Code><Message>a fault of the test: %s</Message></Error>", e.code, e.name))
}

// truncate cuts the response body short but keeps its Content-Length.
func truncate(c fiber.Ctx, bytes int64) error {
	r := c.Response()
	if !r.IsBodyStream() {
		return errors.New("only a streamed body can be cut")
	}
	start, err := io.ReadAll(io.LimitReader(r.BodyStream(), bytes))
	if err != nil {
		return err
	}
	r.ImmediateHeaderFlush = true
	r.SetBodyStream(strings.NewReader(string(start)), r.Header.ContentLength())
	return nil
}

// Faults are the faults of one server.
type Faults = faults.Set[Fault]

// ActiveFault is a fault that was added.
type ActiveFault = faults.Active[Fault]

// Odds implements faults.Fault.
func (f Fault) Odds() faults.Odds {
	return faults.Odds{Skip: f.Skip, Count: f.Count, Probability: f.Probability}
}

func (r Request) concernedBy(f Fault) bool {
	asked := func(parameter string) bool {
		name, _, _ := strings.Cut(parameter, "=")
		return parameter == f.Query || name == f.Query
	}

	switch {
	case f.Method != "" && f.Method != r.Method,
		f.Query != "" && !slices.ContainsFunc(strings.Split(r.Query, "&"), asked),
		f.AccessKeyID != "" && f.AccessKeyID != r.AccessKeyID,
		f.Conditional && r.IfMatch == "" && r.IfNoneMatch == "":
		return false
	}
	return faults.MatchPath(f.Path, r.Path)
}
