package pgreplica

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// The timeouts end a wait for a lost host wherever the library is blind. They have libpq's names and units.
type timeouts map[string]int

// takeTimeouts removes them from the parameters that pgx would send to the server.
func takeTimeouts(parameters map[string]string) (timeouts, error) {
	t := timeouts{}
	for _, name := range []string{
		"tcp_user_timeout", "keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count",
	} {
		if text, ok := parameters[name]; ok {
			value, err := strconv.ParseUint(text, 10, 31)
			if err != nil {
				return nil, fmt.Errorf("%s must be a number, not %q", name, text)
			}
			t[name] = int(value)
			delete(parameters, name)
		}
	}
	return t, nil
}

func (t timeouts) or(name string, usual int) int {
	if value, ok := t[name]; ok {
		return value
	}
	return usual
}

// around gives each connection of dial the timeouts of the manual's string for libpq, unless the URL has others, or dial
// has set a user timeout itself.
func (t timeouts) around(dial pgconn.DialFunc) pgconn.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if tcp, ok := conn.(*net.TCPConn); ok && err == nil && t.or("keepalives", 1) != 0 {
			millis := userTimeout(tcp)
			if millis == 0 || len(t) > 0 {
				millis = t.or("tcp_user_timeout", 6000)
				_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{
					Enable:   true,
					Idle:     time.Duration(t.or("keepalives_idle", 2)) * time.Second,
					Interval: time.Duration(t.or("keepalives_interval", 1)) * time.Second,
					Count:    t.or("keepalives_count", -1),
				})
			}
			keepUserTimeout(tcp, millis, calmTime)
		}
		return conn, err
	}
}
