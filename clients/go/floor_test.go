package pgreplica

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// named lists the nodes as db1, db2 and db3. A name in states is "silent" or "unknown".
func named(f *fake, states *sync.Map) *pgx.ConnConfig {
	url := f.url()
	for i := range f.nodes {
		url = strings.Replace(url, "127.0.0.1", fmt.Sprint("db", i+1), 1)
	}
	config := must(pgx.ParseConfig(url))
	config.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		switch state, _ := states.Load(host); state {
		case "silent":
			<-ctx.Done()
			return nil, ctx.Err()
		case "unknown":
			return nil, errors.New("no such name")
		}
		return []string{"127.0.0.1"}, nil
	}
	return config
}

func TestNobodyWaitsForTheUnansweredNameOfALostHost(t *testing.T) {
	for _, when := range []string{"in a new process", "later", "without the ports"} {
		f, states := newFake(t), new(sync.Map)
		config := named(f, states)
		own := must(newFollower(config))
		if when != "in a new process" {
			_ = must(own.connect(t.Context(), config.Copy())).Close(t.Context())
		}
		states.Store("db1", "silent")
		f.freezeAndPromote(2)
		if when == "without the ports" {
			f.change(func() { f.nodes[1].http, f.nodes[2].http = "closed", "closed" })
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		conn := must(own.connect(ctx, config.Copy()))
		expectAt(t, conn, f.nodes[2])
		_ = conn.Close(ctx)
		cancel()
	}
}

func TestALoginInALongFailoverGoesNowhereNearTheFrozenPrimary(t *testing.T) {
	defer func(before time.Duration) { patience = before }(patience)
	patience = 0
	f := newFake(t)
	_ = connectTo(t, f.url()).Close(t.Context())
	f.change(func() { f.primary.frozen, f.primary = true, nil })
	if _, err := Connect(t.Context(), f.url()+"&connect_timeout=1"); err == nil {
		t.Fatal("there is no primary")
	}
	go func() { f.awaitQuestions(); f.promote(2) }()
	expectAt(t, connectTo(t, f.url()), f.nodes[2])
	expect(t, "logins", look(f, func() int { return f.nodes[0].logins }), 1)
}

// So does plain pgx, which tries that one first.
func TestABlindLoginFindsANodeThatIsPromotedWhileItWaitsForTheFormerPrimary(t *testing.T) {
	f := newFake(t)
	_ = connectTo(t, f.url()).Close(t.Context())
	f.change(func() {
		f.nodes[1].http, f.nodes[2].http = "closed", "closed"
		f.primary.frozen, f.primary = true, nil
	})
	go func() {
		await(t, "the login waits", func() bool { return look(f, func() int { return f.nodes[0].logins }) == 2 })
		f.promote(2)
	}()
	expectAt(t, connectTo(t, f.url()+"&connect_timeout=1"), f.nodes[2])
}

func TestALoginDoesNotWaitForAPrimaryWhosePortIsClosed(t *testing.T) {
	for promoted := range 2 {
		f := newFake(t)
		connectTo(t, f.url())
		f.change(func() { f.nodes[promoted].http = "closed" })
		if promoted > 0 {
			f.freezeAndPromote(promoted)
		}
		expectAt(t, connectTo(t, f.url()), f.nodes[promoted])
	}
}

func TestOneWarningNamesANodeThatCannotBeFollowedUnlessItIsDown(t *testing.T) {
	for fault, words := range map[string]string{
		"closed": "does not answer on 'db2', 'db3'", "hidden": "address of 'db3'", "unknown": "found for 'db3'", "down": "",
		"only HTTP": "address of 'db3'", "unlisted": "the list of hosts lacks a node",
	} {
		f, states := newFake(t), new(sync.Map)
		f.change(func() {
			switch fault {
			case "closed":
				f.nodes[1].http, f.nodes[2].http = "closed", "closed"
			case "unknown":
				states.Store("db3", "unknown")
			case "down":
				f.nodes[2].frozen, f.running = true, 2
			case "only HTTP":
				f.nodes[2].port = f.nodes[2].listen(func(net.Conn) { <-t.Context().Done() })
			case "unlisted":
				f.running = 5
			default:
				f.nodes[2].frozen = true
			}
		})
		conn := must(ConnectConfig(t.Context(), named(f, states)))
		for range 2 {
			loginOf(conn).cluster.survey(t.Context(), 0)
		}
		if expect(t, fault, timesLogged("level=WARN"), min(len(words), 1)); words != "" {
			expect(t, words, timesLogged(words), 1)
		}
		_ = conn.Close(t.Context())
	}
}

// The fakes share one host, so that port cannot be right for all.
func TestTheHTTPPortIsLearnedFromTheServer(t *testing.T) {
	f := newFake(t)
	f.change(func() { f.primary.httpListen = fmt.Sprint("*:", f.primary.httpPort) })
	url, _, _ := strings.Cut(f.url(), "&http_port")
	config := must(pgx.ParseConfig(url))
	dial := config.DialFunc
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if strings.HasSuffix(address, fmt.Sprint(":", usualHTTPPort)) {
			return nil, errors.New("that port is not this test's")
		}
		return dial(ctx, network, address)
	}
	conn := must(ConnectConfig(t.Context(), config))
	await(t, "the library warns", func() bool { return timesLogged("one port for each host") == 1 })
	expect(t, "warnings", timesLogged("level=WARN"), 1)
	f.awaitQuestions()
	_ = conn.Close(t.Context())
}

func TestCommitsThatCannotBeResolvedGetOneWarning(t *testing.T) {
	for _, words := range []string{"report_commit_token = on", "CREATE EXTENSION"} {
		f := newFake(t)
		f.change(func() { f.withoutExtension = words == "CREATE EXTENSION"; f.withoutTokens = !f.withoutExtension })
		for range 2 {
			db := must(Open(f.url()))
			_, _ = must(db.Begin()).Commit(), db.Close()
		}
		expect(t, "warnings", timesLogged("level=WARN"), 1)
		expect(t, words, timesLogged(words), 1)
	}
}
