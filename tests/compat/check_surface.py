#!/usr/bin/python3
"""check_surface.py SURFACE GANTRY GANTRYD - nothing that a release offered is gone. Prints TAP; see README.md."""
import pathlib
import re
import subprocess
import sys

import tables

HERE = pathlib.Path(__file__).resolve().parent
ROLES = ["viewer", "operator", "admin"]


def lines(path):
    return [line for line in path.read_text().splitlines() if line and not line.startswith("#")]


def ranges(facts):
    matches = (re.fullmatch(r"(.*) range (-?\d+) (-?\d+)", fact) for fact in facts)
    return {match[1]: (int(match[2]), int(match[3])) for match in matches if match}


def holds(fact, present, limits):
    """A fact holds as it stands, or in a form that takes more."""
    subject, _, last = fact.rpartition(" ")
    if fact in present or subject.endswith(" requires"):
        return True
    if subject.endswith(" for") and last in ROLES:
        return any(f"{subject} {role}" in present for role in ROLES[:ROLES.index(last)])
    for subject, (least, most) in ranges([fact]).items():
        low, high = limits.get(subject, (least, most))
        return low <= least and (high >= most or high == 0)
    return False


def newly_required(released, present):
    """What a program that was written against the release does not give."""
    known = {" ".join(fact.split()[:count]) for fact in released for count in range(2, 6)}
    return [fact for fact in sorted(present - set(released))
            if " requires " in fact and fact.split(" requires ")[0] in known]


def refused_options(programs):
    """Options before the noun are in no table: each is given, before one that ends the program at once."""
    refused = []
    for line in lines(HERE / "options.txt"):
        program, *words = line.split()
        if subprocess.run([programs[program], *words, "--version"], capture_output=True, check=False).returncode:
            refused.append(line)
    return refused


def refusal_of_answers(gantry, path):
    ended = subprocess.run([gantry, "installer", "check", path], capture_output=True, text=True, check=False)
    return [f"status {ended.returncode}", *ended.stderr.splitlines()] if ended.returncode else []


def main(surface, gantry, gantryd):
    present = set(subprocess.run([surface], capture_output=True, text=True, check=True).stdout.splitlines())
    limits, excepted = ranges(present), set(lines(HERE / "exceptions.txt"))
    results = {"the programs take their options": refused_options({"gantry": gantry, "gantryd": gantryd})}
    for path in sorted(HERE.glob("*/surface.txt")):
        released = lines(path)
        results[f"all of {path.parent.name} is still there"] = [
            fact for fact in released if fact not in excepted and not holds(fact, present, limits)]
        results[f"nothing more is required than in {path.parent.name}"] = [
            fact for fact in newly_required(released, present) if fact not in excepted]
    for path in sorted(HERE.glob("*/tables.txt")):
        results[f"piped tables have the columns of {path.parent.name}; a new one needs .since"] = tables.changed(
            lines(path), tables.declared(surface), path.parent.name)
    for path in sorted(HERE.glob("*/installer-*.yaml")):
        results[f"the installer takes {path.relative_to(HERE)}"] = refusal_of_answers(gantry, path)
    results["each exception is still one"] = sorted(
        fact for fact in excepted if " requires " not in fact and holds(fact, present, limits))
    for number, (what, broken) in enumerate(results.items(), 1):
        print(f"{'not ok' if broken else 'ok'} {number} - {what}")
        for fact in broken:
            print(f"#   {fact}")
    print(f"1..{len(results)}")
    return any(results.values())


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
