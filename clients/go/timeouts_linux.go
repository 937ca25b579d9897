//go:build !386

package pgreplica

import (
	"net"
	"syscall"
	"time"
	"unsafe"
)

const tcpUserTimeout = 18

// control returns false once the connection is closed.
func control(conn *net.TCPConn, use func(fd int)) bool {
	raw, err := conn.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { use(int(fd)) }) == nil
}

func userTimeout(conn *net.TCPConn) (millis int) {
	control(conn, func(fd int) { millis, _ = syscall.GetsockoptInt(fd, syscall.IPPROTO_TCP, tcpUserTimeout) })
	return max(millis, 0)
}

// The user timeout also ends a COPY that the server does not read. So it is off while such a host answers.
func keepUserTimeout(conn *net.TCPConn, millis int, every time.Duration) {
	isOpen := control(conn, func(fd int) {
		var info syscall.TCPInfo
		size := uint32(syscall.SizeofTCPInfo)
		_, _, _ = syscall.Syscall6(syscall.SYS_GETSOCKOPT, uintptr(fd), syscall.IPPROTO_TCP, syscall.TCP_INFO,
			uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
		wanted := millis
		// One probe may be on its way.
		if info.Backoff > 0 && info.Probes < 2 && (info.Unacked == 0 || info.Last_ack_recv <= info.Last_data_sent) {
			wanted = 0
		}
		_ = syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, tcpUserTimeout, wanted)
	})
	if isOpen && millis > 0 {
		time.AfterFunc(every, func() { keepUserTimeout(conn, millis, every) })
	}
}
