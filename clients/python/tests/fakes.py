"""Nodes on loopback that speak just enough of PostgreSQL's protocol and of the HTTP port for real drivers."""

import contextlib
import itertools
import json
import re
import socket
import struct
import threading
import time

BOOL, INT8, TEXT = 16, 20, 25
TCP_REPAIR = 19
_numbers = itertools.count(1)


def wait_until(condition, seconds=20):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, "the condition has not come true"
        time.sleep(0.005)


def _listen(address, serve):
    listener = socket.create_server((address, 0), family=socket.AF_INET6 if ":" in address else socket.AF_INET)

    def handle(peer):
        with peer, contextlib.suppress(OSError, EOFError):
            peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            serve(peer)

    def accept():
        with listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=handle, args=(listener.accept()[0],), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    return listener


def _ignore(peer):
    while peer.recv(65536):
        pass
    raise EOFError


class Cluster:
    def __init__(self, address="127.0.0.1"):
        self.id, self.timeline = f"cluster{next(_numbers)}", 1
        self.nodes = [Node(self, address) for _ in range(3)]
        self.primary = self.nodes[0]
        self.tokens, self.has_extension = True, True
        # How many nodes the primary hears.
        self.running = 3
        self.committed, self.statements = [], []
        # An SQLSTATE with which was_committed() fails, "silence", or "late": 55000 after a cancel request.
        self.refusal = None
        # "before" or "after": the next COMMIT loses its connection in a failover, before or after its effect.
        # "late" is "after", but first waits for a cancel request.
        self.lose_commit = None

    def url(self, attributes="read-write", http=None):
        hosts = ",".join(f"[{n.address}]:{n.port}" if ":" in n.address else f"{n.address}:{n.port}" for n in self.nodes)
        wanted = f"&target_session_attrs={attributes}" if attributes else ""
        return f"postgresql://app@{hosts}/app?http_port={(http or self).http_ports()}&sslmode=disable{wanted}"

    def portable_url(self, hosts=None, more="", scheme="postgresql"):
        """As connection_string() has it for an unusual port."""
        hosts, ports = hosts or ",".join(n.address for n in self.nodes), ",".join(str(n.port) for n in self.nodes)
        query = f"target_session_attrs=read-write&connect_timeout=2&host={hosts}&port={ports}&sslmode=disable"
        return f"{scheme}://app@/app?{query}&tcp_user_timeout=6000&keepalives_idle=2&keepalives_interval=1{more}"

    def named_url(self, hosts="db1,db2,db3"):
        return self.portable_url(hosts, "&http_port=" + self.http_ports())

    def plain_url(self):
        return re.sub("http_port=[^&]*&", "", self.url())

    def http_ports(self):
        return ",".join(str(node.http_port) for node in self.nodes)

    def promote(self, index):
        self.primary = None
        self.timeline += 1
        self.primary = self.nodes[index]

    def freeze_and_promote(self, index=1):
        self.primary.frozen = True
        self.promote(index)

    def crash_and_promote(self, index=1):
        former = self.primary
        self.promote(index)
        for peer in list(former.sessions):
            with contextlib.suppress(OSError):
                peer.shutdown(socket.SHUT_RDWR)

    def await_questions(self, count=4):
        """Returns when the watcher has asked, and has acted on the answers."""
        before = self.nodes[0].questions + self.nodes[1].questions
        wait_until(lambda: self.nodes[0].questions + self.nodes[1].questions >= before + 2 * count)

    def close(self):
        for node in self.nodes:
            node.frozen = False
            for each in [*node.listeners, *node.sessions]:
                with contextlib.suppress(OSError):
                    each.shutdown(socket.SHUT_RDWR)


