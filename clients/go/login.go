package pgreplica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

const (
	loginKey   = "pgreplica.login"
	notNoticed = "pg_replica: the loss of the primary's host will not be noticed: "
	whoIsThere = "SELECT (extract(epoch FROM pg_catalog.pg_postmaster_start_time()) * 1000000)::pg_catalog.int8, " +
		"pg_catalog.current_setting('pg_replica.http_listen', true)"
)

var (
	shared clusters
	warned sync.Map
)

func warnOnce(message string) {
	if _, before := warned.LoadOrStore(message, true); !before {
		slog.Warn(message)
	}
}

// A follower has the library's own parameters, and prepares the logins of one pool.
type follower struct {
	httpPorts      []uint16
	resolveTimeout time.Duration
	// The clusters behind a DialFunc or LookupFunc of the application, where an address may mean any server.
	private clusters
}

// newFollower takes its parameters out of config, which would send them to the server.
func newFollower(config *pgx.ConnConfig) (*follower, error) {
	ports := cmp.Or(config.RuntimeParams["http_port"], "8008")
	timeout := cmp.Or(config.RuntimeParams["resolve_timeout"], "30")
	delete(config.RuntimeParams, "http_port")
	delete(config.RuntimeParams, "resolve_timeout")
	seconds, err := strconv.ParseUint(timeout, 10, 30)
	if err != nil || seconds == 0 {
		return nil, fmt.Errorf("resolve_timeout must be a positive number of seconds, not %q", timeout)
	}
	f := &follower{resolveTimeout: time.Duration(seconds) * time.Second}
	for each := range strings.SplitSeq(ports, ",") {
		port, err := strconv.ParseUint(strings.TrimSpace(each), 10, 16)
		if err != nil || port == 0 {
			return nil, fmt.Errorf("http_port must be a port, or one for each host with commas, not %q", ports)
		}
		f.httpPorts = append(f.httpPorts, uint16(port))
	}
	return f, nil
}

func (f *follower) connect(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	if err := f.prepare(ctx, config); err != nil {
		return nil, err
	}
	return pgx.ConnectConfig(ctx, config)
}

func attemptsOf(config *pgconn.Config) []*pgconn.FallbackConfig {
	first := &pgconn.FallbackConfig{Host: config.Host, Port: config.Port, TLSConfig: config.TLSConfig}
	return append([]*pgconn.FallbackConfig{first}, config.Fallbacks...)
}

// asksFor tells target_session_attrs, of which pgx keeps only a function.
func asksFor(config *pgconn.Config, checks ...pgconn.ValidateConnectFunc) bool {
	return slices.ContainsFunc(checks, func(f pgconn.ValidateConnectFunc) bool { return isSame(f, config.ValidateConnect) })
}

// isSame compares the code of two functions, and so not the receivers of methods.
func isSame(f, g any) bool { return reflect.ValueOf(f).Pointer() == reflect.ValueOf(g).Pointer() }

// clusterFor returns nil where pgx is to connect as it does without this library.
func (f *follower) clusterFor(config *pgconn.Config) (*cluster, error) {
	var nodes []node
	for _, each := range attemptsOf(config) {
		nodes = append(nodes, node{host: each.Host, port: each.Port})
	}
	nodes = slices.Compact(nodes) // With sslmode=prefer, each host has two attempts.
	switch {
	case len(nodes) == 1: // A proxy or a virtual address follows the primary.
	case asksFor(config, pgconn.ValidateConnectTargetSessionAttrsReadOnly, pgconn.ValidateConnectTargetSessionAttrsStandby,
		pgconn.ValidateConnectTargetSessionAttrsPreferStandby):
	case !asksFor(config, pgconn.ValidateConnectTargetSessionAttrsReadWrite, pgconn.ValidateConnectTargetSessionAttrsPrimary):
		warnOnce(notNoticed + "the connection string lacks target_session_attrs=read-write, or ValidateConnect is replaced")
	case slices.ContainsFunc(nodes, func(n node) bool { return strings.HasPrefix(n.host, "/") }):
		warnOnce(notNoticed + "the list of hosts has a Unix socket")
	case len(f.httpPorts) != 1 && len(f.httpPorts) != len(nodes):
		return nil, fmt.Errorf("http_port has %d ports for %d hosts", len(f.httpPorts), len(nodes))
	default:
		for i := range nodes {
			nodes[i].httpPort = f.httpPorts[i%len(f.httpPorts)]
		}
		if isSame(config.DialFunc, new(net.Dialer).DialContext) && isSame(config.LookupFunc, new(net.Resolver).LookupHost) {
			return shared.of(nodes, config), nil
		}
		return f.private.of(nodes, config), nil
	}
	return nil, nil
}

// A login belongs to one connection.
type login struct {
	follower *follower
	// The configuration as it was before prepare.
	given *pgx.ConnConfig

	cluster *cluster
	finding
	// The socket of the attempt that is under way, and that of the session once there is one.
	dialed, watched atomic.Pointer[socket]
}

func loginOf(conn *pgx.Conn) *login {
	l, _ := conn.PgConn().CustomData()[loginKey].(*login)
	return l
}

func (l *login) isReplaced() bool {
	return l != nil && l.watched.Load() != nil && l.watched.Load().replaced.Err() != nil
}

