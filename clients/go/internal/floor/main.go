//go:build linux

// Command floor is the application of PlainDriverFloorTest, which describes it. With PLAIN=1 it uses plain pgx with the
// dialer of docs/clients.md.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"pgreplica"
)

const pause = 200 * time.Millisecond

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func manualsDialer() *net.Dialer {
	const tcpUserTimeout = 18
	return &net.Dialer{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: time.Second},
		Control: func(_, _ string, socket syscall.RawConn) error {
			return socket.Control(func(fd uintptr) {
				_ = syscall.SetsockoptInt(int(fd), syscall.SOL_TCP, tcpUserTimeout, 6000)
			})
		},
	}
}

func main() {
	ctx, config := context.Background(), must(pgxpool.ParseConfig(os.Getenv("CLUSTER_URL")))
	prefix, connect, newPool := "go_", pgreplica.ConnectConfig, pgreplica.NewPoolWithConfig
	if os.Getenv("PLAIN") != "" {
		prefix, connect, newPool = "pgx_", pgx.ConnectConfig, pgxpool.NewWithConfig
		config.ConnConfig.DialFunc = manualsDialer().DialContext
	}
	insert := func(name string) string { return "INSERT INTO orders (client) VALUES ('" + prefix + name + "')" }
	for _, name := range []string{"kept", "login"} {
		go func() {
			for ; ; time.Sleep(pause) {
				conn, err := connect(ctx, config.ConnConfig.Copy())
				if err != nil {
					continue
				}
				for _, err = conn.Exec(ctx, insert(name)); err == nil && name == "kept"; time.Sleep(pause) {
					_, err = conn.Exec(ctx, insert(name))
				}
				if err != nil {
					fmt.Println("caught", name)
				}
				_ = conn.Close(ctx)
			}
		}()
	}
	pool := must(newPool(ctx, config.Copy()))
	go func() {
		for range time.Tick(pause) {
			go func() {
				request, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				_, _ = pool.Exec(request, insert("cancel"))
			}()
		}
	}()
	go func() {
		rows := strings.NewReader(strings.Repeat(" ", 999) + "0\n" + strings.Repeat(strings.Repeat(" ", 999)+"1\n", 30_000))
		conn, err := connect(ctx, config.ConnConfig.Copy())
		if err == nil {
			_, err = conn.PgConn().CopyFrom(ctx, rows, "COPY slow FROM STDIN")
			_ = conn.Close(ctx)
		}
		if err != nil {
			fmt.Printf("copy failed %q\n", err)
		} else {
			fmt.Println("copy succeeded")
		}
	}()
	fmt.Printf("writers %[1]skept %[1]slogin %[1]scancel\n", prefix)
	_, _ = io.Copy(io.Discard, os.Stdin)
}
