"""background.py - a command of the lab that goes on while the test reads what it has said so far."""
import pathlib
import subprocess
import tempfile

from lib import SLOW


class Background:
    def __init__(self, lab, *words):
        file = lab.closing.enter_context(tempfile.NamedTemporaryFile())
        self.output = pathlib.Path(file.name)
        self.process = lab.popen(*words, stdin=subprocess.PIPE, stdout=file, stderr=file, text=True)

    def lines(self):
        """Those that are whole, of output and errors."""
        return self.output.read_text().split("\n")[:-1]

    def tell(self, line):
        print(line, file=self.process.stdin, flush=True)

    def wait(self):
        """Ends its input; the status with which it ends."""
        self.process.stdin.close()
        return self.process.wait(SLOW)