class Node:
    def __init__(self, cluster, address):
        self.cluster, self.address, self.started = cluster, address, 1_700_000_000_000_000 + next(_numbers)
        self.frozen, self.logins, self.questions, self.cancels, self.sessions = False, 0, 0, 0, set()
        self.http_listen, self.at_login, self.reads_after, self.refuses = "*:8008", None, 0, False
        # None, "silent", "Patroni", another node that answers in its place, or the bytes of an answer.
        self.http = None
        self.listeners = [_listen(address, self._serve_sql), _listen(address, self._serve_http)]
        self.port, self.http_port = (listener.getsockname()[1] for listener in self.listeners)

    def _serve_http(self, peer):
        request = peer.recv(4096)
        self.questions += 1
        if self.frozen or self.http == "silent":
            _ignore(peer)
        node = self.http if isinstance(self.http, Node) else self
        body = {"timeline": node.cluster.timeline}
        status = "200 OK" if node.cluster.primary is node else "503 Service Unavailable"
        if status == "200 OK" and self.http != "Patroni":
            body |= {"cluster_id": node.cluster.id, "postmaster_start_us": node.started}
        if b"/cluster" in request:
            status, body = "200 OK", {"members": [{"state": "streaming"}] * node.cluster.running}
        usual = f"HTTP/1.1 {status}\r\n\r\n{json.dumps(body)}\n".encode()
        peer.sendall(self.http if isinstance(self.http, bytes) else usual)

    def _serve_sql(self, peer):
        self.sessions.add(peer)
        try:
            with peer.makefile("rb") as reader:
                _Session(self, peer, reader).run()
        finally:
            self.sessions.discard(peer)


