package pgreplica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	tokenName      = "pg_replica.commit_token"
	nothingWritten = "none"
	// This asks as the login role, which may end the lost session also after ALTER ROLE ... SET role.
	question       = "SELECT pg_replica.was_committed($1::text) FROM pg_catalog.set_config('role', 'none', true)"
	lacksExtension = "SELECT CASE WHEN pg_catalog.current_setting('pg_replica.report_commit_token', true) = 'on' " +
		"THEN pg_catalog.to_regprocedure('pg_replica.commit_token()') IS NULL END"
	notResolved    = "pg_replica: commits in doubt cannot be resolved: "
	needsExtension = "this database needs CREATE EXTENSION pg_replica or ALTER EXTENSION pg_replica UPDATE"
)

// The hosts, databases and roles for which lacksExtension was asked.
var checked sync.Map

// The server answers within 4 s, unless its own commit waits. Tests change this.
var questionTime = 5 * time.Second

// A Beginner begins outermost transactions: a *pgxpool.Pool, a *pgxpool.Conn or a *pgx.Conn, but no pgx.Tx.
type Beginner interface {
	Begin(ctx context.Context) (pgx.Tx, error)
	BeginTx(ctx context.Context, options pgx.TxOptions) (pgx.Tx, error)
}

// Resolving begins the transactions of db, which must come from this package. Call its methods, or pass it to
// [pgx.BeginFunc] and [pgx.BeginTxFunc].
//
// If the Commit of such a transaction loses its connection, it asks the primary. It then returns nil if the transaction
// is committed, and a *pgconn.PgError with the code 40001 if it is not. The code is 08007 if there is no answer before
// resolve_timeout or the end of the context; do not retry such a transaction. All this needs the setting
// pg_replica.report_commit_token.
func Resolving(db Beginner) Beginner { return resolving{db} }

type resolving struct{ db Beginner }

func (r resolving) Begin(ctx context.Context) (pgx.Tx, error) { return r.BeginTx(ctx, pgx.TxOptions{}) }

func (r resolving) BeginTx(ctx context.Context, options pgx.TxOptions) (pgx.Tx, error) {
	tx, err := r.db.BeginTx(ctx, options)
	if err != nil || options.CommitQuery != "" {
		return tx, err
	}
	if !canResolve(tx.Conn()) {
		return tx, nil
	}
	return &resolvingTx{Tx: tx}, nil
}

// In a transaction that has just begun, a primary reports "none" if tokens are on.
func canResolve(conn *pgx.Conn) bool {
	switch state := conn.PgConn(); {
	case loginOf(conn) == nil:
		warnOnce(notResolved + "that needs a connection of the package pgreplica")
	case state.ParameterStatus(tokenName) != "":
		return true
	case state.ParameterStatus("in_hot_standby") != "on":
		warnOnce(notResolved + "that needs ALTER ROLE ... SET pg_replica.report_commit_token = on")
	}
	return false
}

// checkExtension fails only if the connection is lost.
func checkExtension(ctx context.Context, conn *pgconn.PgConn, config *pgconn.Config) error {
	key := fmt.Sprintf("%v %q %q", nodesOf(config), config.Database, config.User)
	if isForReaders(config) {
		return nil
	} else if _, before := checked.LoadOrStore(key, true); before {
		return nil
	}
	results, err := conn.Exec(ctx, lacksExtension).ReadAll()
	switch {
	case conn.IsClosed():
		return err
	case err != nil:
		warnOnce(notResolved + err.Error())
	case len(results) == 1 && len(results[0].Rows) == 1 && string(results[0].Rows[0][0]) == "t":
		warnOnce(notResolved + needsExtension)
	}
	return nil
}

type resolvingTx struct {
	pgx.Tx
	// After its end, a pool may have lent the transaction's connection to another goroutine.
	ended bool
}

