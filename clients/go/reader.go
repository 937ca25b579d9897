package pgreplica

import (
	"io"
	"os"
	"runtime"
	"strings"
)

// A reader keeps pgx from calling a statement safe to retry although the statement was sent.
//
// MultiResultReader.NextResult of pgx 5.9 drops the error of its first read, and reads again. If that error has closed
// the connection, the result is "conn closed". pgconn.SafeToRetry is true of that, so database/sql repeats a statement
// that may be committed. A timeout closes nothing. So the first read gets a timeout, and the second the true error.
type reader struct {
	io.Reader
	failure error
}

func (r *reader) Read(buffer []byte) (int, error) {
	if r.failure != nil {
		return 0, r.failure
	}
	n, err := r.Reader.Read(buffer)
	if err != nil && isInNextResult() {
		r.failure = err
		return n, os.ErrDeadlineExceeded
	}
	return n, err
}

// Other callers must get no timeout: WaitForNotification would pass it on, and leave the connection open.
func isInNextResult() bool {
	var callers [16]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	for {
		frame, more := frames.Next()
		if found := strings.HasSuffix(frame.Function, "pgconn.(*MultiResultReader).NextResult"); found || !more {
			return found
		}
	}
}
