#!/usr/bin/env python3
"""programs.py - prints each program that the agent's source runs and that its package does not bring.

A program needs a row in backend/base/packages.inc, from which a missing one gets its message. The row's package is
in gantry-agent's Depends, Recommends or Suggests, or on every Debian system.

A program is the first word of an argument list in a file that starts processes, or of a storage driver's RUN or ASK.
"""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
# Debian's priority "required"
REQUIRED = {"apt", "coreutils", "dpkg", "gzip", "libc-bin", "mount", "passwd", "tar", "util-linux"}
OWN = {"gantry", "gantryd"}
STARTS = re.compile(r"base/(program|subprocess)\.h|storage/tool\.h|execvp")
NAME = r'\s*"([a-z][a-z0-9-]*)"'
FIRST_WORD = re.compile(rf"(?<!g_strv_contains\(\(const )char \*(?:const)? ?(\w*)\[\w*\](?: =|\))\s*\{{{NAME}([^;]*)")
DRIVER_CALL = re.compile(rf"\b(?:RUN|ASK)\(place,[^\"]*?(?:error|failure|NULL),{NAME}")


def programs_in(text):
    if not STARTS.search(text):
        return set()
    # Other lists of strings are told apart by an option, or by the array's name.
    found = {name for array, name, rest in FIRST_WORD.findall(text)
             if array in ("words", "argv", "command", "") or '"-' in rest}
    if not re.search(r'#define RUN(.*\\\n)*.*\{"', text):  # else the macro has the program
        found |= set(DRIVER_CALL.findall(text))
    return found - OWN


def problems():
    packages = dict(re.findall(r'\{"(.*?)", "(.*?)"\}', (ROOT / "backend/base/packages.inc").read_text()))
    stanza = (ROOT / "debian/control").read_text().partition("Package: gantry-agent")[2].partition("Description:")[0]
    fields = re.findall(r"^(?:Depends|Recommends|Suggests):(.*(?:\n .*)*)", stanza, re.M)
    brought = set(re.findall(r"[a-z0-9][a-z0-9.+-]+", " ".join(fields))) | REQUIRED
    for program, package in packages.items():
        if package not in brought:
            yield f"debian/control: gantry-agent lacks {package}, for {program}"
    for path in sorted([*ROOT.glob("agent/**/*.c"), *ROOT.glob("backend/**/*.c")]):
        for program in sorted(programs_in(path.read_text()) - set(packages)):
            yield f"{path.relative_to(ROOT)}: {program} has no row in backend/base/packages.inc"


if __name__ == "__main__":
    sys.stdout.writelines(problem + "\n" for problem in problems())
