package pgreplica

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// Tests change these.
var (
	calmTime   = time.Second
	searchTime = 50 * time.Millisecond
	patience   = 3 * time.Second
)

// Without connect_timeout, pgx waits for as long as Linux tries to connect.
const longestDial = 130 * time.Second

// A session is one connection to a primary. The cluster's mutex guards own and confirmed.
//
// Each promotion takes a new timeline, and a node says 200 only while its lease is open. So when a node of the same
// cluster says 200 on a later timeline, the session's server acknowledges nothing more. Silence is left to the
// TCP timeouts.
type session struct {
	// The postmaster's start time as this session has told it, or 0 if it was not asked.
	started int64
	// An answer of the session's own server, and whether it is from after the login.
	own       *answer
	confirmed bool
	// end closes the socket.
	end func()
}

// A server can be promoted anew between an answer and the login, so only a later answer is final.
func (s *session) isConfirmedBy(a *answer) bool {
	if s.own != nil {
		return !s.confirmed && a.ClusterID == s.own.ClusterID && a.node == s.own.node
	}
	return a.Started == s.started
}

func (s *session) sharesClusterWith(a *answer) bool {
	return s.own != nil && a.ClusterID == s.own.ClusterID
}

// A cluster has the sessions of one list of hosts.
type cluster struct {
	nodes []node
	names map[string]*name
	dial  pgconn.DialFunc
	// The same nodes with the HTTP port that their primary has named.
	moved atomic.Pointer[cluster]

	mutex sync.Mutex
	// The ID is empty until a session has shown that the HTTP ports belong to its cluster.
	id string
	// While the primary's HTTP port is of no use, logins do not wait for it.
	unusable bool
	// Whether a survey has warned of a closed HTTP port.
	hasClosedPort                     bool
	askedAt, lackingSince, surveyedAt time.Time
	// The primary for as long as it answers, and also afterwards.
	primary, latest *answer
	warned          map[node]bool
	sessions        map[*session]bool
	stopWatching    context.CancelFunc
}

type clusters struct{ byNodes sync.Map }

func (all *clusters) of(nodes []node, config *pgconn.Config) *cluster {
	names := map[string]*name{}
	for _, n := range nodes {
		names[n.host] = &name{host: n.host, lookup: config.LookupFunc}
	}
	c, _ := all.byNodes.LoadOrStore(fmt.Sprint(nodes), &cluster{
		nodes: nodes, names: names, dial: config.DialFunc, warned: map[node]bool{}, sessions: map[*session]bool{},
	})
	return c.(*cluster)
}

// search returns the first wanted answer of a primary, and all answers before it. It calls isWanted under the mutex. It
// also ends the sessions whose server that primary has replaced.
func (c *cluster) search(ctx context.Context, isWanted func(*answer) bool) (primary *answer, others []*answer) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.mutex.Lock()
	// An answer says nothing about a session that begins after the question.
	last, sessions := c.primary, slices.Collect(maps.Keys(c.sessions))
	c.askedAt = time.Now()
	c.mutex.Unlock()

	accept := func(a *answer) bool {
		if a == nil {
			return false
		}
		c.mutex.Lock()
		wanted := a.ClusterID != "" && isWanted(a)
		c.mutex.Unlock()
		if wanted {
			primary = a
			c.judge(sessions, a)
		} else {
			others = append(others, a)
		}
		return wanted
	}
	if last != nil && accept(ask(ctx, c.dial, last.node, last.ip)) {
		return primary, others
	}
	c.mutex.Lock()
	c.primary = nil
	c.mutex.Unlock()
	for a := range c.askAll(ctx) {
		if accept(a) {
			break
		}
	}
	return primary, others
}

func (c *cluster) askAll(ctx context.Context) <-chan *answer {
	answers := make(chan *answer)
	var asking sync.WaitGroup
	for _, n := range c.nodes {
		asking.Go(func() {
			patience := answerTime
			if isNew, _, _ := c.names[n.host].state(); isNew {
				patience = firstLookupTime
			}
			for _, ip := range c.names[n.host].ips(ctx, patience) {
				asking.Go(func() {
					select {
					case answers <- ask(ctx, c.dial, n, ip):
					case <-ctx.Done():
					}
				})
			}
		})
	}
	go func() {
		asking.Wait()
		close(answers)
	}()
	return answers
}

func (c *cluster) judge(sessions []*session, primary *answer) {
	var replaced []*session
	c.mutex.Lock()
	c.primary, c.latest, c.lackingSince = primary, primary, time.Time{}
	for _, s := range sessions {
		if s.isConfirmedBy(primary) {
			s.own, s.confirmed = primary, true
			c.id, c.unusable = primary.ClusterID, false
		} else if c.sessions[s] && s.sharesClusterWith(primary) && primary.Timeline > s.own.Timeline {
			c.forgetLocked(s)
			replaced = append(replaced, s)
		}
	}
	c.mutex.Unlock()
	for _, s := range replaced {
		s.end()
	}
	if len(replaced) > 0 {
		slog.Warn(fmt.Sprintf("pg_replica: closed %d connections, because %s is the primary now", len(replaced),
			primary.node.host))
	}
}

