"""Random regular expressions, which Kafka's brokers compile with RE2/J.

ListTransactions shows at once whether an expression is accepted and which ids it matches. The same
names are also topics, to which consumer groups subscribe with some of the expressions.
"""

import random
import re

from driver.tools import Failed

from . import clusters, members
from .clusters import Request, Target
from .pair import Pair

TOPICS = ["a", "b", "A", "k", "1", "-", "_", "aa", "ab", "aB", "ba", "a1", "a.", "a-b", "11", "aaa", "abab", "Ks"]
#: Transactional ids may have any characters. Unicode classes and `(?i)` apply only to ASCII.
IDS = [*TOPICS, *" \t\n\x0b\x07!#$&(*+,/:<=>?@[\\]^`{|}~\x7f", "a\n", "a\nb", "a{", "a{,2}", "a{01}", "a b"]
INVALID_REGULAR_EXPRESSION = 128


def _words(text: str) -> list[str]:
    return text.split()


CATEGORIES = _words("L Lu Ll Lt Lo M N Nd No P Pc Pd Ps Pe Po Pi S Sm Sc Sk So Z Zs C Cc Cf Cs Any Latin Common Greek Han Unknown")
POSIX = _words("alnum alpha ascii blank cntrl digit graph lower print punct space upper word xdigit")
ESCAPES = _words(r"\d \D \w \W \s \S \. \- \_ \\ \< \{ \] \t \n \v \a \141 \55 \061 \0 \x61 \x{41} \x{212a} \x{D800} \pL \PL \pN \pP")
ASSERTIONS = _words(r"^ $ \A \z \b \B")
REPEATS = _words("* + ? *? +? ?? {2} {1,} {0,2} {0} {2}? {1,3}")
OPENINGS = _words("( ( (?: (?i: (?-i: (?s: (?ms: (?U: (?P<n> (?<m>")
FLAGS = _words("(?i) (?-i) (?m) (?s) (?i-s) (?)")
#: Pieces that are mostly invalid, or that other dialects read differently.
ODD = _words(r"""( ) [ ] [^ { } , - | \ * + ? {,2} {01} {2,1} {1001} {1,1001} {99999999999} *+ ** && ~~ -- [: :] [:a:] [[:^:]] \1 \8 \18
    \E \Q \Z \C \G \h \e \R \u0061 \x6 \x{} \x{110000} \p \p{ \p{Alpha} \p{IsLatin} \p{lu} \p{^} \pé \é (?x) (?u) (?i-) (?= (?! (?<=
    (?> (?# (?P=n) (?P<> (?P<1> (?<a.b> \b{start}""")
#: The known differences with `(?i)`. A range from `\x00` is exempt, because RE2/J skips case folding for the full range.
DIFFERS_WITHOUT_CASE = re.compile(r"Ll\}|(?<!\\x00)-\\x\{\w{4,}\}")


def expression(draw: random.Random) -> str:
    """Returns an expression. A third of them have an odd piece at any place."""
    text = _alternatives(draw, 2)
    at = draw.randint(0, len(text))
    text = text[:at] + draw.choice(ODD) + text[at:] if draw.random() < 0.33 else text
    return expression(draw) if "(?i" in text and DIFFERS_WITHOUT_CASE.search(text) else text


def _alternatives(draw: random.Random, depth: int) -> str:
    def item() -> str:
        return _atom(draw, depth) + (draw.choice(REPEATS) if draw.random() < 0.35 else "")

    return "|".join("".join(item() for _ in range(draw.choice([1, 1, 2, 2, 3]))) for _ in range(draw.choice([1, 1, 2])))