// prepare changes the configuration of one login. An answer of the HTTP port only changes the order of the hosts, and
// pgx still checks target_session_attrs.
func (f *follower) prepare(ctx context.Context, config *pgx.ConnConfig) (err error) {
	given := *config
	l := &login{follower: f, given: &given}
	if l.cluster, err = f.clusterFor(&config.Config); err != nil {
		return err
	}
	config.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		conn.CustomData()[loginKey] = l
		if given.AfterConnect == nil {
			return nil
		}
		return given.AfterConnect(ctx, conn)
	}
	config.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		return given.BuildFrontend(&reader{Reader: r}, w)
	}
	if l.cluster == nil {
		return nil
	}
	config.DialFunc, config.ValidateConnect = l.dial, l.validate
	if l.finding = l.cluster.find(ctx); l.primary != nil {
		var first, later []*pgconn.FallbackConfig
		for _, each := range attemptsOf(&config.Config) {
			if each.Host == l.primary.node.host && each.Port == l.primary.node.port {
				first = append(first, each)
			} else {
				later = append(later, each)
			}
		}
		config.Host, config.Port, config.TLSConfig = first[0].Host, first[0].Port, first[0].TLSConfig
		config.Fallbacks = append(first[1:], later...)
	}
	return nil
}

// A socket tells when pgx closes it.
type socket struct {
	net.Conn
	address  string
	replaced context.Context
	closed   atomic.Bool
	onClose  func()
}

func (s *socket) Close() error {
	if !s.closed.Swap(true) && s.onClose != nil {
		s.onClose()
	}
	return s.Conn.Close()
}

// NetConn returns the connection of the dialer, as that method of tls.Conn does.
func (s *socket) NetConn() net.Conn { return s.Conn }

func (l *login) dial(ctx context.Context, network, address string) (net.Conn, error) {
	own := l.watched.Load()
	if own != nil && !own.closed.Load() && address == own.RemoteAddr().String() {
		return l.dialForCancel(ctx, network, address, own.replaced)
	}
	conn, err := l.given.DialFunc(ctx, network, address)
	if err != nil || own != nil {
		return conn, err
	}
	s := &socket{Conn: conn, address: address}
	l.dialed.Store(s)
	return s, nil
}

// pgx sends a cancel request after each broken connection, and the pool keeps that place for up to 15 s meanwhile.
func (l *login) dialForCancel(ctx context.Context, network, address string, replaced context.Context) (net.Conn, error) {
	if replaced.Err() != nil {
		return nil, errors.New("another primary has replaced this server")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(replaced, cancel)()
	conn, err := l.given.DialFunc(ctx, network, address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(replaced, func() { _ = conn.Close() })
	return &socket{Conn: conn, onClose: func() { stop() }}, nil
}

func (l *login) validate(ctx context.Context, conn *pgconn.PgConn) error {
	// An application may connect again with the Config() of a connection.
	if err := l.given.ValidateConnect(ctx, conn); err != nil || l.watched.Load() != nil {
		return err
	}
	sock, s := l.dialed.Load(), &session{}
	if l.isAtTrustedPrimary(sock.address) {
		s.own = l.primary
	} else if err := l.prove(ctx, conn, s); err != nil {
		return err
	}
	replaced, replace := context.WithCancel(context.Background())
	sock.replaced, sock.onClose = replaced, func() { l.cluster.forget(s) }
	s.end = func() {
		replace()
		// Without this, the kernel would go on sending to the lost host.
		if tcp, ok := sock.Conn.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0)
		}
		_ = sock.Conn.Close()
	}
	s.probe = func() {
		// With Linux's highest count, a break of the network takes longer to end the connection than by default.
		if tcp, ok := sock.Conn.(*net.TCPConn); ok {
			_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: -1, Count: 127})
		}
	}
	l.watched.Store(sock)
	l.cluster.watch(s)
	return nil
}

func (l *login) isAtTrustedPrimary(dialed string) bool {
	c := l.cluster
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return l.primary != nil && l.primary.ClusterID == c.id &&
		slices.ContainsFunc(c.ips[l.primary.node], func(ip string) bool { return address(ip, l.primary.node.port) == dialed })
}

// Another cluster on the same hosts may own the HTTP port. The start time tells the session's own server.
func (l *login) prove(ctx context.Context, conn *pgconn.PgConn, s *session) error {
	results, err := conn.Exec(ctx, whoIsThere).ReadAll()
	if conn.IsClosed() {
		return err
	}
	var httpListen string
	if err == nil && len(results) == 1 && len(results[0].Rows) == 1 {
		s.started, _ = strconv.ParseInt(string(results[0].Rows[0][0]), 10, 64)
		httpListen = string(results[0].Rows[0][1])
	}
	var others []*answer
	if l.primary != nil && s.isConfirmedBy(l.primary) {
		s.own = l.primary
	} else if l.heard {
		s.own, others = l.cluster.search(ctx, s.isConfirmedBy)
	}
	c := l.cluster
	c.mutex.Lock()
	isNews := s.own == nil && l.asked && !c.unusable
	if s.own != nil {
		c.id, c.unusable = s.own.ClusterID, false
	} else if isNews {
		c.unusable = true
	}
	c.mutex.Unlock()
	if isNews {
		warnOnce(notNoticed + whatIsMissing(c.nodes[0].httpPort, httpListen, others))
	}
	return nil
}

func whatIsMissing(port uint16, httpListen string, answers []*answer) string {
	setting := fmt.Sprintf("pg_replica.http_listen is '%s'", httpListen)
	switch {
	case httpListen == "":
		return "pg_replica.http_listen is not set on the primary"
	case slices.ContainsFunc(answers, func(a *answer) bool { return a.ClusterID != "" }):
		return fmt.Sprintf("the HTTP port %d belongs to another cluster, so set http_port (%s)", port, setting)
	case slices.ContainsFunc(answers, func(a *answer) bool { return a.isPrimary }):
		return fmt.Sprintf("the HTTP port %d is not that of pg_replica 1.8.0 or later", port)
	}
	return fmt.Sprintf("the primary does not answer on the HTTP port %d, so check http_port and the firewall (%s)",
		port, setting)
}
