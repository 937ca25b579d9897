// Writes rows until it is ended, and goes on after each error. PrintedClients runs this.
package main

import (
	"context"
	"log"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

func main() {
	url := os.Getenv("CLUSTER_URL")
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		log.Fatal(err)
	}
	dialer := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: time.Second}}
	dialer.Control = func(_, _ string, socket syscall.RawConn) error {
		const tcpUserTimeout = 18
		return socket.Control(func(fd uintptr) { syscall.SetsockoptInt(int(fd), syscall.SOL_TCP, tcpUserTimeout, 6000) })
	}
	config.ConnConfig.DialFunc = dialer.DialContext
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		log.Fatal(err)
	}
	for {
		if _, err := pool.Exec(context.Background(), "INSERT INTO followed (client) VALUES ('pgx')"); err != nil {
			log.Print(err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}
