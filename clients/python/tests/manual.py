"""Runs what the README prints. With PLAIN=1 in the environment, it runs with the plain drivers instead."""

import ast
import asyncio
import os
import re
import sys
import textwrap
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent))
PAGE = (Path(__file__).parents[1] / "README.md").read_text()
IS_PLAIN = "PLAIN" in os.environ


def _compile(heading, index):
    section = re.search(rf"^#+ {re.escape(heading)}\n(.*?)(?=^#+ |\Z)", PAGE, re.DOTALL | re.MULTILINE)[1]
    code = textwrap.dedent(re.findall(r"(?:^    .*\n\n?)+", section, re.MULTILINE)[index])
    if IS_PLAIN:
        code = code.replace("pg_replica.", "")
    return compile(code, heading, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)


def printed(heading, index, result, url, after=()):
    """after has the blocks that this one builds on."""
    names = {"url": url}
    for each in (*after, index):
        exec(_compile(heading, each), names)
    return names[result]


async def printed_async(heading, index, result, url):
    names = {"url": url}
    if asyncio.iscoroutine(started := eval(_compile(heading, index), names)):
        await started
    return names[result]


def say(line):
    """One write, so that the lines of threads do not mix."""
    os.write(1, (" ".join(line.split()) + "\n").encode())
