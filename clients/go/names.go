package pgreplica

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// Tests change this.
var addressTime = 5 * time.Second

const (
	firstLookupTime = 2 * time.Second
	longestLookup   = 30 * time.Second
	freshTime       = 2 * time.Minute
)

// A name is looked up in a goroutine, since nobody may answer for a lost host. A failure leaves the former addresses.
type name struct {
	host   string
	lookup pgconn.LookupFunc

	mutex               sync.Mutex
	addresses           []string
	began, ended, found time.Time
	// This is closed when the lookup ends, and nil while there is none.
	pending chan struct{}
}

// get begins a lookup if one is due, and waits for it until it has taken so long. It returns what LookupFunc found last.
func (n *name) get(ctx context.Context, patience time.Duration) []string {
	n.mutex.Lock()
	if n.pending == nil && time.Since(n.ended) > addressTime {
		n.began, n.pending = time.Now(), make(chan struct{})
		go n.lookUp(context.WithoutCancel(ctx))
	}
	pending, left := n.pending, patience-time.Since(n.began)
	n.mutex.Unlock()
	if pending != nil && left > 0 {
		select {
		case <-pending:
		case <-time.After(left):
		case <-ctx.Done():
		}
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return n.addresses
}

func (n *name) lookUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, longestLookup)
	defer cancel()
	addresses, err := n.lookup(ctx, n.host)
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.ended = time.Now(); err == nil && len(addresses) > 0 {
		n.addresses, n.found = addresses, n.ended
	}
	close(n.pending)
	n.pending = nil
}

// ips leaves out the ports that a LookupFunc may give.
func (n *name) ips(ctx context.Context, patience time.Duration) (ips []string) {
	for _, each := range n.get(ctx, patience) {
		if ip, _, err := net.SplitHostPort(each); err == nil {
			each = ip
		}
		ips = append(ips, each)
	}
	return ips
}

func (n *name) state() (isNew, isUnknown, isFresh bool) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return n.ended.IsZero(), !n.ended.IsZero() && n.found.IsZero(), time.Since(n.found) < freshTime
}
