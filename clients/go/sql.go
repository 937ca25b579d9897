package pgreplica

import (
	"context"
	"database/sql"
	"database/sql/driver"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
)

// Open is sql.Open("pgx", connString) for a database that follows the primary. Its commits end as those of [Resolving].
//
// [sql.Conn.Raw] gives no *stdlib.Conn there, but an interface{ Conn() *pgx.Conn }.
func Open(connString string) (*sql.DB, error) {
	config, err := pgx.ParseConfig(connString)
	if err != nil {
		return nil, err
	}
	return OpenDB(*config)
}

// OpenDB is [stdlib.OpenDB] for a database like that of [Open].
func OpenDB(config pgx.ConnConfig, options ...stdlib.OptionOpenDB) (*sql.DB, error) {
	own := config.Copy()
	f, err := newFollower(own)
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(connector{own, options, f}), nil
}

type connector struct {
	config   *pgx.ConnConfig
	options  []stdlib.OptionOpenDB
	follower *follower
}

func (c connector) Driver() driver.Driver { return stdlib.GetDefaultDriver() }

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	config := c.config.Copy()
	if err := c.follower.prepare(ctx, config); err != nil {
		return nil, err
	}
	conn, err := stdlib.GetConnector(*config, c.options...).Connect(ctx)
	if err != nil {
		return nil, err
	}
	own := sqlConn{conn.(*stdlib.Conn)}
	if l := loginOf(own.Conn()); l != nil {
		// OptionBeforeConnect runs after prepare, and may have fetched the password.
		used := own.Conn().Config()
		l.given.User, l.given.Password = used.User, used.Password
	}
	return own, nil
}

// The alias keeps the name Conn for the method.
type stdlibConn = stdlib.Conn

type sqlConn struct{ *stdlibConn }

func (c sqlConn) ResetSession(ctx context.Context) error {
	if loginOf(c.Conn()).isReplaced() {
		return driver.ErrBadConn
	}
	return c.stdlibConn.ResetSession(ctx)
}

func (c sqlConn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	tx, err := c.stdlibConn.BeginTx(ctx, options)
	if err != nil || !canResolve(c.Conn()) {
		return tx, err
	}
	return sqlTx{tx, ctx, c.Conn()}, nil
}

type sqlTx struct {
	driver.Tx
	ctx  context.Context
	conn *pgx.Conn
}

func (tx sqlTx) Commit() error { return commit(tx.ctx, tx.conn, tx.Tx.Commit) }
