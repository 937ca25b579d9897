package pgreplica

import (
	"context"
	"errors"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connectTo(t *testing.T, url string) *pgx.Conn {
	conn := must(Connect(t.Context(), url))
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func expectAt(t *testing.T, conn *pgx.Conn, n *fakeNode) {
	t.Helper()
	var port int
	if err := conn.QueryRow(t.Context(), "SELECT port", pgx.QueryExecModeExec).Scan(&port); port != n.port {
		t.Fatalf("the connection is at %d and not at %d: %v", port, n.port, err)
	}
}

// The fake never answers this statement, so it ends only if the library closes the connection.
func expectClosed(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if _, err := conn.Exec(ctx, "WAIT"); err == nil || ctx.Err() != nil {
		t.Fatal("the connection was not closed")
	}
}

func expect[T comparable](t *testing.T, what string, actual, expected T) {
	t.Helper()
	if actual != expected {
		t.Fatalf("%s: %v, and not %v", what, actual, expected)
	}
}

func TestAStatementEndsWhenItsFrozenPrimaryIsReplaced(t *testing.T) {
	f := newFake(t)
	conn := connectTo(t, f.url())
	f.freezeAndPromote(2)
	expectClosed(t, conn)
	<-conn.PgConn().CleanupDone()
	expectAt(t, connectTo(t, f.url()), f.nodes[2])
	expect(t, "logins and cancel requests", look(f, func() int { return f.nodes[0].logins + f.nodes[0].cancels }), 1)
	expect(t, "statements of the library", f.count(whoIsThere), 1)
}

func TestANewProcessGetsPastAFrozenFirstHostByItsName(t *testing.T) {
	f := newFake(t)
	f.freezeAndPromote(1)
	config := must(pgx.ParseConfig(strings.ReplaceAll(f.url(), "127.0.0.1", "db.invalid")))
	config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{"tunnel-6", "tunnel-4"}, nil }
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if port, ok := strings.CutPrefix(address, "tunnel-4:"); ok {
			return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:"+port)
		}
		return nil, errors.New("this address is unreachable")
	}
	conn := must(ConnectConfig(t.Context(), config))
	expectAt(t, conn, f.nodes[1])
	f.freezeAndPromote(2)
	expectClosed(t, conn)
}

func TestALoginWaitsForThePromotion(t *testing.T) {
	f := newFake(t)
	_ = connectTo(t, f.url()).Close(t.Context())
	f.change(func() { f.primary = nil })
	go func() { f.awaitQuestions(); f.promote(2) }()
	expectAt(t, connectTo(t, f.url()), f.nodes[2])
}

func TestALoginLeavesTheDriverTimeWhenOnlyThePrimarysPortIsClosed(t *testing.T) {
	f := newFake(t)
	connectTo(t, f.url())
	f.change(func() { f.primary.http = "closed" })
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	_ = must(Connect(ctx, f.url())).Close(ctx)
}

func TestSilenceAndNoiseCloseNothing(t *testing.T) {
	for _, answer := range []string{
		"silent", "closed", "Patroni", "HTTP/1.1 503 \r\n\r\n", "HTTP/1.1 200 OK\r\n\r\n", "HTTP",
		"HTTP/1.1 200 OK\r\n\r\n" + strings.Repeat("[", 100_000),
	} {
		f := newFake(t)
		conn := connectTo(t, f.url())
		f.change(func() { f.nodes[0].http, f.nodes[1].http, f.nodes[2].http = answer, answer, answer })
		f.awaitQuestions()
		expectAt(t, conn, f.nodes[0])
		_ = conn.Close(t.Context())
	}
}

func TestOnlyALaterPrimaryOfTheSameClusterIsAReason(t *testing.T) {
	f, other := newFake(t), newFake(t)
	conn := connectTo(t, f.url())
	f.awaitQuestions()
	other.promote(1)
	f.change(func() { f.nodes[0].standIn, f.nodes[1].standIn = other.nodes[0], other.nodes[1] })
	f.awaitQuestions()
	expectAt(t, conn, f.nodes[0])
	other.change(func() { other.id = f.id })
	expectClosed(t, conn)
}

func TestThePortOfAnotherClusterIsNoticed(t *testing.T) {
	f, other := newFake(t), newFake(t)
	other.promote(2)
	first, second := connectTo(t, f.urlFor("read-write", other)), connectTo(t, f.urlFor("read-write", other))
	other.promote(1)
	other.awaitQuestions()
	expectAt(t, first, f.nodes[0])
	expectAt(t, second, f.nodes[0])
	expect(t, "warnings", timesLogged("belongs to another cluster"), 1)
}

func TestANodeThatHasBecomeAStandbySinceItsAnswerGetsNoSession(t *testing.T) {
	f := newFake(t)
	_ = connectTo(t, f.url()).Close(t.Context())
	f.change(func() { f.primary.atLogin = func() { f.promote(2) } })
	conn := connectTo(t, f.url())
	f.awaitQuestions()
	expectAt(t, conn, f.nodes[2])
}

func TestAServerThatIsPromotedAnewLosesOnlyItsFormerSessions(t *testing.T) {
	f := newFake(t)
	_ = connectTo(t, f.url()).Close(t.Context())
	f.change(func() { f.primary.atLogin = func() { f.promote(0) } })
	conn := connectTo(t, f.url())
	f.awaitQuestions()
	expectAt(t, conn, f.nodes[0])
	f.promote(0)
	expectClosed(t, conn)
}

