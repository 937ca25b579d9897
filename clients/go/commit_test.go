package pgreplica

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

func outcome(t *testing.T, err error) string {
	var refusal *pgconn.PgError
	var network net.Error
	if err == nil {
		return "normal"
	} else if !errors.As(err, &refusal) {
		return "driver"
	} else if refusal.Code == "08007" && (pgconn.SafeToRetry(err) || errors.As(err, &network)) {
		t.Error("retry loops would repeat", err)
	}
	return refusal.Code
}

// Each way runs one statement in a transaction, and commits even if that has failed.
var ways = map[string]func(t *testing.T, url, sql string) error{
	"connection": func(t *testing.T, url, sql string) error {
		tx := must(Resolving(connectTo(t, url)).Begin(t.Context()))
		_, _ = tx.Exec(t.Context(), sql)
		return tx.Commit(t.Context())
	},
	"BeginFunc": func(t *testing.T, url, sql string) error {
		pool := must(NewPool(t.Context(), url+"&pool_max_conns=1"))
		defer pool.Close()
		return pgx.BeginFunc(t.Context(), Resolving(pool), func(tx pgx.Tx) error {
			_, _ = tx.Exec(t.Context(), sql)
			return nil
		})
	},
	"sql": func(t *testing.T, url, sql string) error {
		db := must(Open(url))
		defer func() { _ = db.Close() }()
		db.SetMaxOpenConns(1)
		tx := must(db.Begin())
		_, _ = tx.Exec(sql)
		return tx.Commit()
	},
}

func TestTheOutcome(t *testing.T) {
	for name, way := range ways {
		for _, c := range []struct {
			sql, when, refusal, expected string
			questions                    int
		}{
			{"INSERT", "", "", "normal", 0},
			{"INSERT", "refused", "", "23514", 0},
			{"INSERT", "after", "", "normal", 1},
			{"INSERT", "before", "", "40001", 1},
			{"SELECT", "before", "", "40001", 0},
			{"FAIL", "before", "", "40001", 0},
			{"INSERT", "after", "42501", "08007", 1},
			{"INSERT", "after", "22023", "08007", 1},
			{"INSERT", "after", "3F000", "08007", 1},
			// This statement loses the connection, and may have written.
			{"commit", "after", "", "driver", 0},
		} {
			t.Run(fmt.Sprint(name, c), func(t *testing.T) {
				f := newFake(t)
				f.change(func() { f.loseCommit, f.refusal = c.when, c.refusal })
				expect(t, "the outcome", outcome(t, way(t, f.url(), c.sql)), c.expected)
				expect(t, "questions", f.count(question), c.questions)
			})
		}
	}
}

func TestASessionWithoutTokensKeepsTheDriversError(t *testing.T) {
	for _, way := range ways {
		f := newFake(t)
		f.change(func() { f.loseCommit, f.withoutTokens = "after", true })
		expect(t, "the outcome", outcome(t, way(t, f.url(), "INSERT")), "driver")
	}
}

func TestItAsksAgain(t *testing.T) {
	for _, refusal := range []string{"55000", "silence"} {
		f := newFake(t)
		f.change(func() { f.loseCommit, f.refusal = "after", refusal })
		go func() {
			await(t, "it asks twice", func() bool { return f.count(question) > 1 })
			f.change(func() { f.refusal = "" })
		}()
		expect(t, "the outcome", outcome(t, ways["connection"](t, f.url(), "INSERT")), "normal")
	}
}

func TestWithoutAnAnswerTheTokenIsReturnedAndLogged(t *testing.T) {
	f := newFake(t)
	f.change(func() { f.loseCommit, f.refusal = "after", "55000" })
	err := ways["sql"](t, f.url()+"&resolve_timeout=1", "INSERT")
	words := "commit token " + look(f, func() string { return f.committed[0] }) + " "
	expect(t, "the outcome", outcome(t, err), "08007")
	expect(t, "the error has the token", strings.Contains(err.Error(), words), true)
	expect(t, "warnings with the token", timesLogged(words), 1)
	expect(t, "warnings with the password", timesLogged("secret"), 0)
}

func TestACanceledContext(t *testing.T) {
	for _, isDuringCommit := range []bool{false, true} {
		f := newFake(t)
		tx := must(Resolving(connectTo(t, f.url())).Begin(t.Context()))
		must(tx.Exec(t.Context(), "INSERT"))
		f.change(func() { f.primary.frozen = true })
		ctx, cancel := context.WithCancel(t.Context())
		if isDuringCommit {
			go func() { await(t, "it commits", func() bool { return f.count("commit") == 1 }); cancel() }()
		} else {
			cancel()
		}
		err := tx.Commit(ctx)
		cancel()
		expect(t, "the context's error", errors.Is(err, context.Canceled), true)
		expect(t, "the outcome", outcome(t, err), map[bool]string{false: "driver", true: "08007"}[isDuringCommit])
	}
}

func TestASavepointDoesNotAskAboutItsTransaction(t *testing.T) {
	f := newFake(t)
	tx := must(Resolving(connectTo(t, f.url())).Begin(t.Context()))
	nested := must(tx.Begin(t.Context()))
	must(nested.Exec(t.Context(), "INSERT"))
	f.freezeAndPromote(1)
	expect(t, "the savepoint's outcome", outcome(t, nested.Commit(t.Context())), "driver")
	expect(t, "questions", f.count(question), 0)
	expect(t, "the transaction's outcome", outcome(t, tx.Commit(t.Context())), "40001")
}

// The race detector finds it if the second call looks at the connection.
func TestAnEndedTransactionLeavesItsConnectionAlone(t *testing.T) {
	f := newFake(t)
	pool := must(NewPool(t.Context(), f.url()+"&pool_max_conns=1"))
	defer pool.Close()
	tx := must(Resolving(pool).Begin(t.Context()))
	expect(t, "the commit", tx.Commit(t.Context()), nil)
	done := make(chan error)
	go func() { done <- pgx.BeginFunc(t.Context(), pool, func(pgx.Tx) error { return nil }) }()
	expect(t, "a second commit", tx.Commit(t.Context()), pgx.ErrTxClosed)
	expect(t, "the other transaction", <-done, nil)
}

func TestDatabaseSQLLendsNoClosedConnectionAndShowsThatOfPgx(t *testing.T) {
	f := newFake(t)
	db := must(Open(f.url()))
	defer func() { _ = db.Close() }()
	for range 2 {
		must(db.Exec("INSERT"))
	}
	f.freezeAndPromote(1)
	await(t, "the connection is closed", func() bool { return timesLogged("closed 1") == 1 })
	conn := must(db.Conn(t.Context()))
	defer func() { _ = conn.Close() }()
	_ = conn.Raw(func(raw any) error {
		expectAt(t, raw.(interface{ Conn() *pgx.Conn }).Conn(), f.nodes[1])
		return nil
	})
}
