// Command writers is the application of HttpLibrariesTest, which describes it. It has the recipes of docs/clients.md.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5"

	"pgreplica"
)

const pause = 50 * time.Millisecond

func insert(name string, loginSeconds any) string {
	return fmt.Sprintf("INSERT INTO orders (client, login_seconds) VALUES ('%s', %v)", name, loginSeconds)
}

func repeat(name string, step func(sql string) error) {
	for ; ; time.Sleep(pause) {
		if err := step(insert(name, "NULL")); err != nil {
			fmt.Printf("error %s %q\n", name, err)
		}
	}
}

type endless struct{}

func (endless) Read(rows []byte) (int, error) {
	time.Sleep(pause)
	for i := range rows {
		rows[i] = "xxxxxxx\n"[i%8]
	}
	return len(rows), nil
}

func main() {
	ctx, url := context.Background(), os.Getenv("CLUSTER_URL")+"&pool_max_conns=4"
	pool, err := pgreplica.NewPool(ctx, url)
	if err != nil {
		log.Fatal(err)
	}
	url = os.Getenv("CLUSTER_URL")
	db, err := pgreplica.Open(url)
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxOpenConns(4)
	db.SetMaxIdleConns(4)
	connected := func(work func(conn *pgx.Conn, sql string, login time.Duration) error) func(string) error {
		return func(sql string) error {
			begun := time.Now()
			conn, err := pgreplica.Connect(ctx, url)
			if err != nil {
				return err
			}
			defer func() { _ = conn.Close(ctx) }()
			return work(conn, sql, time.Since(begun))
		}
	}

	// There are more users than connections, so both pools are full.
	for range 5 {
		go repeat("pgxpool", func(sql string) error {
			_, err := pool.Exec(ctx, sql)
			return err
		})
		go repeat("sql", func(sql string) error {
			_, err := db.Exec(sql)
			return err
		})
	}
	go repeat("login", connected(func(conn *pgx.Conn, _ string, login time.Duration) error {
		_, err := conn.Exec(ctx, insert("login", login.Seconds()))
		return err
	}))
	go repeat("listen", connected(func(conn *pgx.Conn, sql string, _ time.Duration) error {
		_, err := conn.Exec(ctx, "LISTEN nothing; "+sql)
		if err == nil {
			_, err = conn.WaitForNotification(ctx)
		}
		return err
	}))
	go repeat("copy", connected(func(conn *pgx.Conn, sql string, _ time.Duration) error {
		_, err := conn.Exec(ctx, sql)
		if err == nil {
			_, err = conn.PgConn().CopyFrom(ctx, endless{}, "COPY sink FROM STDIN WHERE false")
		}
		return err
	}))
	fmt.Println("writers pgxpool sql login listen copy")
	_, _ = io.Copy(io.Discard, os.Stdin)
}
