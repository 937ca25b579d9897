"""What a commit that loses its connection ends with, and what the connection does afterwards: clients/README.md."""

import asyncio
import re
import threading

import psycopg
import psycopg2
import pytest
from fakes import wait_until

import pg_replica.psycopg
import pg_replica.psycopg2
from pg_replica import _outcome

DRIVERS_ERROR = (psycopg.OperationalError, psycopg2.OperationalError, psycopg2.InterfaceError)


def outcome(call):
    try:
        call()
    except (psycopg.Error, psycopg2.Error) as error:
        code = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)
        assert isinstance(error, DRIVERS_ERROR) == (code != "08007"), "retry loops repeat on OperationalError"
        return code or "driver"
    return "normal"


def begin(cluster, libpq, *statements, **options):
    connection = libpq.connect(cluster.url(), **options)
    for sql in statements or ["INSERT"]:
        try:
            libpq.execute(connection, sql)
        except (psycopg.ProgrammingError, psycopg2.ProgrammingError):
            assert sql == "FAIL"
    return connection


def questions(cluster):
    return sum("was_committed" in sql for sql in cluster.statements)


@pytest.mark.parametrize(
    ("statement", "when", "refusal", "expected", "asked"),
    [
        ("INSERT", None, None, "normal", 0),
        ("INSERT", "after", None, "normal", 1),
        ("INSERT", "before", None, "40001", 1),
        ("SELECT 1", "before", None, "40001", 0),
        ("FAIL", "before", None, "40001", 0),
        ("INSERT", "after", "42501", "08007", 1),
        ("INSERT", "after", "22023", "08007", 1),
        ("INSERT", "after", "3F000", "08007", 1),
    ],
)
def test_the_outcome(cluster, libpq, statement, when, refusal, expected, asked):
    connection = begin(cluster, libpq, statement)
    cluster.lose_commit, cluster.refusal = when, refusal
    assert outcome(lambda: libpq.call(connection.commit())) == expected
    assert questions(cluster) == asked


@pytest.mark.parametrize(("when", "expected"), [("after", "normal"), ("before", "40001")])
@pytest.mark.parametrize("way", ["with", "transaction", "nested", "psycopg2", "async with", "async transaction"])
def test_each_way_to_commit(cluster, way, when, expected):
    async def pay_async():
        connection = await pg_replica.psycopg.AsyncConnection.connect(cluster.url())
        async with connection if way == "async with" else connection.transaction():
            await connection.execute("INSERT")

    def pay():
        if way.startswith("async"):
            return asyncio.run(pay_async())
        connection = (pg_replica.psycopg2 if way == "psycopg2" else pg_replica.psycopg).connect(cluster.url())
        with connection.transaction() if way in ("transaction", "nested") else connection:
            if way == "nested":
                with connection.transaction():
                    connection.execute("INSERT")
            else:
                connection.cursor().execute("INSERT")

    cluster.lose_commit = when
    assert outcome(pay) == expected


@pytest.mark.parametrize("way", ["savepoint", "force_rollback", "statement"])
def test_what_is_no_commit_is_not_resolved(cluster, way):
    def pay():
        connection = pg_replica.psycopg.connect(cluster.url())
        if way == "savepoint":
            connection.execute("INSERT")
        with connection.transaction(force_rollback=way == "force_rollback"):
            connection.execute("INSERT")
            cluster.crash_and_promote()
            if way == "statement":
                connection.execute("INSERT")

    assert outcome(pay) == ("normal" if way == "force_rollback" else "driver") and not questions(cluster)


def test_a_session_without_tokens_keeps_the_drivers_error(cluster, libpq):
    cluster.tokens = False
    connection = begin(cluster, libpq)
    cluster.lose_commit = "after"
    assert outcome(lambda: libpq.call(connection.commit())) == "driver"


def test_a_session_whose_tokens_have_stopped_does_not_know(cluster, libpq):
    connection = begin(cluster, libpq)
    cluster.tokens = False
    libpq.execute(connection, "INSERT")
    cluster.lose_commit = "after"
    assert outcome(lambda: libpq.call(connection.commit())) == "08007"


def test_a_stale_report_in_a_pipeline_is_not_believed(cluster):
    connection = pg_replica.psycopg.connect(cluster.url())
    connection.execute("SELECT 1")

    def pay():
        with connection.pipeline():
            connection.execute("INSERT")
            connection.commit()

    cluster.lose_commit = "after"
    assert outcome(pay) == "08007" and cluster.committed


@pytest.mark.parametrize(
    ("first", "when", "expected"),
    [("SELECT 1", "after", "driver"), ("INSERT", "after", "driver"), ("INSERT", "before", "40001")],
)
def test_a_connection_that_was_lost_in_an_earlier_statement(cluster, libpq, first, when, expected):
    connection = begin(cluster, libpq, first)
    cluster.lose_commit = when
    assert outcome(lambda: libpq.execute(connection, "COMMIT")) == "driver"
    assert outcome(lambda: libpq.call(connection.commit())) == expected


@pytest.mark.parametrize("refusal", ["55000", "silence"])
def test_it_asks_again(cluster, libpq, monkeypatch, refusal):
    for module in (_outcome, pg_replica.psycopg):
        monkeypatch.setattr(module, "QUESTION_SECONDS", 0.1)
    connection = begin(cluster, libpq)
    cluster.lose_commit, cluster.refusal = "after", refusal
    mend = threading.Thread(
        target=lambda: (wait_until(lambda: questions(cluster) > 1), setattr(cluster, "refusal", None))
    )
    mend.start()
    assert outcome(lambda: libpq.call(connection.commit())) == "normal"


def test_without_an_answer_the_token_is_raised_and_logged(cluster, libpq, warnings):
    connection = begin(cluster, libpq, resolve_timeout=1, password="secret")
    cluster.lose_commit, cluster.refusal = "after", "55000"
    with pytest.raises((pg_replica.psycopg.CommitUnknown, pg_replica.psycopg2.CommitUnknown)) as unknown:
        libpq.call(connection.commit())
    assert re.findall(r"commit token (\S+) ", str(unknown.value)) == cluster.committed
    assert str(unknown.value) in warnings() and "secret" not in str(warnings())


def test_a_commit_in_the_handler_of_an_interruption_learns_its_outcome(cluster, libpq):
    connection = begin(cluster, libpq)
    cluster.lose_commit = "after"
    try:
        raise SystemExit
    except SystemExit:
        assert outcome(lambda: libpq.call(connection.commit())) == "normal"
    assert questions(cluster) == 1


@pytest.mark.parametrize(
    ("when", "refusal", "tidying"), [("after", None, "normal"), ("before", None, "normal"), ("after", "42501", "08007")]
)
@pytest.mark.parametrize("further", ["statement", "commit"])
def test_tidying_up_keeps_the_outcome_until_the_connection_is_used(cluster, libpq, when, refusal, tidying, further):
    def tidy():
        reset = connection.set_autocommit if libpq.name == "async" else lambda on: setattr(connection, "autocommit", on)
        return {outcome(lambda: libpq.call(connection.rollback())), outcome(lambda: libpq.call(reset(True)))}

    connection = begin(cluster, libpq)
    cluster.lose_commit, cluster.refusal = when, refusal
    outcome(lambda: libpq.call(connection.commit()))
    assert connection.closed and tidy() == {tidying}
    use = (lambda: libpq.call(connection.commit())) if further == "commit" else lambda: libpq.port(connection)
    assert outcome(use) == "driver" and tidy() == {"driver"}