func (tx *resolvingTx) Commit(ctx context.Context) error {
	if tx.ended {
		return tx.Tx.Commit(ctx)
	}
	tx.ended = true
	return commit(ctx, tx.Conn(), func() error { return tx.Tx.Commit(ctx) })
}

func (tx *resolvingTx) Rollback(ctx context.Context) error {
	tx.ended = true
	return tx.Tx.Rollback(ctx)
}

// commit looks at the connection only before send, which gives it back to its pool.
func commit(ctx context.Context, conn *pgx.Conn, send func() error) error {
	state, l := conn.PgConn(), loginOf(conn)
	token, wasLost := state.ParameterStatus(tokenName), state.IsClosed()
	if state.TxStatus() == 'E' {
		token = nothingWritten
	}
	// In these cases no COMMIT of an open transaction is sent. A statement that has lost the connection may have written.
	if ctx.Err() != nil || state.IsBusy() || state.TxStatus() == 'I' || wasLost && (token == "" || token == nothingWritten) {
		return send()
	}
	err := send()
	var refusal *pgconn.PgError
	if err == nil || errors.Is(err, pgx.ErrTxCommitRollback) || errors.As(err, &refusal) && isError(refusal) {
		return err
	}
	committed, failure := l.wasCommitted(ctx, token)
	switch {
	case failure != nil:
		return unknown(ctx, token, failure)
	case !committed:
		return pgError("40001", "the connection was lost, and the transaction was not committed: "+err.Error())
	case wasLost:
		return err
	}
	return nil
}

// isError tells the answer to a statement from the end of a session.
func isError(e *pgconn.PgError) bool { return e.SeverityUnlocalized == "ERROR" }

func pgError(code, message string) error {
	return &pgconn.PgError{Severity: "ERROR", SeverityUnlocalized: "ERROR", Code: code, Message: message}
}

// The error does not wrap that of the network, on which retry loops repeat. It is logged, since a framework may drop it.
func unknown(ctx context.Context, token string, failure error) error {
	message := "the connection was lost, and it is not known whether the transaction was committed: " + failure.Error()
	if token != "" {
		message += "; pass the commit token " + token + " to pg_replica.was_committed() later"
	}
	slog.Warn("pg_replica: " + message)
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", pgError("08007", message), ctx.Err())
	}
	return pgError("08007", message)
}

func (l *login) wasCommitted(ctx context.Context, token string) (bool, error) {
	switch token {
	case "":
		return false, errors.New("the server has reported no commit token")
	case nothingWritten:
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, l.follower.resolveTimeout)
	defer cancel()
	var failure error
	// All clients of a lost primary ask at the same moment, so each waits a random time.
	for pause := 50 * time.Millisecond; sleep(ctx, rand.N(pause)); pause = min(2*pause, 800*time.Millisecond) {
		var committed bool
		if committed, failure = l.askAbout(ctx, token); failure == nil {
			return committed, nil
		}
		var refusal *pgconn.PgError
		if !errors.As(failure, &refusal) || len(refusal.Code) < 2 {
			continue
		}
		if refusal.Code == "3F000" || refusal.Code == "42883" {
			return false, errors.New(needsExtension)
		}
		if slices.Contains([]string{"22", "42"}, refusal.Code[:2]) {
			return false, failure
		}
	}
	if failure == nil {
		failure = ctx.Err()
	}
	return false, failure
}

// askAbout logs in anew, since the application's pool may be full.
func (l *login) askAbout(ctx context.Context, token string) (committed bool, err error) {
	config := l.given.Copy()
	config.Tracer = nil
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = 2 * time.Second
	}
	if config.ValidateConnect == nil {
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsPrimary
	}
	conn, err := l.follower.connect(ctx, config)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, questionTime)
	defer cancel()
	defer func() { _ = conn.Close(ctx) }()
	err = conn.QueryRow(ctx, question, pgx.QueryExecModeExec, token).Scan(&committed)
	return committed, err
}