class _Session:
    def __init__(self, node, peer, reader):
        self.node, self.cluster, self.peer, self.reader = node, node.cluster, peer, reader
        self.status, self.token, self.reported = b"I", "", ""

    def read(self):
        head = self.reader.read(4)
        if len(head) < 4:
            raise EOFError
        return self.reader.read(struct.unpack("!i", head)[0] - 4)

    def send(self, kind, body=b""):
        self.peer.sendall(kind + struct.pack("!i", len(body) + 4) + body)

    def report(self, name, value):
        self.send(b"S", f"{name}\0{value}\0".encode())

    def ready(self):
        token = (self.token or "none") if self.status == b"T" and self.cluster.tokens else ""
        if token != self.reported:
            self.report("pg_replica.commit_token", token)
        self.reported = token
        self.send(b"Z", self.status)

    def log_in(self):
        if not self.reader.peek(1) and self.node.frozen:  # A knock.
            wait_until(lambda: not self.node.frozen, 3600)
        while (code := struct.unpack("!i", self.read()[:4])[0]) in (80877103, 80877104):
            self.peer.sendall(b"N")
        self.node.cancels += code == 80877102
        self.node.logins += code != 80877102
        if self.node.frozen:
            _ignore(self.peer)
        if code == 80877102:
            raise EOFError
        if hook := self.node.at_login:
            self.node.at_login = None
            hook()
        if self.node.refuses:
            self.send(b"E", b"SFATAL\0VFATAL\0C57P03\0Mcannot read here yet\0\0")
            raise EOFError
        self.send(b"R", bytes(4))
        standby = "off" if self.cluster.primary is self.node else "on"
        settings = "server_version=15.0 client_encoding=UTF8 DateStyle=ISO integer_datetimes=on TimeZone=UTC "
        settings += f"standard_conforming_strings=on default_transaction_read_only=off in_hot_standby={standby}"
        for setting in settings.split():
            self.report(*setting.split("="))
        self.send(b"K", bytes(8))
        self.ready()

    def run(self):
        self.log_in()
        prepared, sql, bound, failed = {}, "", b"", False
        while (kind := self.reader.read(1)) not in (b"", b"X"):
            time.sleep(self.node.reads_after)
            body = self.read()
            if self.node.frozen:
                _ignore(self.peer)
            words = body.decode("latin-1").split("\0")
            if kind == b"Q":
                self.execute(words[0], body, describe=True)
                self.ready()
            elif kind == b"S":
                failed = False
                self.ready()
            elif failed:
                pass
            elif kind == b"P":
                sql = prepared[words[0]] = words[1]
                self.send(b"1")
            elif kind == b"B":
                sql, bound = prepared[words[1]], body
                self.send(b"2")
            elif kind == b"D":
                if body[:1] == b"S":
                    self.send(b"t", bytes(2))
                self.describe(sql) or self.send(b"n")
            elif kind == b"E":
                failed = not self.execute(sql, bound, binary=bound.endswith(b"\0\1\0\1"))
            elif kind == b"C":
                self.send(b"3")

    def row(self, sql, bound=b""):
        answers = {
            "pg_postmaster_start_time": [self.node.started, self.node.http_listen],
            "to_regprocedure": [self.cluster.tokens and not self.cluster.has_extension],
            "was_committed": [any(token.encode() in bound for token in self.cluster.committed)],
            "version()": ["PostgreSQL 15.0"],
            "current_schema": ["public"],
            "isolation level": ["read committed"],
            "standard_conforming_strings": ["on"],
            "SELECT port": [self.node.port],
            "SELECT 1": [1],
        }
        return next((row for words, row in answers.items() if words in sql), [])

    def describe(self, sql):
        types = [{bool: BOOL, int: INT8, str: TEXT}[type(value)] for value in self.row(sql)]
        if not types and sql.lstrip().upper().startswith("SELECT"):
            types = [TEXT] * 5  # SQLAlchemy looks for types in the catalog, and finds none.
        if types:
            fields = b"".join(b"c\0" + struct.pack("!ihihih", 0, 0, oid, -1, -1, 0) for oid in types)
            self.send(b"T", struct.pack("!h", len(types)) + fields)
        return bool(types)

    def execute(self, sql, bound, describe=False, binary=False):
        verb = (re.findall(r"\w+", sql.upper()) or [""])[0]
        self.cluster.statements.append(sql)
        refusal = self.cluster.refusal if "was_committed" in sql else "42000" if verb == "FAIL" else None
        if refusal == "silence" or verb == "WAIT":
            _ignore(self.peer)
        if refusal == "late":
            wait_until(lambda: self.node.cancels)
            refusal = "55000"
        if verb == "REBOOT":  # Acknowledges the statement, and then closes the socket without a packet.
            self.peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
            self.peer.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
            raise EOFError
        if refusal:
            self.status = b"I" if self.status == b"I" else b"E"
            self.send(b"E", f"SERROR\0C{refusal}\0Mrefused\0\0".encode())
            return False
        if verb == "BEGIN":
            self.status = b"T"
        elif verb == "INSERT":
            self.token = f"t{next(_numbers)}.0"
        elif verb == "COMMIT":
            self.commit()
        if verb == "COMMIT" or (verb == "ROLLBACK" and " TO " not in sql):
            self.status, self.token = b"I", ""
        if describe:
            self.describe(sql)
        if row := self.row(sql, bound):
            cells = [_encode(value, binary) for value in row]
            self.send(b"D", struct.pack("!h", len(row)) + b"".join(struct.pack("!i", len(c)) + c for c in cells))
        tag = verb + {"INSERT": " 0 1", "SELECT": " 1"}.get(verb, "")
        self.send(*((b"C", tag.encode() + b"\0") if verb else (b"I",)))
        return True

    def commit(self):
        when, self.cluster.lose_commit = self.cluster.lose_commit, None
        if self.token and self.status == b"T" and when != "before":
            self.cluster.committed.append(self.token)
        if when == "late":
            wait_until(lambda: self.node.cancels)
        if when:
            self.cluster.crash_and_promote((self.cluster.nodes.index(self.node) + 1) % 3)
            raise EOFError


def _encode(value, binary):
    if isinstance(value, bool):
        return bytes([value]) if binary else b"ft"[value : value + 1]
    return struct.pack("!q", value) if binary and isinstance(value, int) else str(value).encode()
