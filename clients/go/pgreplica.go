// Package pgreplica makes pgx follow the primary of a pg_replica cluster, and tells the outcome of a commit that has lost
// its connection.
//
// Its functions take the place of those of pgx, pgxpool and database/sql. They ask the nodes' HTTP port for the
// primary, and close the connections to a primary once a later one accepts writes. Connections have the TCP timeouts of the
// manual's string for libpq. A connection string may have libpq's parameters for these, http_port, and resolve_timeout
// (30 seconds). Warnings go to the default logger of log/slog.
package pgreplica

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Connect is [pgx.Connect] for a connection that is closed when its primary is replaced.
func Connect(ctx context.Context, connString string) (*pgx.Conn, error) {
	config, err := pgx.ParseConfig(connString)
	if err != nil {
		return nil, err
	}
	return ConnectConfig(ctx, config)
}

// ConnectConfig is [pgx.ConnectConfig] for a connection that is closed when its primary is replaced.
func ConnectConfig(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	config = config.Copy()
	f, err := newFollower(config)
	if err != nil {
		return nil, err
	}
	return f.connect(ctx, config)
}

// NewPool is [pgxpool.New] for a pool that follows the primary. Begin its transactions through [Resolving].
func NewPool(ctx context.Context, connString string) (*pgxpool.Pool, error) {
	config, err := pgxpool.ParseConfig(connString)
	if err != nil {
		return nil, err
	}
	return NewPoolWithConfig(ctx, config)
}

// NewPoolWithConfig is [pgxpool.NewWithConfig] for a pool that follows the primary. It keeps the hooks of config, and
// asks the HTTP port through its DialFunc and LookupFunc.
func NewPoolWithConfig(ctx context.Context, config *pgxpool.Config) (*pgxpool.Pool, error) {
	config = config.Copy()
	f, err := newFollower(config.ConnConfig)
	if err != nil {
		return nil, err
	}
	beforeConnect, shouldPing := config.BeforeConnect, config.ShouldPing
	if shouldPing == nil {
		shouldPing = func(_ context.Context, p pgxpool.ShouldPingParams) bool { return p.IdleDuration > time.Second }
	}
	config.BeforeConnect = func(ctx context.Context, login *pgx.ConnConfig) error {
		// The Config() of another pool of this package has this hook already, with that pool's parameters.
		if outer, ok := ctx.Value(login).(*bool); ok {
			*outer = true
		}
		if beforeConnect != nil {
			var isPrepared bool
			if err := beforeConnect(context.WithValue(ctx, login, &isPrepared), login); err != nil || isPrepared {
				return err
			}
		}
		return f.prepare(ctx, login)
	}
	// The ping fails at once on a socket that is closed, and the pool then takes another connection.
	config.ShouldPing = func(ctx context.Context, p pgxpool.ShouldPingParams) bool {
		return loginOf(p.Conn).isReplaced() || shouldPing(ctx, p)
	}
	return pgxpool.NewWithConfig(ctx, config)
}
