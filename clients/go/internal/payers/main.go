// Command payers is the program of CommitsInDoubtTest for this library: each way to commit with pgx and database/sql.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"pgreplica"
)

const insert = "INSERT INTO payments VALUES ($1)"

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, url := context.Background(), os.Getenv("CLUSTER_URL")+"&options=-c%20pg_replica.report_commit_token%3Don"
	connect, newPool, open, resolving := pgreplica.Connect, pgreplica.NewPool, pgreplica.Open, pgreplica.Resolving
	if os.Getenv("PLAIN") == "" {
		url += "&resolve_timeout=600"
	} else {
		connect, newPool = pgx.Connect, pgxpool.New
		open = func(url string) (*sql.DB, error) { return sql.Open("pgx", url) }
		resolving = func(db pgreplica.Beginner) pgreplica.Beginner { return db }
	}
	byHand := func(db pgreplica.Beginner, id string) error {
		tx, err := resolving(db).Begin(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = tx.Rollback(ctx) }()
		if _, err := tx.Exec(ctx, insert, id); err != nil {
			return err
		}
		return tx.Commit(ctx)
	}
	first, second := must(newPool(ctx, url+"&pool_max_conns=2")), must(newPool(ctx, url+"&pool_max_conns=2"))
	db := must(open(url))
	db.SetMaxOpenConns(2)

	payers := map[string]func(id string) error{
		"pgx.Conn": func(id string) error {
			conn, err := connect(ctx, url)
			if err != nil {
				return err
			}
			defer func() { _ = conn.Close(ctx) }()
			return byHand(conn, id)
		},
		"pgxpool.Begin": func(id string) error { return byHand(first, id) },
		"pgx.BeginFunc": func(id string) error {
			return pgx.BeginFunc(ctx, resolving(second), func(tx pgx.Tx) error {
				_, err := tx.Exec(ctx, insert, id)
				return err
			})
		},
		"sql.Tx": func(id string) error {
			tx, err := db.BeginTx(ctx, nil)
			if err != nil {
				return err
			}
			defer func() { _ = tx.Rollback() }()
			if _, err := tx.ExecContext(ctx, insert, id); err != nil {
				return err
			}
			return tx.Commit()
		},
	}
	fmt.Println("payers", strings.Join(slices.Sorted(maps.Keys(payers)), " "))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		name, id, _ := strings.Cut(lines.Text(), " ")
		go func() {
			refusal := &pgconn.PgError{Code: "null"}
			if err := payers[name](id); err == nil {
				fmt.Println(id, "committed")
			} else {
				errors.As(err, &refusal)
				fmt.Printf("%s %s %q\n", id, refusal.Code, err)
			}
		}()
	}
}
