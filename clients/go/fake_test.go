package pgreplica

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

var numbers atomic.Int64

// The log of the library, which all tests share.
var logged struct {
	sync.Mutex
	bytes.Buffer
}

type logWriter struct{}

func (logWriter) Write(line []byte) (int, error) {
	logged.Lock()
	defer logged.Unlock()
	return logged.Write(line)
}

func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "PG") {
			_ = os.Unsetenv(name)
		}
	}
	calmTime, questionTime, patience = 20*time.Millisecond, 500*time.Millisecond, time.Hour
	// Many tests close ports, and would get a warning or not by chance.
	surveyPause, addressTime = time.Hour, 0
	slog.SetDefault(slog.New(slog.NewTextHandler(logWriter{}, nil)))
	os.Exit(m.Run())
}

func timesLogged(words string) int {
	logged.Lock()
	defer logged.Unlock()
	return strings.Count(logged.String(), words)
}

func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !holds(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("this has not come true: " + what)
		}
	}
}

// A fake has three nodes on loopback, which speak just enough of PostgreSQL's protocol and of the HTTP port.
type fake struct {
	sync.Mutex
	t                               *testing.T
	id                              string
	timeline                        int
	nodes                           []*fakeNode
	primary                         *fakeNode
	withoutTokens, withoutExtension bool
	// How many nodes the primary hears.
	running               int
	committed, statements []string
	// An SQLSTATE with which was_committed() fails, or "silence".
	refusal string
	// "before" or "after": the next COMMIT loses its connection in a failover, before or after its effect.
	loseCommit string
}

type fakeNode struct {
	*fake
	port, httpPort  int
	started         int64
	frozen          bool
	logins, cancels int
	questions       int
	peers           []net.Conn
	atLogin         func()
	httpListen      string
	readsAfter      time.Duration
	// "", "silent", "closed", "Patroni", or the text of an answer.
	http string
	// The node that answers on this node's HTTP port.
	standIn *fakeNode
}

func newFake(t *testing.T) *fake {
	logged.Lock()
	logged.Reset()
	logged.Unlock()
	warned.Clear()
	checked.Clear()
	shared.byNodes.Clear()
	f := &fake{t: t, id: fmt.Sprint("cluster", numbers.Add(1)), timeline: 1, running: 3}
	f.Lock()
	defer f.Unlock()
	for range 3 {
		n := &fakeNode{fake: f, started: numbers.Add(1), httpListen: "*:8008"}
		n.port, n.httpPort = n.listen(n.serveSQL), n.listen(n.serveHTTP)
		n.standIn, f.nodes = n, append(f.nodes, n)
	}
	f.primary = f.nodes[0]
	return f
}

func (f *fake) change(change func()) {
	f.Lock()
	defer f.Unlock()
	change()
}

func look[T any](f *fake, value func() T) T {
	f.Lock()
	defer f.Unlock()
	return value()
}

func (f *fake) url() string { return f.urlFor("read-write", f) }

func (f *fake) urlFor(attributes string, http *fake) string {
	n, h := f.nodes, http.nodes
	return fmt.Sprintf("postgresql://app:secret@127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d/app?target_session_attrs=%s&http_port=%d,%d,%d",
		n[0].port, n[1].port, n[2].port, attributes, h[0].httpPort, h[1].httpPort, h[2].httpPort)
}

func (f *fake) promote(index int) { f.change(func() { f.timeline++; f.primary = f.nodes[index] }) }

func (f *fake) freezeAndPromote(index int) {
	f.change(func() { f.primary.frozen = true })
	f.promote(index)
}

func (f *fake) count(words string) int {
	return look(f, func() int { return strings.Count(strings.Join(f.statements, "\n"), words) })
}

// awaitQuestions returns when the watcher has asked, and has acted on the answers.
func (f *fake) awaitQuestions() {
	asked := func() int { return f.nodes[0].questions + f.nodes[1].questions + f.nodes[2].questions }
	before := look(f, asked)
	await(f.t, "the library asks", func() bool { return look(f, asked) > before+8 })
}

