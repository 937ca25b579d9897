package pgreplica

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	answerTime    = 300 * time.Millisecond
	longestAnswer = 65536
)

// A node is an entry in the list of hosts.
type node struct {
	host           string
	port, httpPort uint16
}

// An answer is what a node's HTTP port says. Only a primary of pg_replica 1.8.0 or later fills the exported fields.
type answer struct {
	node      node
	ip        string
	isPrimary bool

	ClusterID string `json:"cluster_id"`
	Timeline  uint32 `json:"timeline"`
	Started   int64  `json:"postmaster_start_us"`
}

func address(ip string, port uint16) string { return net.JoinHostPort(ip, strconv.Itoa(int(port))) }

// get does without net/http, which would keep connections.
func get(ctx context.Context, dial pgconn.DialFunc, n node, ip, path string) []byte {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	conn, err := dial(ctx, "tcp", address(ip, n.httpPort))
	if err != nil {
		return nil
	}
	// The connections of some tunnels have no deadlines.
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	_, _ = io.WriteString(conn, "GET "+path+" HTTP/1.0\r\n\r\n")
	text, _ := io.ReadAll(io.LimitReader(conn, longestAnswer))
	return text
}

// runningNodes counts the primary and its streaming standbys. Without an answer, that is 0.
func runningNodes(ctx context.Context, dial pgconn.DialFunc, primary *answer) int {
	text := get(ctx, dial, primary.node, primary.ip, "/cluster")
	return bytes.Count(text, []byte(`"state": "primary"`)) + bytes.Count(text, []byte(`"state": "streaming"`))
}

// ask returns nil without an answer.
func ask(ctx context.Context, dial pgconn.DialFunc, n node, ip string) *answer {
	text := get(ctx, dial, n, ip, "/primary")
	head, body, _ := bytes.Cut(text, []byte("\r\n\r\n"))
	_, status, _ := bytes.Cut(head, []byte(" "))
	switch {
	case bytes.HasPrefix(status, []byte("503")):
		return &answer{node: n, ip: ip}
	case !bytes.HasPrefix(status, []byte("200")):
		return nil
	}
	var a answer
	if json.Unmarshal(body, &a) != nil {
		a = answer{}
	}
	a.node, a.ip, a.isPrimary = n, ip, true
	return &a
}
