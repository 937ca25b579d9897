"""What the library does to the process around it: descriptors, threads, forks, gevent and the exit."""

import fcntl
import os
import signal
import socket
import subprocess
import sys
import textwrap
from pathlib import Path

import psycopg
import pytest
from fakes import wait_until

from pg_replica._sockets import Socket

PACKAGE = str(Path(__file__).parent.parent)


def start(program, url):
    """The program prints a line when the test is to go on."""
    command = [sys.executable, "-uc", "import sys; url = sys.argv[1]\n" + textwrap.dedent(program), url]
    process = subprocess.Popen(command, env={**os.environ, "PYTHONPATH": PACKAGE}, stdout=subprocess.PIPE, text=True)
    assert process.stdout.readline() == "ready\n"
    return process


def result(process):
    return process.communicate(timeout=30)[0].strip()


@pytest.mark.parametrize("is_reused", [False, True])
def test_a_socket_that_has_taken_the_number_is_not_touched(is_reused):
    own, own_peer = socket.socketpair()
    foreign, foreign_peer = socket.socketpair()
    with own, own_peer, foreign, foreign_peer:
        known = Socket.of(own.fileno())
        if is_reused:
            os.dup2(foreign.fileno(), own.fileno())
        known.shut_down()
        own.send(b"x") if is_reused else pytest.raises(BrokenPipeError, own.send, b"x")


def test_a_socket_that_takes_the_number_after_the_first_check_is_not_touched(monkeypatch):
    own, own_peer = socket.socketpair()
    foreign, foreign_peer = socket.socketpair()
    with own, own_peer, foreign, foreign_peer:
        dup = os.dup
        monkeypatch.setattr(os, "dup", lambda number: dup(os.dup2(foreign.fileno(), number)))
        Socket.of(own.fileno()).shut_down()
        foreign.send(b"x")


@pytest.mark.parametrize("is_copied", [False, True])
def test_a_file_that_has_taken_the_number_keeps_its_lock(tmp_path, is_copied):
    with open(tmp_path / "file", "w") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        own = Socket.of(file.fileno())
        same_inode_elsewhere = own._replace(device=own.device + 1)
        assert own.is_open() and not same_inode_elsewhere.is_open()
        same_inode_elsewhere.shut_down()
        if is_copied:
            os.close(os.dup(file.fileno()))
        take = "import fcntl, sys; fcntl.lockf(open(sys.argv[1], 'w'), fcntl.LOCK_EX | fcntl.LOCK_NB)"
        assert (
            subprocess.run([sys.executable, "-c", take, file.name], capture_output=True).returncode == 0
        ) == is_copied


def test_nothing_is_left_behind(cluster):
    program = """
        import os, time, pg_replica.psycopg, pg_replica.psycopg2
        count = lambda: (len(os.listdir("/proc/self/fd")), len(os.listdir("/proc/self/task")))
        before = count()
        kept = [driver.connect(url) for driver in [pg_replica.psycopg, pg_replica.psycopg2] * 10]
        while count()[1] != before[1] + 1:
            time.sleep(0.01)
        print("ready")
        for connection in kept:
            connection.close()
        while count() != before:
            time.sleep(0.01)
        print("as before")"""
    assert result(start(program, cluster.url())) == "as before"


def test_the_exit_does_not_wait_for_the_watcher(cluster):
    program = """
        import pg_replica.psycopg, pg_replica._cluster
        pg_replica._cluster.CALM_SECONDS = 3600
        connection = pg_replica.psycopg.connect(url)
        print("ready")"""
    process = start(program, cluster.url())
    assert (result(process), process.returncode) == ("", 0)


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
@pytest.mark.parametrize("in_child", ["connection = connect(url)", "pass"])
def test_a_forked_process_follows_also_when_its_parent_has_ended(cluster, driver, in_child):
    program = f"""
        import os, warnings
        from pg_replica.{driver} import connect
        warnings.simplefilter("ignore")
        connection = inherited = connect(url)
        if os.fork():
            os._exit(0)
        {in_child}
        print("ready")
        try:
            connection.cursor().execute("WAIT")
        except Exception as error:
            print(type(error).__name__)"""
    process = start(program, cluster.url())
    wait_until(lambda: "WAIT" in cluster.statements)
    cluster.freeze_and_promote()
    assert result(process) == "OperationalError"


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
def test_under_gevent_also_a_driver_that_blocks_follows(cluster, driver):
    program = f"""
        from gevent import monkey
        monkey.patch_all()
        import os, time
        from pg_replica.{driver} import connect
        connect(url).close()
        threads = lambda: len(os.listdir("/proc/self/task"))
        with_watcher = threads()
        while threads() == with_watcher:
            time.sleep(0.01)
        before = len(os.listdir("/proc/self/fd"))
        connection = connect(url)
        print("ready")
        try:
            connection.cursor().execute("WAIT")
        except Exception as error:
            print(type(error).__name__)
        connection.close()
        while len(os.listdir("/proc/self/fd")) > before:
            time.sleep(0.01)"""
    process = start(program, cluster.url())
    wait_until(lambda: "WAIT" in cluster.statements)
    cluster.freeze_and_promote()
    assert result(process) == "OperationalError"