func (n *fakeNode) listen(serve func(net.Conn)) int {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = listener.Close(); n.change(n.drop) })
	go func() {
		for peer, err := listener.Accept(); err == nil; peer, err = listener.Accept() {
			n.change(func() { n.peers = append(n.peers, peer) })
			go func() { serve(peer); _ = peer.Close() }()
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port
}

func (n *fakeNode) drop() {
	for _, peer := range n.peers {
		_ = peer.Close()
	}
}

func ignore(peer net.Conn) { _, _ = io.Copy(io.Discard, peer) }

func (n *fakeNode) serveHTTP(peer net.Conn) {
	request := make([]byte, 4096)
	_, _ = peer.Read(request)
	state := look(n.fake, func() fakeNode { n.questions++; return *n })
	switch who := state.standIn; {
	case state.frozen || state.http == "silent":
		ignore(peer)
	case bytes.Contains(request, []byte("/cluster")):
		_, _ = io.WriteString(peer, strings.Repeat(`{"state": "streaming"}`, look(n.fake, func() int { return n.running })))
	case state.http == "" || state.http == "Patroni":
		_, _ = io.WriteString(peer, look(who.fake, func() string {
			if who.primary != who {
				return "HTTP/1.1 503 Service Unavailable\r\n\r\n{}"
			} else if state.http == "Patroni" {
				return "HTTP/1.1 200 OK\r\n\r\n{\"timeline\": 9}"
			}
			return fmt.Sprintf("HTTP/1.1 200 OK\r\n\r\n"+`{"timeline": %d, "cluster_id": %q, "postmaster_start_us": %d}`,
				who.timeline, who.id, who.started)
		}))
	case state.http != "closed":
		_, _ = io.WriteString(peer, state.http)
	}
}

type fakeSession struct {
	*fakeNode
	*pgproto3.Backend
	status          byte
	token, reported string
}

func (n *fakeNode) serveSQL(peer net.Conn) {
	s := &fakeSession{fakeNode: n, Backend: pgproto3.NewBackend(peer, peer), status: 'I'}
	first, err := s.ReceiveStartupMessage()
	if err != nil { // A knock.
		if look(n.fake, func() bool { return n.frozen }) {
			<-n.t.Context().Done()
		}
		return
	}
	if _, ok := first.(*pgproto3.SSLRequest); ok && !look(n.fake, func() bool { return n.frozen }) {
		_, _ = peer.Write([]byte("N"))
		return
	}
	_, isCancel := first.(*pgproto3.CancelRequest)
	state := look(n.fake, func() fakeNode {
		before := *n
		if n.atLogin = nil; isCancel {
			n.cancels++
		} else {
			n.logins++
		}
		return before
	})
	if state.frozen {
		ignore(peer)
	}
	if isCancel || state.frozen {
		return
	}
	if login := first.(*pgproto3.StartupMessage).Parameters; login["http_port"]+login["resolve_timeout"]+login["keepalives_idle"] != "" {
		n.t.Error("the server gets the library's parameters")
	}
	if state.atLogin != nil {
		state.atLogin()
	}
	s.Send(&pgproto3.AuthenticationOk{})
	s.Send(&pgproto3.ParameterStatus{Name: "standard_conforming_strings", Value: "on"})
	s.Send(&pgproto3.ParameterStatus{Name: "client_encoding", Value: "UTF8"})
	s.Send(&pgproto3.BackendKeyData{ProcessID: 1, SecretKey: make([]byte, 4)})
	n.change(s.ready)
	for sql, argument := "", ""; s.Flush() == nil; {
		time.Sleep(look(n.fake, func() time.Duration { return n.readsAfter }))
		message, err := s.Receive()
		if err != nil {
			return
		}
		outcome := "done"
		n.Lock()
		switch m := message.(type) {
		case *pgproto3.Query:
			outcome = s.execute(m.String, "")
			s.ready()
		case *pgproto3.Parse:
			sql = m.Query
		case *pgproto3.Bind:
			argument = string(bytes.Join(m.Parameters, nil))
		case *pgproto3.Execute:
			outcome = s.execute(sql, argument)
		case *pgproto3.Sync:
			s.ready()
		case *pgproto3.Terminate:
			outcome = "lost"
		}
		n.Unlock()
		if outcome == "silent" {
			ignore(peer)
		}
		if outcome == "silent" || outcome == "lost" {
			return
		}
	}
}

func (s *fakeSession) ready() {
	token := ""
	if s.status == 'T' && !s.withoutTokens {
		if token = s.token; token == "" {
			token = "none"
		}
	}
	if token != s.reported {
		s.Send(&pgproto3.ParameterStatus{Name: tokenName, Value: token})
	}
	s.reported = token
	s.Send(&pgproto3.ReadyForQuery{TxStatus: s.status})
}

func (s *fakeSession) row(oid uint32, values ...any) {
	description, row := &pgproto3.RowDescription{}, &pgproto3.DataRow{}
	for _, value := range values {
		description.Fields = append(description.Fields, pgproto3.FieldDescription{Name: []byte("c"), DataTypeOID: oid})
		row.Values = append(row.Values, fmt.Append(nil, value))
	}
	s.Send(description)
	s.Send(row)
}

func (s *fakeSession) execute(sql, argument string) string {
	if sql != lacksExtension { // Tests count the word "commit".
		s.statements = append(s.statements, sql)
	}
	tag, refusal, isStandby := strings.ToUpper(sql), "", s.primary != s.fakeNode
	switch {
	case s.frozen || sql == "WAIT" || sql == question && s.refusal == "silence":
		return "silent"
	case sql == "CRASH":
		return "lost"
	case sql == "FAIL":
		refusal = "23505"
	case sql == question && s.refusal != "":
		refusal = s.refusal
	case sql == question:
		s.row(16, map[bool]string{true: "t", false: "f"}[slices.Contains(s.committed, argument)])
	case sql == whoIsThere:
		s.row(25, s.started, s.httpListen)
	case sql == lacksExtension:
		s.row(16, map[bool]string{true: "t", false: "f"}[s.withoutExtension])
	case sql == "show transaction_read_only":
		s.row(25, map[bool]string{true: "on", false: "off"}[isStandby])
	case strings.Contains(sql, "pg_is_in_recovery"):
		s.row(16, map[bool]string{true: "t", false: "f"}[isStandby])
	case sql == "SELECT port":
		s.row(23, s.port)
	case sql == "begin":
		s.status = 'T'
	case sql == "INSERT":
		s.token = fmt.Sprint("t", numbers.Add(1), ".0")
	case sql == "commit" && s.loseCommit == "refused":
		s.status, refusal = 'I', "23514"
	case sql == "commit" || sql == "rollback":
		when := s.loseCommit
		if sql == "commit" && s.status == 'T' && s.token != "" && when != "before" {
			s.committed = append(s.committed, s.token)
		}
		if sql == "commit" && when != "" {
			s.loseCommit, s.primary = "", s.nodes[(slices.Index(s.nodes, s.fakeNode)+1)%3]
			s.timeline++
			s.drop()
			return "lost"
		}
		s.status, s.token = 'I', ""
	}
	if refusal != "" {
		if s.status == 'T' {
			s.status = 'E'
		}
		s.Send(&pgproto3.ErrorResponse{Severity: "ERROR", SeverityUnlocalized: "ERROR", Code: refusal})
		return "done"
	}
	s.Send(&pgproto3.CommandComplete{CommandTag: []byte(tag)})
	return "done"
}
