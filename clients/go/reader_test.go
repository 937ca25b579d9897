package pgreplica

import (
	"context"
	"database/sql"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
)

func TestDatabaseSQLRepeatsNoStatementThatWasSent(t *testing.T) {
	opens := map[string]func(t *testing.T, f *fake, mode string) *sql.DB{
		"Open": func(_ *testing.T, f *fake, mode string) *sql.DB { return must(Open(f.url() + mode)) },
		"one host": func(_ *testing.T, f *fake, mode string) *sql.DB {
			return must(Open(fmt.Sprintf("postgresql://app@127.0.0.1:%d/app?sslmode=disable%s", f.nodes[0].port, mode)))
		},
		"OpenDBFromPool": func(t *testing.T, f *fake, mode string) *sql.DB {
			pool := must(NewPool(t.Context(), f.url()+mode))
			t.Cleanup(pool.Close)
			return stdlib.OpenDBFromPool(pool)
		},
	}
	calls := map[string]func(ctx context.Context, db *sql.DB, text string) error{
		"Exec": func(ctx context.Context, db *sql.DB, text string) error {
			_, err := db.ExecContext(ctx, text)
			return err
		},
		"Query": func(ctx context.Context, db *sql.DB, text string) error { return db.QueryRowContext(ctx, text).Err() },
		"prepared": func(ctx context.Context, db *sql.DB, text string) error {
			_, err := must(db.Prepare(text)).ExecContext(ctx)
			return err
		},
	}
	for way, open := range opens {
		for name, call := range calls {
			for _, mode := range []string{"cache_statement", "simple_protocol"} {
				for _, text := range []string{"CRASH", "WAIT"} {
					if way == "one host" && text == "WAIT" {
						continue
					}
					t.Run(fmt.Sprint(way, " ", name, " ", mode, " ", text), func(t *testing.T) {
						f := newFake(t)
						db := open(t, f, "&default_query_exec_mode="+mode)
						t.Cleanup(func() { _ = db.Close() })
						done := make(chan error, 1)
						go func() { done <- call(t.Context(), db, text) }()
						if text == "WAIT" {
							await(t, "it waits", func() bool { return f.count(text) > 0 })
							f.freezeAndPromote(1)
						}
						await(t, "it ends, or is repeated", func() bool { return len(done) > 0 || f.count(text) > 1 })
						expect(t, "executions", f.count(text), 1)
						err := <-done
						expect(t, "an error that is no timeout", err != nil && !pgconn.Timeout(err), true)
					})
				}
			}
		}
	}
}

func TestPgxCallsNoStatementThatWasSentSafeToRetry(t *testing.T) {
	conn := connectTo(t, newFake(t).url())
	_, err := conn.Exec(t.Context(), "CRASH")
	expect(t, "an error that is not safe to retry", err != nil && !pgconn.SafeToRetry(err), true)
	expect(t, "the connection is closed", conn.IsClosed(), true)
}

func TestAListenerGetsTheDriversErrorAtOnce(t *testing.T) {
	f := newFake(t)
	conn := connectTo(t, f.url())
	f.freezeAndPromote(1)
	_, err := conn.WaitForNotification(t.Context())
	expect(t, "an error that is no timeout", err != nil && !pgconn.Timeout(err), true)
	expect(t, "the connection is closed", conn.IsClosed(), true)
}
