"""Regular expressions in a configuration match the same strings as in Java."""

import subprocess

import pytest

from ottla.java.regex import compile_java
from tests.support.oracle.apache_kafka import java
from tests.support.paths import ROOT

EXPRESSIONS = r"""
    \w+ \W \d \D \s \S \h \v . (?s). ^. .$ \A. .\z .\Z
    \p{L}+ \pL \P{L} \p{Lu} \p{IsLl} \p{gc=Nd} \p{IsLatin} \p{sc=GREEK} \p{IsLetter} \p{IsDigit}
    \p{Alpha} \p{Alnum} \p{Punct} \p{Upper} \p{Space} \p{XDigit} \p{Graph} (?i)\p{Lower} (?i)\p{Lu}
    (?U)\w+ (?U)\d (?U)\s (?U:\w)\w (?i)josÉ (?iu)josÉ C(?i)n (?:c(?i)n)|JOS (?i)c(?-i)N (?i:[a-j])+ (?i)[^c]
    [a-z&&[^aeiou]] [a[0-9]] [^a[0-9]] [^\w&&[^a]] [\p{L}.-]+ [^\P{L}] []a] [^]a] [a-] [\w-.] [\[\]\\] [&|~]
    \QN=J\E \Q.* [\Q^]\E] \\Q \x4a \u00e9 \x{3a9} \0101 \t \e \. \/ \, } ]
    (?<a>.)\k<a> (.)\1 (?<=N=).*?, (?<!C)= a(?=n) a(?!n) (?>a+)n a++ .{2} .{2,}? a{1,2} x*
    (?m)^ (?m)$ (?m)^.+$ (?d). (?d)$ (?d)\Z (?dm)^ (?dm)$ (?m:^)a|$ \R \R\n \cI \c[ (?U)\b (?U)\B
    (a)\10 (c)(n)(=)()()()()()()(a)\10 (?x)C#N
""".split()  # noqa: SIM905  a list would need one line for each
EXPRESSIONS += [
    "(?x) C N = # the name\n ( [^ ,] + ) ",
    r"(?x) \  | \# | \Q \E",
    "(?x) [ a - c 0 && [^ b] ] {1, 2} ",
    "(?x) a + ? (?-x: ) | [ ^n]",
    "(?x: a ) | ",
    "(?xd)a#\rn\n",
    r"\N{DIGIT ZERO}",
]
TEXTS = (
    "CN=José,O=JOSÉ",
    "cn=aana_09.*-[]^}\\Q&|/A",
    "Ωμέγα ٣ 日本\xa0e\u0301\t\x1b\x1c",
    "a\rb\x85c\n",
    "a\r\n",
    "\na0 #\r\n\u2028b",
)


@pytest.mark.needs("kafka")
def test_expressions_match_the_same_strings_as_in_java() -> None:
    lines = [" ".join(each.encode().hex() for each in (expression, *TEXTS)) for expression in EXPRESSIONS]
    command = java(str(ROOT / "tests/support/java/Matches.java"), flags=("-Xmx64m",))
    done = subprocess.run(command, input="\n".join(lines), capture_output=True, text=True, check=True)
    cases = [(expression, text) for expression in EXPRESSIONS for text in TEXTS]
    theirs = [bytes.fromhex(line).decode() for line in done.stdout.splitlines()]
    ours = [compile_java(expression).sub("~", text) for expression, text in cases]
    assert dict(zip(cases, ours, strict=True)) == dict(zip(cases, theirs, strict=True))


@pytest.mark.parametrize(
    "expression", ["(", ")", "[a", "[b-a]", "*", "a{,2}", "\\", "(?P<a>x)", r"\p{Nonsense}"]
)
def test_expressions_that_are_invalid_in_java_are_rejected(expression: str) -> None:
    with pytest.raises(ValueError, match=r"\w"):
        compile_java(expression)


@pytest.mark.parametrize("expression", ["(?c)a", r"\G", r"\X", r"\b{g}", r"\p{InGreek}", r"(?U)\p{Alpha}"])
def test_untranslatable_syntax_is_rejected(expression: str) -> None:
    with pytest.raises(ValueError, match="supported"):
        compile_java(expression)
