"""Tries the sample of an area, keeps the outcomes, and judges them."""

import functools
import typing

from driver import tools

from . import processes, workspace
from .sample import Area, Mutant, digest


class Outcome(typing.TypedDict):
    """The result of one mutant."""

    verdict: typing.Literal["caught", "survived", "unviable"]
    #: The failing test, or the error of the compiler.
    cause: str
    #: The hash of the mutated file.
    source: str
    #: For each program that the mutant has passed, git's hash of the program's crate.
    passed: dict[str, str]
    #: The same for the program that has caught the mutant.
    failed: dict[str, str]


class Trials:
    """The outcomes of an area, which are saved after each mutant."""

    def __init__(self, name: str, commit: str, harmless: dict[str, str]) -> None:
        self.name, self.commit, self.harmless = name, commit, harmless
        self.outcomes: dict[str, Outcome] = workspace.load(name)
        #: The failures of this run and the last. These tests are the most likely to fail again.
        self.causes = [outcome["cause"] for outcome in self.outcomes.values() if outcome["verdict"] == "caught"]
        self.program = functools.cache(workspace.Program)

    def run(self, area: Area, mutants: list[Mutant]) -> dict[str, str]:
        """Tries mutants until enough of them have compiled, and returns the verdicts of these."""
        viable: list[Mutant] = []
        for mutant in mutants:
            if len(viable) < area.sample and self._try(mutant, area.near) != "unviable":
                viable.append(mutant)
        if len(viable) < area.sample:
            raise tools.Failed(f"only {len(viable)} mutants compile, and the sample needs {area.sample}")
        for program in area.wide:
            for mutant in viable:
                if self.outcomes[mutant.name]["verdict"] == "survived" and mutant.name not in self.harmless:
                    self._try(mutant, [program])
        return {mutant.name: self.outcomes[mutant.name]["verdict"] for mutant in viable}

    def _try(self, mutant: Mutant, programs: list[str]) -> str:
        before = processes.cpu_seconds()
        source = digest(mutant.apply((workspace.TREE / mutant.file).read_text()))
        outcome = self.outcomes.get(mutant.name)
        if outcome is None or not holds(outcome, source, self._version):
            outcome = self.outcomes[mutant.name] = Outcome(verdict="survived", cause="", source=source, passed={}, failed={})
        if outcome["verdict"] == "survived" and (due := [name for name in programs if self._is_due(mutant, name)]):
            self._test(mutant, due, outcome)
            workspace.save(self.name, self.outcomes)
        seconds = processes.cpu_seconds() - before
        cause = outcome["cause"] or f"line {mutant.start[0]}; passes {', '.join(outcome['passed'])}"
        print(f"{outcome['verdict']:8} {seconds:4.0f} s  {mutant.name}  [{cause}]", flush=True)
        return outcome["verdict"]

    def _is_due(self, mutant: Mutant, program: str) -> bool:
        """A survivor without a reason repeats a program whose crate may have got a test for it."""
        passed = self.outcomes[mutant.name]["passed"]
        return program not in passed or (mutant.name not in self.harmless and passed[program] != self._version(program))

    def _version(self, program: str) -> str:
        return tools.output("git", "-C", tools.ROOT, "rev-parse", f"{self.commit}:crates/{program.split()[0]}").strip()

    def _test(self, mutant: Mutant, names: list[str], outcome: Outcome) -> None:
        programs = {name: self.program(name) for name in names}
        with workspace.mutated(mutant):
            try:
                for name, program in programs.items():
                    if failure := program.first_failure(self.causes):
                        self.causes.append(failure)
                        outcome["verdict"], outcome["cause"] = "caught", failure
                        outcome["failed"][name] = self._version(name)
                        return
                    outcome["passed"][name] = self._version(name)
            except workspace.Unviable as error:
                outcome["verdict"], outcome["cause"] = "unviable", str(error)


def holds(outcome: Outcome, source: str, version: typing.Callable[[str], str]) -> bool:
    """Returns false if the mutated file has changed, or the crate whose test has caught the mutant."""
    return outcome["source"] == source and all(version(program) == then for program, then in outcome["failed"].items())


def judge(verdicts: dict[str, str], harmless: dict[str, str]) -> tuple[list[str], str]:
    """Returns the reasons why a run fails, and its summary."""
    caught = [name for name, verdict in verdicts.items() if verdict == "caught"]
    survivors = [name for name, verdict in verdicts.items() if verdict == "survived"]
    unexplained = [name for name in survivors if not harmless.get(name)]
    problems = [f"needs a test, or a reason in harmless.toml: {name}" for name in unexplained]
    problems += [f"is caught, and must leave harmless.toml: {name}" for name in caught if name in harmless]
    if not caught:
        problems.append("no mutant was caught")
    listed = len(survivors) - len(unexplained)
    return problems, f"{len(caught)} caught, {listed} harmless (model-labelled), {len(unexplained)} unexplained"