# With libpq before 17, psycopg holds the interpreter's lock during a cancel request, so the fakes need another process.
@pytest.mark.skipif(not hasattr(psycopg.Connection, "cancel_safe"), reason="before psycopg 3.2")
@pytest.mark.parametrize("is_frozen", [False, True])
@pytest.mark.parametrize("call", ["blocking()", "asyncio.run(in_a_task())"])
def test_an_interrupted_statement_sends_no_cancel_request_to_a_frozen_primary(cluster, call, is_frozen):
    """asyncio.run() cancels its task on Ctrl-C, as a request's timeout does."""
    program = f"""
        import asyncio, signal
        from pg_replica.psycopg import AsyncConnection, connect
        signal.signal(signal.SIGINT, signal.default_int_handler)
        def blocking():
            connect(url).execute("WAIT")
        async def in_a_task():
            await (await AsyncConnection.connect(url)).execute("WAIT")
        print("ready")
        try:
            {call}
        except BaseException:
            print("ended")"""
    process = start(program, cluster.url())
    wait_until(lambda: "WAIT" in cluster.statements)
    if is_frozen:
        cluster.nodes[0].frozen, cluster.primary = True, None
    process.send_signal(signal.SIGINT)
    if is_frozen:
        cluster.await_questions(1)
    else:
        wait_until(lambda: cluster.nodes[0].cancels)
    cluster.promote(1)
    assert (result(process), cluster.nodes[0].cancels) == ("ended", 0 if is_frozen else 1)


# With "late", psycopg raises the error of COMMIT or of the question in place of the interruption.
@pytest.mark.parametrize(
    ("call", "when", "refusal"),
    [
        ("blocking()", "late", None),
        ("blocking()", "after", "late"),
        ("asyncio.run(in_a_task())", "late", None),
        ("asyncio.run(in_a_task())", "after", "late"),
        ("asyncio.run(in_a_task())", "after", "55000"),
    ],
)
def test_an_interrupted_commit_ends_and_logs_its_token(cluster, call, when, refusal):
    if "late" in (when, refusal) and not hasattr(psycopg.Connection, "cancel_safe"):
        pytest.skip("before psycopg 3.2")
    program = f"""
        import asyncio, logging, signal
        from pg_replica.psycopg import AsyncConnection, connect
        logging.getLogger("pg_replica").addHandler(logging.StreamHandler(sys.stdout))
        def blocking():
            signal.signal(signal.SIGINT, signal.default_int_handler)
            connection = connect(url)
            connection.execute("INSERT")
            connection.commit()
        async def in_a_task():
            asyncio.get_running_loop().add_signal_handler(signal.SIGINT, asyncio.current_task().cancel)
            connection = await AsyncConnection.connect(url)
            await connection.execute("INSERT")
            await connection.commit()
        print("ready")
        try:
            {call}
        except (KeyboardInterrupt, asyncio.CancelledError):
            print("ended")"""
    cluster.lose_commit, cluster.refusal = when, refusal
    process = start(program, cluster.url())
    wait_until(lambda: any(("was_committed" if refusal else "COMMIT") in sql for sql in cluster.statements))
    process.send_signal(signal.SIGINT)
    output = result(process)
    assert f"commit token {cluster.committed[0]} " in output and output.endswith("ended")
