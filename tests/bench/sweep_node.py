"""sweep_node.py SIZE PATTERN - inside a node: makes a state of that size (JSON), and measures the acts that match.

Prints their milliseconds of the whole node's CPU time as JSON. Each is the least of its rounds, which leaves out the
agent's periodic work.
"""
import json
import re
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from sweep_acts import CHANGES, LISTS, VIEWS, Size
from sweep_state import PATIENCE, run, state
from terminal import Terminal

ROUNDS = 2
QUIET = 0.12  # seconds: the agent reads a definition again a tenth of a second after its file has changed
IDLE = 0.05   # of a core
CGROUP_V1, CGROUP_V2 = Path('/sys/fs/cgroup/cpuacct/cpuacct.usage'), Path('/sys/fs/cgroup/cpu.stat')

Figures = Iterator[tuple[str, float]]


def used() -> float:
    """The node's CPU seconds, without those of this program."""
    if CGROUP_V1.exists():
        return int(CGROUP_V1.read_text()) / 1e9 - time.process_time()
    return int(CGROUP_V2.read_text().split()[1]) / 1e6 - time.process_time()


def settle() -> None:
    """Waits for the work that a change causes after its end."""
    for _ in range(10):
        before = used()
        time.sleep(QUIET)
        if used() - before < IDLE * QUIET:
            return


def cost(*steps: Callable[[], object]) -> float:
    before = used()
    for step in steps:
        step()
    return 1000 * (used() - before)


def measure_lists(pattern: str) -> Figures:
    for command in LISTS:
        if re.search(pattern, command):
            yield command, cost(partial(run, command))


def measure_changes(pattern: str, turn: int) -> Figures:
    for commands in CHANGES:
        if re.search(pattern, '\n'.join(commands)):
            for command in commands:
                yield command, cost(partial(run, command.replace('N', str(turn))), settle)


def measure_views(pattern: str) -> Figures:
    if not re.search(pattern, 'console'):
        return

    before = used()
    with Terminal(['gantry'], rows=50, columns=160) as terminal:
        for view, keys, text in VIEWS:
            terminal.write(keys)
            terminal.wait_for(text, PATIENCE)
            yield f'console: {view}', 1000 * (used() - before)

            terminal.drain(QUIET)
            terminal.chunks.clear()
            before = used()


def main() -> None:
    size, pattern = Size(**json.loads(sys.argv[1])), sys.argv[2]
    least: dict[str, float] = {}
    with state(size):
        for turn in range(ROUNDS):
            settle()
            for what, figure in (*measure_lists(pattern), *measure_views(pattern), *measure_changes(pattern, turn)):
                least[what] = min(figure, least.get(what, figure))
    print(json.dumps(least))


main()
