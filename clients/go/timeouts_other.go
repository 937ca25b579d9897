//go:build !linux || 386

package pgreplica

import (
	"net"
	"time"
)

// These systems get only the keepalives.
func userTimeout(*net.TCPConn) int { return 0 }

func keepUserTimeout(*net.TCPConn, int, time.Duration) {}