func TestWithoutThePortOneWarningSaysWhatIsMissing(t *testing.T) {
	causes := map[string]string{"silent": "firewall", "closed": "firewall", "Patroni": "1.8.0 or later"}
	for http, words := range causes {
		f := newFake(t)
		f.promote(1)
		f.change(func() { f.primary.http = http })
		first, second := connectTo(t, f.url()), connectTo(t, f.url())
		expectAt(t, first, f.nodes[1])
		expect(t, "warnings", timesLogged("level=WARN"), 1)
		expect(t, words, timesLogged(words), 1)
		f.change(func() { f.primary.http = "" })
		f.awaitQuestions()
		f.freezeAndPromote(2)
		expectClosed(t, second)
		await(t, "the log tells", func() bool { return timesLogged("closed 2 connections") == 1 })
	}
}

func TestAURLThatAsksForNoWritableNodeIsLeftToTheDriver(t *testing.T) {
	for attributes, warnings := range map[string]int{"standby": 0, "prefer-standby": 0, "read-only": 0, "any": 1} {
		f := newFake(t)
		f.promote(1)
		expectAt(t, connectTo(t, f.urlFor(attributes, f)), f.nodes[0])
		expectAt(t, connectTo(t, f.urlFor(attributes, f)), f.nodes[0])
		expect(t, "questions", look(f, func() int { return f.nodes[1].questions }), 0)
		expect(t, "warnings", timesLogged("level=WARN"), warnings)
	}
}

func TestAWrongParameterIsNamed(t *testing.T) {
	for _, wrong := range []string{"http_port=x", "http_port=1,2", "resolve_timeout=0"} {
		url, _, _ := strings.Cut(newFake(t).url(), "http_port")
		name, _, _ := strings.Cut(wrong, "=")
		if _, err := Connect(t.Context(), url+wrong); err == nil || !strings.Contains(err.Error(), name) {
			t.Fatal(wrong, err)
		}
	}
}

// A request's timeout has pgx send a cancel request, for whose answer the pool keeps the place.
func TestAFullPoolHasItsPlacesBackAtThePromotion(t *testing.T) {
	f := newFake(t)
	pool := must(NewPool(t.Context(), f.url()+"&pool_max_conns=2"))
	defer pool.Close()
	ctx, timeOut := context.WithCancel(t.Context())
	var requests sync.WaitGroup
	for range 2 {
		requests.Go(func() { _, _ = pool.Exec(ctx, "WAIT") })
	}
	await(t, "both wait", func() bool { return f.count("WAIT") == 2 })
	f.change(func() { f.primary.frozen = true })
	timeOut()
	requests.Wait()
	await(t, "both cancel", func() bool { return look(f, func() bool { return f.nodes[0].cancels == 2 }) })
	f.promote(1)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	must(pool.Exec(ctx, "INSERT"))
}

func TestAPoolKeepsTheHooksOfTheApplicationAndLendsNoClosedConnection(t *testing.T) {
	f := newFake(t)
	config := must(pgxpool.ParseConfig(f.url()))
	var logins atomic.Int32
	config.BeforeConnect = func(context.Context, *pgx.ConnConfig) error { logins.Add(1); return nil }
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
	pool := must(NewPoolWithConfig(t.Context(), config))
	defer pool.Close()
	must(pool.Exec(t.Context(), "INSERT"))
	f.freezeAndPromote(1)
	await(t, "the connection is closed", func() bool { return timesLogged("closed 1") == 1 })
	must(pool.Exec(t.Context(), "INSERT"))
	expect(t, "calls of BeforeConnect", logins.Load(), 2)
}

func TestTheConfigOfAConnectionStillServesThePlainDriver(t *testing.T) {
	f := newFake(t)
	conn := connectTo(t, f.url())
	f.promote(1)
	expectClosed(t, conn)
	<-conn.PgConn().CleanupDone()
	f.promote(0)
	plain := must(pgx.ConnectConfig(t.Context(), conn.Config()))
	expectAt(t, plain, f.nodes[0])
	_ = plain.Close(t.Context())
}

func TestNoGoroutineOutlivesTheConnections(t *testing.T) {
	watchers := func() int {
		stacks := make([]byte, 1<<20)
		return strings.Count(string(stacks[:runtime.Stack(stacks, true)]), "pgreplica.(*cluster).run(")
	}
	await(t, "the former tests have ended", func() bool { return watchers() == 0 })
	f := newFake(t)
	first, second := connectTo(t, f.url()), connectTo(t, f.url())
	await(t, "one goroutine watches", func() bool { return watchers() == 1 })
	_, _ = first.Close(t.Context()), second.Close(t.Context())
	await(t, "it ends", func() bool { return watchers() == 0 })
}

func TestTheConfigOfAPoolServesAnotherPool(t *testing.T) {
	f := newFake(t)
	first := must(NewPool(t.Context(), f.url()))
	defer first.Close()
	second := must(NewPoolWithConfig(t.Context(), first.Config()))
	defer second.Close()
	conn := must(second.Acquire(t.Context()))
	defer conn.Release()
	expect(t, "warnings", timesLogged("level=WARN"), 0)
	f.freezeAndPromote(1)
	expectClosed(t, conn.Conn())
}
