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
	notNoticed = "pg_replica: a new primary will not be noticed at once: "
	whoIsThere = "SELECT (extract(epoch FROM pg_catalog.pg_postmaster_start_time()) * 1000000)::pg_catalog.int8, " +
		"pg_catalog.current_setting('pg_replica.http_listen', true)"
	usualHTTPPort = 8008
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
	// Empty unless the application has given them.
	httpPorts      []uint16
	timeouts       timeouts
	resolveTimeout time.Duration
	// The clusters behind a DialFunc or LookupFunc of the application, where an address may mean any server.
	private clusters
}

// newFollower takes its parameters out of config, which would send them to the server.
func newFollower(config *pgx.ConnConfig) (*follower, error) {
	ports := config.RuntimeParams["http_port"]
	timeout := cmp.Or(config.RuntimeParams["resolve_timeout"], "30")
	delete(config.RuntimeParams, "http_port")
	delete(config.RuntimeParams, "resolve_timeout")
	seconds, err := strconv.ParseUint(timeout, 10, 30)
	if err != nil || seconds == 0 {
		return nil, fmt.Errorf("resolve_timeout must be a positive number of seconds, not %q", timeout)
	}
	f := &follower{resolveTimeout: time.Duration(seconds) * time.Second}
	if f.timeouts, err = takeTimeouts(config.RuntimeParams); err != nil || ports == "" {
		return f, err
	}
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

func nodesOf(config *pgconn.Config) (nodes []node) {
	for _, each := range attemptsOf(config) {
		nodes = append(nodes, node{host: each.Host, port: each.Port})
	}
	return slices.Compact(nodes) // With sslmode=prefer, each host has two attempts.
}

func isForReaders(config *pgconn.Config) bool {
	return asksFor(config, pgconn.ValidateConnectTargetSessionAttrsReadOnly, pgconn.ValidateConnectTargetSessionAttrsStandby,
		pgconn.ValidateConnectTargetSessionAttrsPreferStandby)
}

func (f *follower) clusterAt(config *pgconn.Config, httpPorts ...uint16) *cluster {
	nodes := nodesOf(config)
	for i := range nodes {
		nodes[i].httpPort = httpPorts[i%len(httpPorts)]
	}
	if isSame(config.DialFunc, new(net.Dialer).DialContext) && isSame(config.LookupFunc, new(net.Resolver).LookupHost) {
		return shared.of(nodes, config)
	}
	return f.private.of(nodes, config)
}

// clusterFor returns nil where pgx is to try the hosts as it does without this library.
func (f *follower) clusterFor(config *pgconn.Config) (*cluster, error) {
	nodes := nodesOf(config)
	switch {
	case len(nodes) == 1: // A proxy or a virtual address follows the primary.
	case isForReaders(config):
	case !asksFor(config, pgconn.ValidateConnectTargetSessionAttrsReadWrite, pgconn.ValidateConnectTargetSessionAttrsPrimary):
		warnOnce(notNoticed + "the connection string lacks target_session_attrs=read-write, or ValidateConnect is replaced")
	case slices.ContainsFunc(nodes, func(n node) bool { return strings.HasPrefix(n.host, "/") }):
		warnOnce(notNoticed + "the list of hosts has a Unix socket")
	case len(f.httpPorts) == 0:
		usual := f.clusterAt(config, usualHTTPPort)
		return cmp.Or(usual.moved.Load(), usual), nil
	case len(f.httpPorts) != 1 && len(f.httpPorts) != len(nodes):
		return nil, fmt.Errorf("http_port has %d ports for %d hosts", len(f.httpPorts), len(nodes))
	default:
		return f.clusterAt(config, f.httpPorts...), nil
	}
	return nil, nil
}

// A login belongs to one connection.
type login struct {
	follower *follower
	// The configuration as it was before prepare.
	given *pgx.ConnConfig

	cluster *cluster
	// The DialFunc of that configuration, with the TCP timeouts.
	dialer pgconn.DialFunc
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
	l := &login{follower: f, given: &given, dialer: f.timeouts.around(given.DialFunc)}
	if l.cluster, err = f.clusterFor(&config.Config); err != nil {
		return err
	}
	config.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		conn.CustomData()[loginKey] = l
		if err := checkExtension(ctx, conn, &given.Config); err != nil {
			return err
		}
		if given.AfterConnect == nil {
			return nil
		}
		return given.AfterConnect(ctx, conn)
	}
	config.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		return given.BuildFrontend(&reader{Reader: r}, w)
	}
	if l.cluster == nil {
		if len(f.timeouts) > 0 || len(nodesOf(&given.Config)) > 1 {
			config.DialFunc = l.dialer
		}
		return nil
	}
	config.DialFunc, config.LookupFunc, config.ValidateConnect = l.dial, l.lookup, l.validate
	l.finding = l.cluster.find(ctx, config.ConnectTimeout)
	attempts := attemptsOf(&config.Config)
	slices.SortStableFunc(attempts, func(a, b *pgconn.FallbackConfig) int { return l.rank(a) - l.rank(b) })
	attempts = slices.DeleteFunc(attempts, func(a *pgconn.FallbackConfig) bool { return l.isGone && l.rank(a) > 0 })
	// A node may be promoted during the wait for the former primary.
	if former := slices.IndexFunc(attempts, func(a *pgconn.FallbackConfig) bool { return l.rank(a) > 0 }); former > 0 {
		attempts = append(attempts, attempts[:former]...)
	}
	config.Host, config.Port, config.TLSConfig = attempts[0].Host, attempts[0].Port, attempts[0].TLSConfig
	config.Fallbacks = attempts[1:]
	return nil
}

