//go:build !386

package pgreplica

import (
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

func optionsOf(conn *pgx.Conn) (values [3]int) {
	control(conn.PgConn().Conn().(*socket).Conn.(*net.TCPConn), func(fd int) {
		for i, option := range []int{tcpUserTimeout, syscall.TCP_KEEPIDLE, syscall.TCP_KEEPINTVL} {
			values[i] = must(syscall.GetsockoptInt(fd, syscall.IPPROTO_TCP, option))
		}
	})
	return values
}

func TestASessionHasTheTimeoutsOfLibpqsStringUnlessTheURLHasOthers(t *testing.T) {
	f := newFake(t)
	expect(t, "timeouts", optionsOf(connectTo(t, f.url())), [3]int{6000, 2, 1})
	expect(t, "timeouts", optionsOf(connectTo(t, f.url()+"&tcp_user_timeout=0&keepalives_idle=9")), [3]int{0, 9, 1})
}

// In the control, the user timeout stays on.
func TestAServerThatReadsSlowlyKeepsItsSession(t *testing.T) {
	f, large := newFake(t), strings.Repeat(" ", 30_000_000)
	conn, control := connectTo(t, f.url()+"&tcp_user_timeout=1200"), connectTo(t, f.url()+"&tcp_user_timeout=0")
	keepUserTimeout(control.PgConn().Conn().(*socket).Conn.(*net.TCPConn), 1200, time.Hour)
	f.change(func() { f.primary.readsAfter = 3 * time.Second })
	for _, each := range []*pgx.Conn{conn, control} {
		must(each.Exec(t.Context(), "INSERT"))
		_, err := each.Exec(t.Context(), large)
		expect(t, "the statement has failed", err != nil, each == control)
	}
	await(t, "the timeout is back", func() bool { return optionsOf(conn)[0] == 1200 })
}