def _atom(draw: random.Random, depth: int) -> str:
    match draw.randrange(11 if depth else 9):
        case 0 | 1 | 2:
            return draw.choice("aaabbAk1-_..")
        case 3 | 4:
            return _escape(draw)
        case 5 | 6:
            return f"[{draw.choice(['', '', '^'])}{''.join(_member(draw) for _ in range(draw.randint(1, 3)))}]"
        case 7:
            return draw.choice(ASSERTIONS + FLAGS)
        case 8:
            return rf"\Q{draw.choice(['', *IDS])}\E"
    return f"{draw.choice(OPENINGS)}{_alternatives(draw, depth - 1)})"


def _escape(draw: random.Random) -> str:
    unicode = rf"\{draw.choice('pP')}{{{draw.choice(['', '', '^'])}{draw.choice(CATEGORIES)}}}"
    return draw.choice([draw.choice(ESCAPES), unicode])


def _member(draw: random.Random) -> str:
    posix = f"[:{draw.choice(['', '^'])}{draw.choice(POSIX)}:]"
    return draw.choice([draw.choice("ab1-]^[&.K"), draw.choice(["a-z", "A-Z", "0-9", "+--", "Z-a", r"\x00-\x{10FFFF}"]), _escape(draw), posix])


def prepare(pair: Pair) -> None:
    """Creates the topics and the transactional ids."""
    topics = [{"name": name, "num_partitions": 1, "replication_factor": 1} for name in TOPICS]
    pair.send(Request("CreateTopics", 4, {"topics": topics}, 1))
    for each in pair.both:
        for id in IDS:
            each.at_coordinator("InitProducerId", 4, id, 1, {"transactional_id": id, "transaction_timeout_ms": 60_000})
        if _matching(each, "(?s).*") != sorted(IDS):
            raise Failed(f"{each.name} does not list all transactional ids")


def compare(pair: Pair, seed: int, expressions: int, subscriptions: int) -> tuple[int, int]:
    """Compares some expressions. Returns how many were refused, and how many matched something."""
    draw, refused, matched = random.Random(seed), 0, 0
    for number in range(expressions):
        text = expression(draw)
        theirs, ours = (_matching(each, text) for each in pair.both)
        if theirs != ours:
            raise Failed(f"ListTransactions with {text!r}: Kafka has {theirs}, Ailurus {ours} (None: refused)")
        refused, matched = refused + (theirs is None), matched + bool(theirs)
        if number < subscriptions:
            for each in pair.both:
                _subscribe(each, f"{pair.prefix}pattern-{seed}-{number}", text, theirs)
    return refused, matched


def _matching(each: Target, text: str) -> list[str] | None:
    """Returns the ids that match, or None if the expression is refused."""
    # All ids are in one partition, and so have one coordinator.
    response = each.at_coordinator("ListTransactions", 2, "a", 1, {"transactional_id_pattern": text})
    if response["error_code"] not in (0, INVALID_REGULAR_EXPRESSION):
        raise Failed(f"ListTransactions with {text!r} gets the error {response['error_code']} from {each.name}")
    return None if response["error_code"] else sorted(it["transactional_id"] for it in response["transaction_states"])


def _subscribe(each: Target, group: str, text: str, matching: list[str] | None) -> None:
    """Requires that a member with this expression is refused, or gets the matching topics."""
    code, member = members.join_consumer(each, group, None, text)
    if code != (INVALID_REGULAR_EXPRESSION if matching is None else 0):
        raise Failed(f"a subscription to {text!r} gets the error {code} from {each.name}")
    if matching is None:
        return
    expected = set(matching) & set(TOPICS)

    def has_them() -> bool:
        # Kafka matches in the background, and assigns at a later heartbeat.
        members.join_consumer(each, group, None, text)
        described = each.at_coordinator("ConsumerGroupDescribe", 1, group, 0, {"group_ids": [group]})["groups"][0]
        assigned = {it["topic_name"] for it in described["members"][0]["target_assignment"]["topic_partitions"]}
        return assigned & set(TOPICS) == expected

    clusters.until(f"{each.name} assigns {sorted(expected)} for {text!r}", has_them)
    members.leave(each, group, member)