// rank puts the primary first, and a former one that is silent last.
func (l *login) rank(attempt *pgconn.FallbackConfig) int {
	is := func(a *answer) bool { return a != nil && a.node.host == attempt.Host && a.node.port == attempt.Port }
	switch {
	case is(l.primary):
		return -2
	case slices.ContainsFunc(l.others, func(a *answer) bool { return is(a) && a.isPrimary }):
		return -1
	case is(l.former):
		return 1
	}
	return 0
}

// pgx looks up all names before it tries the first, and nobody may answer for that of a lost host.
func (l *login) lookup(ctx context.Context, host string) ([]string, error) {
	n := l.cluster.names[host]
	if n == nil || l.watched.Load() != nil || net.ParseIP(host) != nil {
		return l.given.LookupFunc(ctx, host)
	}
	if l.primary == nil {
		former := n.get(ctx, 0)
		if len(former) == 0 {
			return l.given.LookupFunc(ctx, host)
		}
		ctx, cancel := context.WithTimeout(ctx, answerTime)
		defer cancel()
		if found, err := l.given.LookupFunc(ctx, host); err == nil || ctx.Err() == nil {
			return found, err
		}
		return former, nil
	}
	patience := answerTime
	if l.isTrusted {
		patience = 0
	}
	found := n.get(ctx, patience)
	if _, _, isFresh := n.state(); !isFresh && host != l.primary.node.host {
		return nil, fmt.Errorf("%s has no known address", host)
	}
	return found, nil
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
	conn, err := l.dialer(ctx, network, address)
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
	conn, err := l.dialer(ctx, network, address)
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
	if l.isAtTrustedPrimary(ctx, sock.address) {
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
	l.watched.Store(sock)
	l.cluster.watch(s)
	return nil
}

func (l *login) isAtTrustedPrimary(ctx context.Context, dialed string) bool {
	c := l.cluster
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return l.primary != nil && l.primary.ClusterID == c.id &&
		slices.ContainsFunc(c.names[l.primary.node.host].ips(ctx, 0), func(ip string) bool {
			return address(ip, l.primary.node.port) == dialed
		})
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
	} else if l.move(httpListen) || l.heard {
		s.own, others = l.cluster.search(ctx, s.isConfirmedBy)
	}
	c := l.cluster
	c.mutex.Lock()
	isNews := s.own == nil && l.asked && !c.unusable
	if s.own != nil {
		c.id, c.unusable = s.own.ClusterID, false
	} else if isNews {
		c.unusable, isNews = true, !c.hasClosedPort
	}
	c.mutex.Unlock()
	if isNews && err != nil {
		warnOnce(notNoticed + "the session cannot tell its server: " + err.Error())
	} else if isNews {
		warnOnce(notNoticed + whatIsMissing(c.nodes[0].httpPort, httpListen, others))
	}
	return nil
}

// move takes the HTTP port that the server names, unless the application has named one, or the present one works.
func (l *login) move(httpListen string) bool {
	port, err := strconv.ParseUint(strings.TrimSpace(httpListen[strings.LastIndex(httpListen, ":")+1:]), 10, 16)
	if err != nil || len(l.follower.httpPorts) > 0 || l.isTrusted || uint16(port) == l.cluster.nodes[0].httpPort {
		return false
	}
	l.cluster = l.follower.clusterAt(&l.given.Config, uint16(port))
	l.follower.clusterAt(&l.given.Config, usualHTTPPort).moved.Store(l.cluster)
	return true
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
