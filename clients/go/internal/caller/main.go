//go:build linux

// Command caller is the Go application of LibraryCalls in the harness, which describes it.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"syscall"

	"github.com/jackc/pgx/v5"

	"pgreplica"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	ctx, config := context.Background(), must(pgx.ParseConfig(os.Getenv("CLUSTER_URL")))
	connect, wrap := pgreplica.ConnectConfig, pgreplica.Resolving
	if os.Getenv("PLAIN") != "" {
		connect, wrap = pgx.ConnectConfig, func(db pgreplica.Beginner) pgreplica.Beginner { return db }
	}
	var connections []pgreplica.Beginner
	for range must(strconv.Atoi(os.Getenv("CONNECTIONS"))) {
		connections = append(connections, wrap(must(connect(ctx, config))))
	}
	insert := func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "INSERT INTO calls VALUES (1)")
		return err
	}
	for {
		var call string
		var times int
		if _, err := fmt.Scanln(&call, &times); err != nil {
			return
		}
		for turn := range times {
			if call == "login" {
				check(must(connect(ctx, config)).Close(ctx))
			} else {
				check(pgx.BeginFunc(ctx, connections[turn%len(connections)], insert))
			}
		}
		var usage syscall.Rusage
		check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		fmt.Println(usage.Utime.Nano() + usage.Stime.Nano())
	}
}
