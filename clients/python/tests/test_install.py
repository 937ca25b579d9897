"""The commands of the README, outside of the checkout and without PyPI."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

SOURCE = Path(__file__).parent.parent
BLOCKS = re.findall(r"(?:^    pip .*\n)+", (SOURCE / "README.md").read_text(), re.MULTILINE)


@pytest.mark.parametrize("block", BLOCKS, ids=["clone", "git", "wheel"])
def test_the_package_installs(tmp_path, block):
    pytest.importorskip("pip")
    clone, target = tmp_path / "clone", tmp_path / "target"
    shutil.copytree(SOURCE, clone / "clients/python", ignore=shutil.ignore_patterns(".*", "build", "*.egg-info"))
    script = f"""
        git -C {clone} init -q && git -C {clone} add .
        git -C {clone} -c user.name=test -c user.email=test@localhost commit -qm test
        pip() {{ {sys.executable} -m pip "$@" --quiet --no-index --no-build-isolation --no-cache-dir; }}
        {block.replace("URL", f"file://{clone}").replace("/path/to/pg_replica", str(clone))}
        PYTHONPATH={target} {sys.executable} -c 'import pg_replica.psycopg, pg_replica.django.base'
        PYTHONPATH={target} {sys.executable} -c 'import sqlalchemy as s; s.create_engine("postgresql+pgreplica://")'"""
    subprocess.run(["bash", "-ec", script], cwd=tmp_path, env={**os.environ, "PIP_TARGET": str(target)}, check=True)
    shipped = {path.relative_to(target) for path in (target / "pg_replica").rglob("*.*")}
    assert shipped >= {
        path.relative_to(SOURCE) for path in (SOURCE / "pg_replica").rglob("*.py*") if path.suffix == ".py"
    }
    assert Path("pg_replica/py.typed") in shipped


def test_the_manual_prints_only_lines_of_the_readme():
    page = (SOURCE / "../../docs/clients.md").read_text()
    sections = page[page.index("\n## Python\n") : page.index("\n## Go\n")]
    lines = re.findall(r"^    .*", sections, re.MULTILINE)
    assert len(lines) > 1
    assert set(lines) <= set((SOURCE / "README.md").read_text().splitlines())
