package pgreplica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// A node that starts or stops has only one of its ports for a moment, and the primary needs time to miss a lost one.
// Tests change the pause.
var surveyPause = 2 * time.Second

const (
	looks      = 3
	surveyTime = time.Minute
	knockTime  = 500 * time.Millisecond
	closedPort = "the HTTP port "
)

type door int

const (
	silent door = iota
	refused
	answered
)

// knock finds out whether a server runs, until ctx ends. The kernel of a frozen host still accepts a connection. Only a
// running postmaster closes one that has ended without a byte, and it logs no error for that.
func (c *cluster) knock(ctx context.Context, n node, ip string) door {
	conn, err := c.dial(ctx, "tcp", address(ip, n.port))
	if errors.Is(err, syscall.ECONNREFUSED) {
		return refused
	} else if err != nil {
		return silent
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if half, ok := conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = conn.Read(make([]byte, 1))
	}
	if ctx.Err() != nil {
		return silent
	}
	return answered
}

// surveyIfDueLocked warns today of the nodes that the library could not follow tomorrow. A node that is merely down is
// not one of them. While the ports are unusable, a login has warned.
func (c *cluster) surveyIfDueLocked() {
	if !c.unusable && time.Since(c.surveyedAt) > surveyTime {
		c.surveyedAt = time.Now()
		go c.survey(context.Background(), surveyPause)
	}
}

func (c *cluster) survey(ctx context.Context, pause time.Duration) {
	c.warnOf("several nodes run on %s, so give http_port one port for each host", func(n node) bool {
		return slices.ContainsFunc(c.nodes, func(o node) bool {
			return o.host == n.host && o.httpPort == n.httpPort && o.port != n.port
		})
	})
	suspects := c.look(ctx)
	c.checkNames()
	for i := 1; i < looks && len(suspects) > 0; i++ {
		time.Sleep(pause)
		again := c.look(ctx)
		maps.DeleteFunc(suspects, func(n node, reason string) bool { return again[n] != reason })
	}
	for _, reason := range suspects {
		c.mutex.Lock()
		c.hasClosedPort = c.hasClosedPort || strings.HasPrefix(reason, closedPort)
		c.mutex.Unlock()
		c.warnOf(reason, func(n node) bool { return suspects[n] == reason })
	}
}

// look returns what is wrong with the nodes that run without an HTTP port, and with the silent ones if not all of these
// can be down.
func (c *cluster) look(ctx context.Context) map[node]string {
	var primary *answer
	heard, suspects := map[node]bool{}, map[node]string{}
	for a := range c.askAll(ctx) {
		if a != nil {
			if heard[a.node] = true; a.ClusterID != "" {
				primary = a
			}
		}
	}
	var ports []string
	var closed, unreached []node
	for _, n := range c.nodes {
		ips := c.names[n.host].ips(ctx, 0)
		switch {
		case len(ips) == 0 || primary != nil && n == primary.node:
		case !slices.ContainsFunc(ips, func(ip string) bool {
			ctx, cancel := context.WithTimeout(ctx, knockTime)
			defer cancel()
			return c.knock(ctx, n, ip) == answered
		}):
			unreached = append(unreached, n)
		case !heard[n]:
			closed, ports = append(closed, n), append(ports, strconv.Itoa(int(n.httpPort)))
		}
	}
	for _, n := range closed {
		suspects[n] = closedPort + strings.Join(slices.Compact(slices.Clone(ports)), ", ") +
			" does not answer on %s, so check http_listen and the firewall there"
	}
	if primary == nil {
		return suspects
	}
	mayBeDown := len(c.nodes) - runningNodes(ctx, c.dial, primary)
	if mayBeDown < 0 {
		warnOnce(notNoticed + "the list of hosts lacks a node that runs, so call connection_string() again")
	}
	if len(unreached) > mayBeDown {
		for _, n := range unreached {
			suspects[n] = "more nodes run than this host reaches, so check the address of %s and the firewall there"
		}
	}
	return suspects
}

func (c *cluster) checkNames() {
	c.warnOf("no address was ever found for %s, so check the list of hosts", func(n node) bool {
		_, isUnknown, _ := c.names[n.host].state()
		return isUnknown
	})
}

func (c *cluster) warnOf(reason string, concerns func(node) bool) {
	var hosts []string
	c.mutex.Lock()
	for _, n := range c.nodes {
		if !c.warned[n] && concerns(n) {
			c.warned[n], hosts = true, append(hosts, "'"+n.host+"'")
		}
	}
	c.mutex.Unlock()
	if len(hosts) > 0 {
		warnOnce(notNoticed + fmt.Sprintf(reason, strings.Join(slices.Compact(hosts), ", ")))
	}
}
