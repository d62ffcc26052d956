"""Calls built-in predicates with ill-typed, unbound and shared arguments. None may end its engine.

Those of COMPARED must also have the outcome that they have in `swipl`, unless differences.txt says why not. The dialects are
the "libraries" `builtins` (Scryer alone), `swi` (Scryer with library(swi)) and `engine` (the SWI-Prolog engine).

    sweep.py SYNOD [--quick] [--record FILE] [LIBRARY | LIBRARY:NAME]...

Run it in a network namespace of its own: it also calls the predicates that send.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
LIB = HERE.parent.parent / "prolog" / "lib"

BUILTINS = r"""
=/2 \=/2 ==/2 @</2 </2 =:=/2 is/2 =../2 \+/1 ,/2 ;/2 ->/2 abolish/1 acyclic_term/1 arg/3 asserta/1 assertz/1 at_end_of_stream/1
atom_chars/2 atom_codes/2 atom_concat/3 atom_length/2 bagof/3 call/1 call/2 callable/1 catch/3 char_code/2 clause/2 close/1 close/2
compare/3 consult/1 copy_term/2 current_input/1 current_module/1 current_op/3 current_output/1 current_predicate/1
current_prolog_flag/2 prolog_load_context/2 expand_goal/3 expand_term/2 findall/3 findall/4 flush_output/1 functor/3 get_byte/1 get_byte/2 get_char/1
get_char/2 get_code/1 get_code/2 ground/1 keysort/2 nl/1 number_chars/2 number_codes/2 once/1 op/3 open/3 open/4 peek_byte/1
peek_byte/2 peek_char/1 peek_char/2 peek_code/1 peek_code/2 predicate_property/2 put_byte/1 put_byte/2 put_char/1 put_char/2
put_code/1 put_code/2 read/1 read/2 read_term/2 read_term/3 retract/1 retractall/1 set_input/1 set_output/1 set_prolog_flag/2
set_stream_position/2 setof/3 sort/2 stream_property/2 strip_module/3 sub_atom/5 subsumes_term/2 term_variables/2 throw/1
unify_with_occurs_check/2 use_module/1 use_module/2 write/1 write/2 write_canonical/2 write_term/2 write_term/3 writeq/2
"""
FUNCTIONS = r"""
+/2 -/2 */2 //2 ///2 div/2 mod/2 rem/2 rdiv/2 gcd/2 min/2 max/2 **/2 ^/2 >>/2 <</2 /\/2 \//2 xor/2 atan2/2 -/1 \/1 abs/1 sign/1
sqrt/1 exp/1 log/1 sin/1 tan/1 asin/1 acos/1 float/1 floor/1 ceiling/1 round/1 truncate/1 float_integer_part/1 float_fractional_part/1
"""
SWI_FUNCTIONS = "//2 **/2 integer/1 random/1 succ/1 plus/2 cot/1 log/2 log2/1 log10/1 copysign/2 msb/1"
# Built-in predicates for which these libraries put in their own.
REPLACED = {
    "swi": """atom_length/2 atom_chars/2 atom_codes/2 number_codes/2 atom_concat/3 sub_atom/5 write/2 write_term/2 nl/1 put_char/2
        assertz/1 clause/2 retract/1""",
    "synod": "assertz/1 retract/1 retractall/1 clause/2 abolish/1 consult/1 set_prolog_flag/2",
}
# Predicates without effects, whose first answer `swipl` can check.
PURE = """
=.. atom_chars atom_codes atom_concat atom_length atom_number atom_string atom_to_term atomic_list_concat atomics_to_string
char_code char_type code_type concat_atom downcase_atom format functor ground keysort msort name normalize_space number_chars
number_codes number_string sort split_string string_chars string_code string_codes string_concat string_length string_lower
string_to_atom string_upper sub_atom sub_string subsumes_term term_string term_to_atom term_variables text_concat
text_to_string unify_with_occurs_check upcase_atom
"""
COMPARED = set(PURE.split())
DIALECTS = {"builtins": "scryer", "swi": "scryer", "engine": "swi"}
# The first two are slow on purpose, and those of tests work only in `synod test`.
LEFT_OUT = {"sleep", "crypto_password_hash", "synod_test"}
QUICK = ["builtins", "functions:<<"] + [
    f"{dialect}:{name}"
    for dialect in ("swi", "engine")
    for name in ("atom_chars", "atom_string", "atomic_list_concat", "format", "number_codes", "string_codes", "string_concat")
]
# No divisor of the number of values, so that each argument gets all of them.
QUICK_STEP = 7
# Each costs a new engine.
MAX_DEATHS = 3


class Result(NamedTuple):
    goal: str
    outcome: str


def libraries() -> dict[str, str]:
    """Returns the indicators that each library exports."""
    found = {"builtins": BUILTINS, "functions": "", "cbor": "cbor_term/2"}
    found |= re.findall(r"^(\w+): (.*(?:\n  .*)*)", (LIB / "scryer/libraries.txt").read_text(), re.MULTILINE)
    for name, replaced in REPLACED.items():
        text = next(LIB.glob(f"**/{name}/module.pl")).read_text()
        exports = text.split(f":- module({name}, [")[1].split("\n]).")[0]
        found[name] = " ".join(re.findall(r"[^\s,']+/\d", re.sub(r"%.*|[()]", "", exports))) + " " + replaced
    if shutil.which("swipl"):
        both = dict.fromkeys((found["builtins"] + " " + found["swi"]).split())
        found["engine"] = " ".join(it for it in both if it.rsplit("/", 1)[0] in COMPARED)
    return found


def cases(library: str, indicators: str) -> Iterator[tuple[str, str]]:
    """Yields names, each with a first argument for sweep/4."""
    functions = {"functions": FUNCTIONS, "swi": SWI_FUNCTIONS}.get(library, "")
    for kind, text in ("predicate", indicators), ("function", functions):
        for indicator in text.split():
            name, arity = indicator.rsplit("/", 1)
            quoted = name.replace("\\", "\\\\")
            if name not in LEFT_OUT and int(arity) <= 6:
                yield name, f"{kind}(('{quoted}'), {arity})"
    for owners, sample in re.findall(r"^([\w ]+): (.*)", (HERE / "samples.txt").read_text(), re.MULTILINE):
        if library in owners.split():
            yield sample.split("(")[0], f"sample(({sample}))"


def unexplained(dialect: str, results: list[Result]) -> Iterator[str]:
    """Yields the goals whose outcome differs from that in `swipl` for no known reason."""
    # The systems write streams and rationals differently, and what is printed is not recorded.
    apart = re.compile(r"'\$made'\((stream|rational)\)|^format\((?!(atom|string|codes|chars)\(.*,.*,)")
    record = "".join(f"{goal}\t{outcome}\n" for goal, outcome in results if not apart.search(goal))
    swipl = ["swipl", "-q", "-g", f"compare_record({DIALECTS[dialect]})", "-t", "halt", str(HERE / "compare.pl")]
    utf8 = os.environ | {"LC_ALL": "C.UTF-8"}
    ran = subprocess.run(swipl, input=record, env=utf8, stdout=subprocess.PIPE, errors="replace", check=True)
    rules = re.findall(r"^  ([\w ]+): (.*)", (HERE / "differences.txt").read_text(), re.MULTILINE)
    intended = [re.compile(pattern) for dialects, pattern in rules if dialect in dialects.split()]
    for line in ran.stdout.split("\n")[:-1]:
        goal, found, wanted = line.split("\t")
        difference = f"{goal} gives {found} for {wanted}"
        if not any(pattern.match(difference) for pattern in intended):
            yield difference


class Node:
    """A node whose agents may write only their record."""

    def __init__(self, synod: str, folder: Path) -> None:
        self.synod, self.folder = synod, folder
        self.env = os.environ | {"SYNOD_DATA": str(folder / "data")}
        self.record = folder / "record" / "cases"
        self.record.parent.mkdir()
        (folder / "input.txt").write_text("f(X, Y, X).\n")
        self.process = subprocess.Popen(
            [synod, "up"], env=self.env, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
        )
        assert self.process.stdout and self.process.stdout.readline(), "the node has not started"

    def run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [self.synod, *arguments], env=self.env, stdin=subprocess.DEVNULL,
            capture_output=True, errors="replace", check=False,
        )

    def load(self, library: str) -> None:
        imports = "" if library in ("builtins", "functions") else f":- use_module(library({library})).\n"
        imports += ":- replicated(fact/1).\n" if library == "synod" else ""
        if library == "engine":
            imports = ":- use_module(library(synod)).\n:- agent(engine(swi)).\n"
        imports += (HERE / f"{DIALECTS.get(library, 'scryer')}.pl").read_text()
        program = self.folder / f"of_{library}.pl"
        program.write_text(imports + (HERE / "sweep.pl").read_text())
        ran = self.run("run", "--detach", "--max-time", "4s", "--allow-write", str(self.record.parent), str(program))
        assert ran.returncode == 0, ran.stderr

    def sweep(self, library: str, which: str, step: int) -> Iterator[Result]:
        first = 1
        for _ in range(MAX_DEATHS):
            self.record.write_text("")
            ran = self.run("query", "--agent", f"of_{library}", f"sweep({which}, {first}, {step}, '{self.record}')")
            lines = self.record.read_text(errors="replace").split("\n")[:-1]
            yield from map(Result, lines[1::3], lines[2::3])
            if len(lines) % 3 != 2:
                if ran.returncode > 1:
                    yield Result(which, f"died: {ran.stderr.strip()}")
                return
            yield Result(lines[-1], f"died: {ran.stderr.strip()}")
            first = int(lines[-2]) + 1


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("synod", type=os.path.abspath)
    parser.add_argument("--quick", action="store_true", help="try some cases, without the libraries")
    parser.add_argument("--record", default=os.devnull, help="write every goal and its outcome to this file")
    parser.add_argument("only", nargs="*")
    args = parser.parse_intermixed_args()
    only, step = (args.only or QUICK, QUICK_STEP) if args.quick else (args.only, 1)
    count = compared = wrong = 0
    with tempfile.TemporaryDirectory() as folder, open(args.record, "w") as record:
        node = Node(args.synod, Path(folder))
        try:
            for library, indicators in libraries().items():
                is_whole = not only or library in only
                wanted = [it for it in cases(library, indicators) if is_whole or f"{library}:{it[0]}" in only]
                if library in LEFT_OUT or not wanted:
                    continue
                node.load(library)
                results = []
                for name, which in wanted:
                    for goal, outcome in node.sweep(library, which, step):
                        count += 1
                        print(library, goal, outcome, sep="\t", file=record)
                        # Such as 300^10^20 are right, and meet the limit on time or memory.
                        if outcome.startswith("died") and "than allowed" not in outcome:
                            wrong += 1
                            print(f"{library}: {goal} {outcome}", flush=True)
                        elif name in COMPARED and not outcome.startswith("died"):
                            results.append(Result(goal, outcome))
                if library in DIALECTS and shutil.which("swipl"):
                    compared += len(results)
                    for difference in unexplained(library, results):
                        wrong += 1
                        print(f"{library}: {difference}", flush=True)
                node.run("agent", "stop", f"of_{library}")
        finally:
            node.process.terminate()
            node.process.wait()
    print(f"{count} calls, {compared} for comparison with swipl, {wrong} wrong")
    return 1 if wrong or not count else 0


if __name__ == "__main__":
    sys.exit(main())