func isFailingOver(answers []*answer) bool {
	return len(answers) > 0 && !slices.ContainsFunc(answers, func(a *answer) bool { return a.isPrimary })
}

// A finding is what the HTTP ports have told a login.
type finding struct {
	primary *answer
	others  []*answer
	// A former primary that is silent, and whether the driver need not try it too.
	former *answer
	isGone bool
	// Whether the primary's port is known to be this cluster's.
	isTrusted    bool
	asked, heard bool
}

func (f *finding) hasHeard(n node) bool {
	return slices.ContainsFunc(f.others, func(a *answer) bool { return a.node == n })
}

// find looks for the primary before a login. It waits only for a promotion that it would see, on ports that are known to
// be this cluster's. All logins together wait for one span of patience.
func (c *cluster) find(ctx context.Context, connectTimeout time.Duration) finding {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if deadline, ok := ctx.Deadline(); ok {
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2) // The driver needs time, too.
		defer cancel()
	}
	var knocked time.Time
	var heard atomic.Int32
	for {
		c.mutex.Lock()
		id, unusable, latest := c.id, c.unusable, c.latest
		c.mutex.Unlock()
		if unusable {
			return finding{}
		}
		f := finding{asked: true, isTrusted: id != ""}
		f.primary, f.others = c.search(ctx, func(a *answer) bool { return id == "" || a.ClusterID == id })
		f.heard = f.primary != nil || len(f.others) > 0 || ctx.Err() != nil
		if f.primary != nil || id == "" || latest == nil {
			return f
		}
		if !f.hasHeard(latest.node) {
			f.former = latest
		}
		// A node that is being promoted may be too busy for one answer, which does not end a wait that has begun.
		missesMore := slices.ContainsFunc(c.nodes, func(n node) bool { return n != latest.node && !f.hasHeard(n) })
		if missesMore && knocked.IsZero() || slices.ContainsFunc(f.others, func(a *answer) bool { return a.isPrimary }) {
			return f
		}
		waits := c.lackingFor() < patience
		// The driver would wait for a lost host, and miss the promotion meanwhile. So the login does that waiting.
		if f.former != nil {
			if knocked.IsZero() {
				knocked = time.Now()
				go func() { heard.Store(int32(c.knock(ctx, latest.node, latest.ip))) }()
			}
			switch door(heard.Load()) {
			case answered:
				return f
			case silent:
				waits = waits || time.Since(knocked) < cmp.Or(connectTimeout, longestDial)
				f.isGone = !waits
			case refused:
			}
		}
		if !waits || !sleep(ctx, searchTime) {
			return f
		}
	}
}

func (c *cluster) lackingFor() time.Duration {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.lackingSince.IsZero() {
		c.lackingSince = time.Now()
	}
	return time.Since(c.lackingSince)
}

func (c *cluster) watch(s *session) {
	c.checkNames()
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.sessions[s] = true
	if c.stopWatching == nil {
		var ctx context.Context
		ctx, c.stopWatching = context.WithCancel(context.Background())
		go c.run(ctx)
	}
	c.surveyIfDueLocked()
	// Sessions may be too short for the watcher to see one.
	if c.unusable && time.Since(c.askedAt) > calmTime {
		c.askedAt = time.Now()
		go c.searchFor(s)
	}
}

func (c *cluster) searchFor(s *session) {
	if own, _ := c.search(context.Background(), s.isConfirmedBy); own != nil {
		c.judge([]*session{s}, own)
	}
}

func (c *cluster) forget(s *session) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.forgetLocked(s)
}

func (c *cluster) forgetLocked(s *session) {
	if delete(c.sessions, s); len(c.sessions) == 0 && c.stopWatching != nil {
		c.stopWatching()
		c.stopWatching = nil
	}
}

func (c *cluster) run(ctx context.Context) {
	isOfInterest := func(a *answer) bool {
		for s := range c.sessions {
			if s.sharesClusterWith(a) || s.isConfirmedBy(a) {
				return true
			}
		}
		return false
	}
	for pause := calmTime; sleep(ctx, pause); {
		pause = calmTime
		if primary, others := c.search(ctx, isOfInterest); primary == nil && isFailingOver(others) {
			// In a long outage, the questions of all processes must not keep the remaining nodes busy.
			pause = min(max(searchTime, c.lackingFor()/50), calmTime/2)
		} else if ctx.Err() == nil {
			c.checkNames()
			c.mutex.Lock()
			c.surveyIfDueLocked()
			c.mutex.Unlock()
		}
	}
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, span time.Duration) bool {
	select {
	case <-time.After(span):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
