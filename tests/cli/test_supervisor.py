"""The supervisor of `tidings up` restarts a process that ends, and stops one in order."""

import asyncio
import signal
import subprocess

import pytest

from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.cli.processes.supervisor import Supervised


class Shell:
    """A supervised shell that runs `script`, and then waits for input. It records its starts and ends."""

    def __init__(self, script):
        self._script = script
        self.children = []
        self.pids = []
        self.codes = []
        self.supervised = Supervised("shell", self._spawn, self)
        self.task = asyncio.create_task(self.supervised.keep_running())

    async def _spawn(self):
        command = ("sh", "-c", f"{self._script}; echo ready; read line; exit $line")
        child = await asyncio.create_subprocess_exec(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.children.append(child)
        await child.stdout.readline()
        return child

    def started(self, process):
        self.pids.append(process.pid)

    def ended(self, _process, code):
        self.codes.append(code)

    async def until_started(self, times):
        await eventually(lambda: len(self.pids) == times)

    async def stop(self, *, timeout=2 * TIMEOUT, is_hurried=False):
        hurry = asyncio.Event()
        if is_hurried:
            hurry.set()
        async with asyncio.timeout(TIMEOUT):
            await self.supervised.stop(signal.SIGTERM, timeout=timeout, hurry=hurry)
            await self.task
        for child in self.children:
            await child.communicate(b"")
        return self.children[-1].returncode


async def test_restart_after_each_end():
    """The observer gets each new process, and each exit code except that of the stop."""
    shell = Shell("true")
    await shell.until_started(1)
    shell.children[0].stdin.write(b"3\n")
    await shell.until_started(2)
    shell.children[1].kill()
    await shell.until_started(3)
    assert await shell.stop() == -signal.SIGTERM
    assert shell.codes == [3, -signal.SIGKILL]
    assert shell.pids == [child.pid for child in shell.children]


@pytest.mark.parametrize("limit", [{"timeout": 0}, {"is_hurried": True}])
async def test_process_that_ignores_the_signal(limit):
    """It is killed when its time has ended, or the operator is in a hurry."""
    shell = Shell("trap '' TERM")
    await shell.until_started(1)
    assert (await shell.stop(**limit), shell.codes) == (-signal.SIGKILL, [])


async def test_stop_during_the_start():
    """The new process ends too."""
    shell = Shell("true")
    await asyncio.sleep(0)  # lets the start begin
    assert await shell.stop() == -signal.SIGTERM
