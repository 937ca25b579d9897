package pgreplica

import (
	"net"
	"syscall"
	"testing"
)

// A host that has rebooted resets the connection at the first keepalive.
func TestAYoungSessionProbesAServerThatHasChangedSinceItsAnswer(t *testing.T) {
	for _, change := range []string{"nothing", "timeline", "start"} {
		f := newFake(t)
		f.change(func() { f.primary.atLogin = func() { f.change(func() { f.primary.http = "closed" }) } })
		conn := connectTo(t, f.url())
		f.change(func() {
			switch f.primary.http = ""; change {
			case "timeline":
				f.timeline++
			case "start":
				f.primary.started++
			}
		})
		f.awaitQuestions()
		var idle int
		_ = must(conn.PgConn().Conn().(*socket).Conn.(*net.TCPConn).SyscallConn()).Control(func(fd uintptr) {
			idle = must(syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE))
		})
		expect(t, "keepalives after a change of "+change, idle == 1, change != "nothing")
		expectAt(t, conn, f.nodes[0])
		_ = conn.Close(t.Context())
	}
}
