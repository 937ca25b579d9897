"""A library that could not do its job tomorrow says so today, and only then."""

import contextlib
import socket
import threading

import psycopg
import pytest
from fakes import wait_until

import pg_replica.psycopg
from pg_replica import _cluster, _login

pytestmark = pytest.mark.with_survey


@pytest.fixture
def surveyed(monkeypatch):
    """Logs in, and returns when the library has looked at all nodes twice."""
    done, survey = threading.Semaphore(0), _cluster.Cluster._survey
    monkeypatch.setattr(_cluster, "SURVEY_SECONDS", 0.3)
    monkeypatch.setattr(_cluster.Cluster, "_survey", lambda cluster: (survey(cluster), done.release()))

    def log_in(url):
        with pg_replica.psycopg.connect(url, autocommit=True):
            assert done.acquire(timeout=20) and done.acquire(timeout=20)

    return log_in


def stop(node):
    for listener in node.listeners:
        with contextlib.suppress(OSError):
            listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.skipif(psycopg.__version__ < "3.2", reason="libpq looks the names up, and knows no fake ones")
def test_closed_ports_of_standbys_get_one_warning(cluster, names, surveyed, warnings):
    cluster.nodes[1].http, cluster.nodes[2].http = b"", b""
    surveyed(cluster.named_url())
    cluster.promote(1)
    pg_replica.psycopg.connect(cluster.named_url()).close()
    assert len(warnings()) == 1 and 'does not answer on "db2", "db3"' in warnings()[0]


@pytest.mark.parametrize("is_frozen", [False, True])
@pytest.mark.parametrize("runs", [False, True])
def test_a_silent_node_gets_a_warning_only_if_it_runs(cluster, names, surveyed, warnings, is_frozen, runs):
    cluster.running, cluster.nodes[2].frozen = 2 + runs, is_frozen
    if not is_frozen:
        stop(cluster.nodes[2])
    surveyed(cluster.named_url())
    assert ['address of "db3"' in each for each in warnings()] == [True] * runs


@pytest.mark.parametrize("runs", [False, True])
def test_a_closed_port_of_postgresql_gets_a_warning_although_the_http_port_answers(
    cluster, names, surveyed, warnings, runs
):
    cluster.running = 2 + runs
    cluster.nodes[2].listeners[0].shutdown(socket.SHUT_RDWR)
    surveyed(cluster.named_url())
    assert ['address of "db3"' in each for each in warnings()] == [True] * runs


def test_a_list_that_lacks_a_running_node_gets_one_warning(cluster, names, surveyed, warnings):
    cluster.running = 5
    surveyed(cluster.named_url())
    assert len(warnings()) == 1 and "the list of hosts lacks a node" in warnings()[0]


def test_a_port_that_fails_again_gets_no_second_warning(cluster, warnings):
    for _ in range(2):
        cluster.primary.http = b""
        with pg_replica.psycopg.connect(cluster.url(), autocommit=True):
            cluster.primary.http = None
            wait_until(lambda: not any(each.unusable for each in _login._clusters.values()))
    assert len(warnings()) == 1 and "the primary does not answer" in warnings()[0]


def test_a_mistyped_name_gets_one_warning_at_the_login(cluster, names, surveyed, warnings):
    pg_replica.psycopg.connect(cluster.named_url("db1,db2,db33")).close()
    assert len(warnings()) == 1 and 'found for "db33"' in warnings()[0]
    surveyed(cluster.named_url("db1,db2,db33"))
    assert len(warnings()) == 1


def test_blanks_in_the_list_do_no_harm(cluster, names, libpq, warnings):
    connection = libpq.connect(cluster.named_url("db1,%20db2,%20db3"))
    cluster.freeze_and_promote()
    pytest.raises(libpq.lost, libpq.port, connection)
    assert libpq.port(libpq.connect(cluster.named_url("db1,%20db2,%20db3"))) == cluster.nodes[1].port
    assert not any("db2" in each and "closed" not in each for each in warnings())


def test_the_http_port_is_learned_from_the_server(cluster, surveyed, warnings, monkeypatch):
    """The fakes share one host, so that port cannot be right for all."""
    monkeypatch.setattr(pg_replica._login, "HTTP_PORT", cluster.nodes[2].http_port)
    cluster.primary.http_listen = f"*:{cluster.primary.http_port}"
    surveyed(cluster.portable_url())
    assert cluster.primary.questions
    assert len(warnings()) == 1 and "one port for each host" in warnings()[0]


@pytest.mark.parametrize(
    ("tokens", "extension", "words"),
    [(True, True, None), (False, True, "report_commit_token = on"), (True, False, "CREATE EXTENSION")],
)
def test_commits_that_cannot_be_resolved_get_one_warning(cluster, libpq, warnings, tokens, extension, words):
    cluster.tokens, cluster.has_extension = tokens, extension
    for _ in range(2):
        connection = libpq.connect(cluster.url())
        libpq.execute(connection, "INSERT")
        libpq.call(connection.commit())
    assert [words in each for each in warnings()] == [True] * bool(words)
